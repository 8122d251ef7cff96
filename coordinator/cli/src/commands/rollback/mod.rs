//! `rollcall rollback`: takes back a group's latest update.

mod before_level_8;
mod view;

use std::io::IsTerminal as _;

use rollcall_proto::v1;

use self::view::RollbackView;
use crate::commands::rollout::start::{UndoArgs, show_way_back, undo};
use crate::commands::rollout::verb::Verb;
use crate::display::output::View as _;
use crate::display::view::{At, RolloutView};
use crate::flows::guided::confirm;
use crate::input::args::Format;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::rollouts;

/// The arguments of `rollback`.
#[derive(Debug, clap::Args)]
pub struct RollbackArgs {
    #[command(flatten)]
    undo: UndoArgs,
    /// Show what would happen, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask; without a terminal it never asks
    #[arg(long, short)]
    yes: bool,
}

/// Runs the command.
pub async fn run(args: RollbackArgs, app: &App) -> Outcome {
    let request = v1::PlanRollbackRequest {
        group: args.undo.group.to_string(),
        to_rollout_id: args.undo.to_revision.map(|to| to.0.to_string()).unwrap_or_default(),
        options: None,
    };
    let call = app.client.call(request, async |channel, request| rollouts(channel).plan_rollback(request).await);
    let plan = match call.await {
        Ok(plan) => RollbackView::of(&args.undo.group, plan),
        Err(failure) if failure.is_refusal(Failure::UNIMPLEMENTED) || failure.is_refusal("level_too_low") => {
            return before_level_8::run(args, app).await;
        }
        // A repeated request gets its first answer, and `undo` explains a rollout's id in the place of a group.
        Err(Failure::Refused { .. }) if args.undo.write.request_id.is_some() && !args.dry_run => {
            return start(args.undo, String::new(), app).await;
        }
        Err(failure) if failure.is_refusal("unknown_group") && !args.dry_run => return undo(args.undo, app).await,
        Err(failure) => return Err(failure),
    };
    if !args.is_agreed(&plan, app)? {
        return Ok(Exit::Done);
    }
    // A request with an id must be the same when it is repeated.
    let update = plan.rollout_id.filter(|_| args.undo.write.request_id.is_none());
    start(args.undo, update.unwrap_or_default(), app).await
}

impl RollbackArgs {
    /// Shows the plan, and returns whether to go on, which a dry run does not. Only the result of a dry run goes to stdout.
    fn is_agreed(&self, plan: &RollbackView, app: &App) -> Result<bool, Failure> {
        if self.dry_run {
            return app.output.show(plan).map(|()| false);
        }
        let asks = !self.yes && std::io::stdin().is_terminal() && std::io::stderr().is_terminal();
        if asks || app.output.format() == Format::Table {
            app.output.note(&console::strip_ansi_codes(&plan.to_table(app.output.page())));
        }
        if asks { confirm(&format!("Roll {} back?", plan.group)).map(|()| true) } else { Ok(true) }
    }
}

/// Starts the rollback, unless another update than `rollout_id` is the latest now.
async fn start(args: UndoArgs, rollout_id: String, app: &App) -> Outcome {
    if args.to_revision.is_some() {
        return undo(args, app).await;
    }
    let request =
        v1::RollBackRequest { group: args.group.to_string(), rollout_id, options: Some(args.write.into_wire()) };
    let response =
        app.client.call(request, async |channel, request| rollouts(channel).roll_back(request).await).await?;
    let rollout = RolloutView::from(response.rollout.clone().ok_or_else(|| Failure::incomplete_answer("the rollout"))?);
    if rollout.kind == "update" {
        Verb::RollBack.show_or_watch(At { revision: response.revision, item: rollout }, Some(&args.watch), app).await
    } else {
        show_way_back(response, &args.watch, app).await
    }
}
