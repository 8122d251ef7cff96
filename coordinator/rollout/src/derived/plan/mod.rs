//! The planner chooses what the leader proposes next. It only reads the state, and `apply` checks its choices. Once
//! they are applied, planning again changes nothing.

mod ahead;
mod alerts;
mod changes;
mod notes;
mod outages;
mod packages;
mod parallel;
mod preview;
mod readers;
mod rollback;
mod service_effects;
mod simulation;
mod task_notes;
mod waves;

use std::collections::BTreeSet;

use rollcall_ident::{PeerId, StableSort as _};

pub use ahead::plan_ahead;
pub use alerts::{AlertsAhead, alerts_ahead, hidden_alerts_warning};
pub use changes::changes;
pub use notes::PlanNote;
pub(crate) use notes::{of_kind as notes_of_kind, on_members as notes_on_members};
pub use outages::{Stop, loss_of_clients, losses_by_needed_units};
pub use packages::package_notes;
pub use parallel::parallel_limits;
pub use preview::{Preview, WindowFit, preview, preview_upgrade, time_left};
pub use rollback::{Move, RollbackPreview, preview_rollback};
pub(crate) use service_effects::effect;
pub use service_effects::{service_effects, service_notes_of_rollout, service_notes_of_task};
pub use simulation::{PlannedRound, PlannedStep};
pub use task_notes::task_notes;
pub use waves::waves_ahead;

use crate::model::answer::WaitingOn;
use crate::model::log::Command;
use crate::model::state::{Group, RolloutKind, State};
use crate::rules::cluster::quorum;
use crate::rules::concerns::drains::catch_up_target;
use crate::rules::gates::finalization::is_due;
use crate::rules::gates::gate::Point;
use crate::rules::gates::lock_queue::first_in_queues;
use crate::rules::gates::same_package::generic_package_of;
use crate::rules::gates::task_turns::next_turn;
use crate::rules::gates::waiter::Waiter;
use crate::rules::occurrence::shared_versions::may_try_for_others;
use crate::rules::work::candidate::Candidate;

/// The commands to propose now: at most one for each group, and one grant for each node.
#[must_use]
pub fn plan(state: &State) -> Vec<Command> {
    let step_of = |command: &Command| match command {
        Command::GrantToken { rollout, node, .. } => Candidate::new(state, state.rollouts.get(rollout)?, *node),
        _ => None,
    };
    let mut chosen = BTreeSet::new();
    let mut has_wide = false;
    let mut is_free = |command: &Command| match command {
        Command::GrantToken { node, .. } => {
            // A step that uses other groups' budgets, or tries a version for them, is the only grant of this round.
            let is_wide = step_of(command).is_some_and(|step| {
                let shares_budget = step.upgrade_terms().is_some() && generic_package_of(state, step.group).is_some();
                step.has_wide_scope() || step.node.is_drained() || may_try_for_others(step.rollout) || shares_budget
            });
            let is_alone = chosen.is_empty() || !(is_wide || has_wide);
            has_wide |= is_wide && is_alone;
            is_alone && chosen.insert(*node)
        }
        _ => true,
    };
    let wanted = state.groups.values().filter_map(|group| {
        next_grant(state, group).or_else(|| catch_up(state, group)).or_else(|| finalization(state, group))
    });
    let mut commands: Vec<Command> = wanted.collect();
    // A repair goes first, because another group's reboot of that machine would wait for the broken service.
    commands.stable_sort_by_key(|command| !step_of(command).is_some_and(|step| step.is_repair()));
    commands.retain(|command| is_free(command));
    // The gate decides between steps, tasks and locks that compete. Any other follows in the next round.
    if commands.is_empty() { next_of_task(state).or_else(|| next_lock(state)).into_iter().collect() } else { commands }
}

/// The grant for the oldest task with a machine that passes its gates.
fn next_of_task(state: &State) -> Option<Command> {
    let step = state.open_tasks().find_map(|task| next_turn(state, task).ok())?;
    Some(Command::GrantToken { rollout: step.task.id, node: step.node.id, based_on: state.revision })
}

/// The grant for the oldest waiting lock that passes its gates.
fn next_lock(state: &State) -> Option<Command> {
    first_in_queues(state)
        .find(|node| Waiter::Lock(state, node).admit(Point::Grant).is_ok())
        .map(|node| Command::GrantLock { node: node.id })
}

/// The peers to transfer leadership to, best first. Empty unless the leader's presence on a machine is all that blocks
/// a step or a lock.
#[must_use]
pub fn next_leaders(state: &State) -> Vec<PeerId> {
    let moving = state.groups.keys().filter_map(|name| state.active_rollout(name)).filter(|it| it.status.is_moving());
    let mut firsts = moving.filter_map(|rollout| Candidate::first(state, rollout));
    let held = firsts.find(|first| matches!(first.admit(Point::Grant), Err(WaitingOn::LeaderMoves { .. })));
    let locking = || {
        first_in_queues(state)
            .find(|node| matches!(Waiter::Lock(state, node).admit(Point::Grant), Err(WaitingOn::LeaderMoves { .. })))
    };
    let in_task = || {
        state.open_tasks().find_map(|task| match next_turn(state, task) {
            Err(WaitingOn::LeaderMoves { node, .. }) => state.node_named(&node),
            _ => None,
        })
    };
    held.map(|first| first.node)
        .or_else(in_task)
        .or_else(locking)
        .filter(|_| !grants_machine_of_peer(state))
        .map(|node| quorum::successors(state, node.id))
        .unwrap_or_default()
}

/// That machine's peer could become the leader, and its turn would then be given back. Two rollouts would repeat that for ever.
fn grants_machine_of_peer(state: &State) -> bool {
    plan(state).iter().any(|command| {
        let (Command::GrantToken { node, .. } | Command::GrantLock { node }) = command else { return false };
        state.hosts.keys().any(|(_, host)| host == node)
    })
}

/// The grant for the first step in the queue, if all gates pass.
fn next_grant(state: &State, group: &Group) -> Option<Command> {
    let rollout = state.active_rollout(&group.name).filter(|rollout| rollout.status.is_moving())?;
    let first = Candidate::first(state, rollout)?;
    first.admit(Point::Grant).ok()?;
    Some(Command::GrantToken { rollout: rollout.id, node: first.node.id, based_on: state.revision })
}

/// The finalization of an idle group whose `finalize_after` has passed.
fn finalization(state: &State, group: &Group) -> Option<Command> {
    is_due(state, group).then(|| Command::StartFinalize { group: group.name.clone(), is_due: true })
}

/// The catch-up for an idle group that has members off target.
fn catch_up(state: &State, group: &Group) -> Option<Command> {
    if group.astray.len() == group.deferred.len() {
        return None;
    }
    catch_up_target(state, group).map(|target| Command::StartRollout {
        group: group.name.clone(),
        target: target.clone(),
        digest: None,
        kind: RolloutKind::CatchUp,
    })
}
