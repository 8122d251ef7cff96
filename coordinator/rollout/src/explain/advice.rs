//! What an operator can do, or has to wait for, to get a rollout moving.

use rollcall_ident::NodeId;

use super::access::approval_advice;
use super::bad_members;
use crate::gate::Candidate;
use crate::{Node, PauseCause, Phase, Rollout, State, Step, WaitingOn};

/// The command that removes a lost node. It needs `--force` past commit point B.
pub(crate) fn removal(state: &State, node: &Node) -> String {
    let token = state.tokens.get(&node.id);
    let step = token.and_then(|token| state.rollouts.get(&token.rollout)?.steps.get(&node.id));
    let force = if step.is_some_and(|step| step.phase.is_past_b()) || state.held_lock(node.id).is_some() {
        " --force"
    } else {
        ""
    };
    format!("`rollcall node remove {}{force}`", node.name)
}

/// The disconnected nodes that keep a rollout paused: those in flight and the first in the queue.
pub(super) fn away_members(state: &State, rollout: &Rollout) -> Vec<NodeId> {
    let first = Candidate::first(state, rollout).map(|first| first.node.id);
    let away = |node: &NodeId| state.nodes.get(node).is_some_and(|node| node.session().is_none());
    rollout.in_flight.values().copied().chain(first).filter(away).collect()
}

/// Suggests `--skip-drain` if a hook of the running release failed, because a plain retry would run it again.
fn skip_drain_hint(rollout: &Rollout) -> &'static str {
    let is_at_hook = |step: &Step| {
        step.failure.as_ref().is_some_and(|failure| matches!(failure.phase, Phase::Preparing | Phase::Draining))
    };
    let has_failed = rollout.failed.keys().filter_map(|node| rollout.steps.get(node)).any(is_at_hook);
    if has_failed { " (with `--skip-drain` past a hook that always fails)" } else { "" }
}

/// What ends the wait for `on`.
pub(super) fn released_by(state: &State, on: &WaitingOn, rollout: &Rollout) -> String {
    let id = rollout.id;
    // `abort` is not offered if the release forbids a rollback.
    let past = skip_drain_hint(rollout);
    let abort = if rollout.is_one_way || rollout.kind.is_restart() {
        String::new()
    } else {
        format!(" or `rollcall rollout abort {id}`,")
    };
    match on {
        WaitingOn::Paused { causes } => causes.first().map_or_else(
            || format!("`rollcall rollout resume {id}`"),
            |cause| match cause {
                PauseCause::StepFailed | PauseCause::FailureRatio => format!(
                    "`rollcall rollout retry {id}`{past},{abort} or a rollout to a good release, or `rollcall rollout stop {id}`"
                ),
                PauseCause::RollbackFailed => {
                    format!("`rollcall rollout retry {id}`, or a rollout to a good release, or `rollcall rollout stop {id}`")
                }
                PauseCause::MemberUnhealthy if bad_members(state, id).is_empty() => {
                    format!("`rollcall rollout resume {id}`: its members are healthy again")
                }
                PauseCause::MemberUnhealthy => format!(
                    "these members' health and `rollcall rollout resume {id}`,{abort} or a rollout to a good release"
                ),
                PauseCause::NodeAway => match away_members(state, rollout).first().and_then(|node| state.nodes.get(node)) {
                    Some(node) => format!(
                        "the return of {0} and `rollcall rollout resume {id}`; if it is permanently lost: `rollcall rollout skip {id} --node {0}`, or {1} and the resume; offline_policy = \"skip\" or \"wait\" avoids this pause for queued nodes",
                        node.name,
                        removal(state, node)
                    ),
                    None => format!("`rollcall rollout resume {id}`: nobody is away any more"),
                },
                PauseCause::ServiceKilled => format!(
                    "`rollcall rollout resume {id}`; a longer stop_timeout in the release's rollcall.toml lets the service end"
                ),
                PauseCause::Operator | PauseCause::ProgressDeadline => format!("`rollcall rollout resume {id}`"),
            },
        ),
        WaitingOn::Approval => approval_advice(state, rollout),
        WaitingOn::Promotion { .. } => format!("`rollcall rollout promote {id}`, or `rollcall rollout abort {id}`"),
        WaitingOn::Next => format!("`rollcall rollout next {id}`"),
        WaitingOn::Delay => "the end of the delay".to_owned(),
        WaitingOn::BatchRuns { .. } => "the success of all its steps".to_owned(),
        WaitingOn::OutsideWindow { .. } => "its opening; `rollcall window list` shows the windows".to_owned(),
        WaitingOn::Frozen { freeze, until: None, .. } => format!("`rollcall freeze lift {freeze}`"),
        WaitingOn::Frozen { freeze, .. } => format!("its end, or `rollcall freeze lift {freeze}`"),
        WaitingOn::Quarantined { release } => format!("`rollcall quarantine remove {release}`, or `rollcall rollout abort {id}`"),
        WaitingOn::NodeHeld { node, .. } => format!("`rollcall node release {node}`, or `rollcall rollout skip {id} --node {node}`"),
        WaitingOn::Ended => "a new rollout".to_owned(),
        WaitingOn::Prefetching { .. } => "the end of the download".to_owned(),
        WaitingOn::PrefetchFailed { .. } => {
            "the release in the nodes' source, whole and with its digest; they try again by themselves".to_owned()
        }
        WaitingOn::BudgetExhausted { .. } => "these members' recovery; the rollout then continues automatically".to_owned(),
        WaitingOn::StepRuns { phase: Phase::Preparing, .. } => format!(
            "its `ready-to-update` hook's success; ready_timeout ends the wait, `rollcall rollout retry {id} --skip-drain` goes on without it"
        ),
        WaitingOn::StepRuns { phase: Phase::Draining, .. } => format!(
            "the end of its `drain` hook; drain_timeout ends the wait, `rollcall rollout retry {id} --skip-drain` goes on without it"
        ),
        WaitingOn::StepRuns { phase: Phase::Stopping, .. } => format!(
            "the end of the service's process; `rollcall rollout retry {id} --kill` kills it, and what it hasn't saved is lost"
        ),
        WaitingOn::StepsInFlight { .. } | WaitingOn::StepRuns { .. } | WaitingOn::TurningBack { .. } => {
            "the step's next phase".to_owned()
        }
        WaitingOn::OrderTurn { .. } | WaitingOn::PrimaryLast { .. } => "their success".to_owned(),
        WaitingOn::QuorumGuard { voters: 0, .. } => "a leader; `rollcall cluster status` shows whether there is one".to_owned(),
        WaitingOn::QuorumGuard { missing, .. } if missing.is_empty() => {
            "peers on more machines; `rollcall cluster status` shows them".to_owned()
        }
        WaitingOn::QuorumGuard { .. } => "these peers' return; `rollcall cluster status` shows them".to_owned(),
        WaitingOn::LeaderMoves { .. } => "the automatic leadership transfer; `rollcall cluster transfer-leader` does it too".to_owned(),
        WaitingOn::NodeAway { node, .. } => {
            let remove = state.node_named(node).map_or_else(String::new, |node| format!(", or {}", removal(state, node)));
            format!("its agent's return; if it is permanently lost: `rollcall rollout skip {id} --node {node}`{remove}")
        }
        WaitingOn::TokenElsewhere { rollout, .. } => format!("the end of its step in {rollout}"),
        WaitingOn::HealthNotGood { .. } => "its health check's success; healthy_deadline fails the step".to_owned(),
        WaitingOn::Soak { .. } => "min_healthy_time without one bad sample".to_owned(),
        WaitingOn::StepFailed { .. } => {
            format!("`rollcall rollout retry {id}`{}, or a rollout to a good release", skip_drain_hint(rollout))
        }
        WaitingOn::Nothing => "the planner, immediately".to_owned(),
        WaitingOn::NodeLocked { node } => format!("the end of its lock, or `rollcall token revoke {node} --force`"),
        WaitingOn::AgentTooOld { node } => format!("an upgrade of its agent, or `rollcall rollout skip {id} --node {node}`"),
        WaitingOn::MachineNeeded { on, .. } => released_by(state, on, rollout),
    }
}
