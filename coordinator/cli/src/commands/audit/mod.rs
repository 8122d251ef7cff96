//! `rollcall audit`: lists and verifies the audit trail.

mod chain;
mod verify;

use clap::Args;
use rollcall_proto::v1;

use crate::commands::events::revision_before;
use crate::display::view::{AuditRecordView, List};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::when::Since;
use crate::remote::app::App;
use crate::remote::client::events;

use chain::Noted;

/// BOUND: one page.
const PAGE: u32 = 500;

/// Show every change with its actor, reason and hash, or verify the audit trail
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall audit --since 1d
  rollcall --endpoints 10.0.0.1:7400,10.0.0.2:7400 audit --verify
  rollcall audit --verify --expect 1042:13edc123d61056df74b88bb25a37c0f58b809ab7849c9f6ce3ed1bfacc461095

If --verify reports that one peer's history was altered, stop that peer, move the folder `history`
out of its data folder, and start it again. It rebuilds the folder from its snapshot and its log.")]
pub struct AuditArgs {
    /// Verify the hash chain at every endpoint; exit code 1 if a copy was altered
    #[arg(long)]
    pub verify: bool,
    /// Start after a revision (1042), a duration ago (1d), or at a time (2026-12-01T02:00:00Z; UTC without an offset)
    #[arg(long, value_name = "REVISION|TIME")]
    pub since: Option<Since>,
    /// Print at most N items
    #[arg(long, value_name = "N", conflicts_with = "verify")]
    pub limit: Option<usize>,
    /// A revision and hash recorded earlier, which the chain must include
    #[arg(long, value_name = "REVISION:HASH", requires = "verify")]
    pub expect: Option<Noted>,
}

/// Runs the command.
pub async fn run(args: AuditArgs, app: &App) -> Outcome {
    let since = match args.since.unwrap_or(Since::Revision(0)) {
        Since::Revision(revision) => revision,
        Since::Time(time) => revision_before(time, app).await?,
    };
    if args.verify {
        return verify::run(since, args.expect, app).await;
    }
    let list = fetch(since, args.limit.unwrap_or(usize::MAX), app).await?;
    app.output.show(&list)?;
    Ok(Exit::Done)
}

async fn fetch(since: u64, limit: usize, app: &App) -> Result<List<AuditRecordView>, Failure> {
    let mut list = List { revision: since, items: Vec::new() };
    loop {
        let request = v1::AuditRequest { since_revision: list.revision, limit: PAGE };
        let page = app.client.call(request, async |channel, request| events(channel).audit(request).await).await?;
        list.items.extend(page.records.into_iter().map(AuditRecordView::from));
        let is_end = !page.more || page.revision <= list.revision;
        list.revision = page.revision.max(list.revision);
        if is_end || list.items.len() >= limit {
            list.items.truncate(limit);
            return Ok(list);
        }
    }
}
