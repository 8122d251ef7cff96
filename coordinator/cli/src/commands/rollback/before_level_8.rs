//! `rollback` in a cluster that has no such command. It chooses between `rollout abort` and `rollout undo`.

use super::RollbackArgs;
use super::view::RollbackView;
use crate::commands::rollout::start::{UndoArgs, undo};
use crate::commands::rollout::verb::{Verb, VerbArgs};
use crate::display::view::RolloutView;
use crate::input::args::{ListArgs, ReadArgs, RolloutSubject};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::rollouts;

pub(super) async fn run(args: RollbackArgs, app: &App) -> Outcome {
    let latest = if args.undo.to_revision.is_none() { latest_update(&args.undo, app).await? } else { None };
    latest.iter().try_for_each(refuse_repeat)?;
    let is_stopped_rollback = |it: &&RolloutView| it.kind == "rollback" && it.status == "stopped";
    let (active, stopped) = (latest.as_ref().filter(|it| !it.is_ended()), latest.as_ref().filter(is_stopped_rollback));
    let plan = RollbackView {
        group: args.undo.group.to_string(),
        rollout_id: latest.as_ref().map(|latest| latest.rollout_id.clone()),
        aborts: active.is_some(),
        continues: stopped.is_some(),
        ..RollbackView::default()
    };
    if !args.is_agreed(&plan, app)? {
        return Ok(Exit::Done);
    }
    let Some(active) = active else {
        let to_revision = args.undo.to_revision.or_else(|| stopped?.rollout_id.parse().ok());
        return undo(UndoArgs { to_revision, ..args.undo }, app).await;
    };
    let subject = active.rollout_id.parse().map_err(|_| Failure::incomplete_answer("the rollout's id"))?;
    Verb::RollBack.run_and_watch(VerbArgs { subject, write: args.undo.write }, Some(&args.undo.watch), app).await
}

/// The latest rollout that is no restart, reboot or catch-up.
async fn latest_update(args: &UndoArgs, app: &App) -> Result<Option<RolloutView>, Failure> {
    let is_update = |rollout: &RolloutView| matches!(rollout.kind.as_str(), "update" | "rollback");
    match rollouts::fetch(&RolloutSubject::Group(args.group.clone()), &ReadArgs::default(), app).await {
        Ok(latest) if is_update(&latest.item) => Ok(Some(latest.item)),
        Ok(_) => {
            let all = rollouts::fetch_all(Some(&args.group), &ListArgs::default(), app).await?.items;
            Ok(all.into_iter().find(|rollout| is_update(rollout) && rollout.is_ended()))
        }
        // `undo` says why a group without a rollout can't go back.
        Err(Failure::Refused { .. }) => Ok(None),
        Err(failure) => Err(failure),
    }
}

/// A second rollback would go back too far, or return to the release that the first one has left.
fn refuse_repeat(latest: &RolloutView) -> Result<(), Failure> {
    let RolloutView { rollout_id: id, group, .. } = latest;
    let is_undo = latest.kind == "rollback";
    let (message, hint) = match latest.status.as_str() {
        _ if !latest.is_ended() && (is_undo || latest.is_going_back()) => {
            (format!("{id} is taking {group} back"), format!("`rollcall rollout status {id} --watch` watches it"))
        }
        status if status == "rolled_back" || (is_undo && status == "succeeded") => (
            format!("{id} has taken {group} back"),
            format!("to go on, pass --to-revision with a rollout from `rollcall rollout history {group}`"),
        ),
        _ => return Ok(()),
    };
    Err(Failure::Refused { reason: "already_so".to_owned(), message, hint: Some(hint) })
}
