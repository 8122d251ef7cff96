//! `rollcall rollback`: chooses between `rollout abort` and `rollout undo`.

use crate::app::App;
use crate::args::{ReadArgs, RolloutSubject};
use crate::commands::rollout_start::{UndoArgs, undo};
use crate::commands::rollout_status;
use crate::commands::rollout_verb::{Verb, VerbArgs};
use crate::failure::{Failure, Outcome};
use crate::view::RolloutView;

/// Runs the command.
pub async fn run(args: UndoArgs, app: &App) -> Outcome {
    if args.to_revision.is_some() {
        return undo(args, app).await;
    }
    let latest =
        match rollout_status::fetch(&RolloutSubject::Group(args.group.clone()), &ReadArgs::default(), app).await {
            Ok(latest) => latest.item,
            // `undo` says why a group without a rollout can't go back.
            Err(Failure::Refused { .. }) => return undo(args, app).await,
            Err(failure) => return Err(failure),
        };
    refuse_repeat(&latest)?;
    if latest.is_ended() || latest.kind != "update" {
        return undo(args, app).await;
    }
    let subject = latest.rollout_id.parse().map_err(|_| Failure::incomplete_answer("the rollout's id"))?;
    Verb::Abort.run_and_watch(VerbArgs { subject, write: args.write }, Some(&args.watch), app).await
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
