//! `rollcall rollback`: takes back a group's latest update. `task::rollback` takes back a patch.

mod view;

use std::io::IsTerminal as _;

use rollcall_ident::RolloutId;
use rollcall_proto::v1;

use self::view::RollbackView;
use crate::commands::rollout::start::{UndoArgs, show_way_back, undo};
use crate::commands::rollout::verb::Verb;
use crate::commands::task;
use crate::commands::task::rollback::PatchRollbackArgs;
use crate::display::output::View as _;
use crate::display::view::{At, RolloutView};
use crate::flows::guided::{ConsentArgs, Roll, confirm};
use crate::input::args::AcceptArgs;
use crate::input::args::Format;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{groups, rollouts};

/// The arguments of `rollback`.
#[derive(Debug, clap::Args)]
#[command(mut_arg("group", |arg| arg.value_name("GROUP|ID").help("A group, or the id of a patch; a group with that name wins")))]
pub struct RollbackArgs {
    #[command(flatten)]
    undo: UndoArgs,
    /// Show what would happen, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask; without a terminal, a patch needs this and a group does not
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    of_patch: PatchRollbackArgs,
    #[command(flatten)]
    accept: AcceptArgs,
}

/// Runs the command.
pub async fn run(mut args: RollbackArgs, app: &App) -> Outcome {
    args.undo.write.accepted = std::mem::take(&mut args.accept.accept);
    if let Some(patch) = named_patch(&args.undo, app).await? {
        if args.undo.to_revision.is_some() {
            return Err(Failure::Usage(format!("--to-revision is for a group, and {patch} is none")));
        }
        let roll = Roll::new(ConsentArgs::new(args.dry_run, args.yes), args.of_patch.no_watch, args.undo.write);
        return task::rollback::run(patch, args.of_patch, &roll, app).await;
    }
    if args.of_patch.are_given() {
        let group = &args.undo.group;
        return Err(Failure::Usage(format!(
            "--nodes, --label, --package and --parallel are for a patch, and {group} names a group"
        )));
    }
    let request = v1::PlanRollbackRequest {
        group: args.undo.group.to_string(),
        to_rollout_id: args.undo.to_revision.map(|to| to.0.to_string()).unwrap_or_default(),
        options: None,
    };
    let call = app.client.call(request, async |channel, request| rollouts(channel).plan_rollback(request).await);
    let plan = match call.await {
        Ok(plan) => RollbackView::of(&args.undo.group, plan),
        // A repeated request gets its first answer.
        Err(Failure::Refused { .. }) if args.undo.write.request_id.is_some() && !args.dry_run => {
            return start(args.undo, String::new(), app).await;
        }
        Err(failure) => return Err(failure),
    };
    if !args.is_agreed(&plan, app)? {
        return Ok(Exit::Done);
    }
    // A request with an id must be the same when it is repeated.
    let update = plan.rollout_id.filter(|_| args.undo.write.request_id.is_none());
    start(args.undo, update.unwrap_or_default(), app).await
}

/// The id that the command line has in the place of a group, unless a group has that name.
async fn named_patch(args: &UndoArgs, app: &App) -> Result<Option<RolloutId>, Failure> {
    let name = args.group.as_str().strip_suffix(".default");
    let Some(id) = name.filter(|name| name.starts_with('r')).and_then(|name| name.parse().ok()) else {
        return Ok(None);
    };
    let request = v1::GetGroupRequest { name: args.group.to_string(), ..Default::default() };
    match app.client.call(request, async |channel, request| groups(channel).get(request).await).await {
        Ok(_) => Ok(None),
        Err(failure) if failure.is_refusal("unknown_group") => Ok(Some(id)),
        Err(failure) => Err(failure),
    }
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
        let view = At { revision: response.revision, item: rollout };
        Verb::RollBack.show_or_watch(view, &response.effects.into(), Some(&args.watch), app).await
    } else {
        show_way_back(response, &args.watch, app).await
    }
}
