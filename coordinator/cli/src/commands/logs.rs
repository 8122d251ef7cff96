//! `rollcall logs`: prints the logs of a group's members as they arrive.

use clap::Args;
use rollcall_ident::GroupName;
use rollcall_proto::v1;
use rollcall_proto::v1::log_selection::Source;

use crate::app::App;
use crate::args::Format;
use crate::client::{RECONNECT_AFTER, WATCH_GRACE, logs, refusal_of_stream};
use crate::failure::{Exit, Failure, Outcome};
use crate::output::View as _;
use crate::view::{LogEntryView, LogKind};
use crate::when::Past;

/// The lines of each log without `--lines` and `--since`.
const DEFAULT_LINES: u32 = 50;

/// The lines that are shown again after a change of peer.
const RESUMED_LINES: u32 = 10;

/// Show the logs of a group's service, or of one of its hooks
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall logs redis
  rollcall logs redis redis-3 --follow
  rollcall logs redis --since 10m -o json
  rollcall logs redis redis-3 --hook install")]
pub struct LogsArgs {
    /// The group
    #[arg(value_name = "GROUP", value_parser = crate::args::parse_group)]
    pub group: GroupName,

    /// Only this member, by name or id
    #[arg(value_name = "NODE")]
    pub node: Option<String>,

    /// Keep printing new lines
    #[arg(long, short)]
    pub follow: bool,

    /// Start a duration ago (10m), or at a time (2026-12-01T02:00:00Z; UTC without an offset)
    #[arg(long, value_name = "TIME")]
    pub since: Option<Past>,

    /// Print only the last N lines of each log [default: 50; no limit with --since]
    #[arg(long, short = 'n', value_name = "N")]
    pub lines: Option<u32>,

    /// Show the output of this hook, such as health-check; install includes the package manager's
    #[arg(long, value_name = "NAME")]
    pub hook: Option<String>,
}

/// Runs the command. It exits with 1 if a log can't be read.
pub async fn run(args: LogsArgs, app: &App) -> Outcome {
    let selection = v1::LogSelection {
        group: args.group.to_string(),
        source: Some(args.hook.clone().map_or(Source::Service(v1::ServiceLog {}), Source::Hook)),
        lines: args.lines.or(args.since.is_none().then_some(DEFAULT_LINES)),
        since: args.since.map(Past::into_wire),
        follow: args.follow,
    };
    let mut printer = Printer { app, node: args.node.clone(), has_line: false, has_problem: false };
    match app.config.watch_timeout.filter(|_| args.follow) {
        // The user asked for the lines of this period, so reaching its end is a success.
        Some(limit) => tokio::time::timeout(limit + WATCH_GRACE, printer.print(selection)).await.unwrap_or(Ok(()))?,
        None => printer.print(selection).await?,
    }
    if printer.has_problem {
        return Ok(Exit::ProblemFound);
    }
    if !printer.has_line {
        let hint = if args.hook.is_none() { "; --hook NAME shows the output of a hook" } else { "" };
        app.output.note(&format!("no lines{hint}"));
    }
    Ok(Exit::Done)
}

struct Printer<'a> {
    app: &'a App,
    node: Option<String>,
    has_line: bool,
    has_problem: bool,
}

impl Printer<'_> {
    /// If the stream breaks, a follower goes on at another peer.
    async fn print(&mut self, mut selection: v1::LogSelection) -> Result<(), Failure> {
        while let Some(status) = self.print_from_one_peer(selection.clone()).await? {
            refusal_of_stream(status)?;
            if !selection.follow {
                return Err(Failure::Unreachable("the connection broke before the end of the logs".to_owned()));
            }
            self.app.output.note("the connection broke; lines may be missing or repeated");
            selection.lines = Some(RESUMED_LINES);
            self.app.client.prefer_another();
            tokio::time::sleep(RECONNECT_AFTER).await;
        }
        Ok(())
    }

    /// Returns the status that has ended the stream early, if any.
    async fn print_from_one_peer(&mut self, selection: v1::LogSelection) -> Result<Option<tonic::Status>, Failure> {
        let node = self.node.clone().unwrap_or_default();
        let request = v1::ReadLogsRequest { selection: Some(selection), node, local_only: false };
        let mut stream = match self.app.client.call(request, async |channel, it| logs(channel).read(it).await).await {
            Err(failure) if failure.is_refusal(Failure::UNIMPLEMENTED) => Err(Failure::peer_too_old("`rollcall logs`")),
            opened => opened,
        }?;
        loop {
            match stream.message().await {
                Ok(Some(response)) => LogEntryView::all_of(response).try_for_each(|entry| self.print_entry(&entry))?,
                Ok(None) => return Ok(None),
                Err(status) => return Ok(Some(status)),
            }
        }
    }

    /// In a table, stdout gets only the lines.
    fn print_entry(&mut self, entry: &LogEntryView) -> Result<(), Failure> {
        self.has_line |= entry.kind == LogKind::Line;
        self.has_problem |= entry.kind == LogKind::Problem;
        let output = &self.app.output;
        if entry.kind == LogKind::Line || output.format() != Format::Table {
            return output.show_next(entry);
        }
        output.note(&entry.to_table(output.page()));
        Ok(())
    }
}
