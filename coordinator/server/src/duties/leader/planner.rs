//! Runs the planner on each applied state and proposes all chosen commands together.

use futures::future::join_all;
use rollcall_ident::Revision;
use rollcall_rollout::{Command, plan_ahead};

use crate::consensus::proposals::propose;
use crate::consensus::raft::{Consensus, WriteOutcome};

/// Plans while this peer is the leader.
pub(super) async fn run(consensus: Consensus) {
    crate::duties::alerts::distrust_old_answers(&consensus).await;
    let mut applied = consensus.applied();
    let mut view = applied.current();
    loop {
        let chosen = plan_ahead(&view.state);
        // The commands enter the log in this order and share one sync.
        let outcomes = join_all(chosen.iter().map(|command| propose(&consensus, command.clone()))).await;
        let outcomes = outcomes.into_iter().map(|outcome| outcome.map(|(applied, _)| applied)).collect::<Vec<_>>();
        let defect = unexpected_rejection(view.revision, &chosen, &outcomes);
        if !chosen.is_empty() && defect.is_none() {
            view = applied.current();
            continue;
        }
        let planned_at = view.revision.max(defect.unwrap_or_default());
        view = loop {
            match applied.changed().await {
                None => return,
                Some(next) if next.revision > planned_at => break next,
                Some(_) => {}
            }
        };
    }
}

/// Returns the revision of a planned command that was rejected although no other entry changed the state after
/// planning.
///
/// The planner and `apply` use the same gates, so this indicates a bug. An immediate retry would be rejected again.
fn unexpected_rejection(
    planned_on: Revision,
    chosen: &[Command],
    outcomes: &[Option<WriteOutcome>],
) -> Option<Revision> {
    for ((command, applied), at) in chosen.iter().zip(outcomes).zip(planned_on.0 + 1..) {
        let applied = applied.as_ref().filter(|applied| applied.revision.0 == at)?;
        if let Err(rejection) = &applied.outcome {
            tracing::warn!(%rejection, ?command, "the planner's choice was refused");
            return Some(applied.revision);
        }
    }
    None
}
