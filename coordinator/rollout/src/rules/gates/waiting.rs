//! What a rollout or a step waits on. `apply` stores the answer, and `explain` adds the words and the advice.

use rollcall_ident::{Feature, NodeId, RolloutId};

use crate::model::answer::{Cause, Reason, WaitingOn};
use crate::model::map::Map;
use crate::model::state::{Node, PauseCause, Phase, Rollout, RolloutOf, State, StepSet};
use crate::rules::gates::gate::{self, Point};
use crate::rules::gates::recheck::awaited_rechecks;
use crate::rules::gates::{alerts, fetched};
use crate::rules::work::aftermath::{member_not_back, no_member_soaks_again};
use crate::rules::work::candidate::Candidate;

/// What a rollout is waiting for.
pub(crate) fn waiting_on(state: &State, rollout: &Rollout) -> WaitingOn {
    if let Err(on) = gate::rollout_moves(state, rollout)
        && (rollout.in_flight.is_empty() || !rollout.status.is_moving())
    {
        return on;
    }
    let in_flight = rollout.in_flight.first().and_then(|(_, node)| Candidate::new(state, rollout, *node));
    let first = || Candidate::first(state, rollout);
    let last_watch = || alerts::last_watch(state, rollout).map_or(WaitingOn::Nothing, WaitingOn::Alerts);
    let not_back = || member_not_back(state, rollout).map(|node| WaitingOn::MemberNotBack { node: node.name.clone() });
    let at_the_end = || no_member_soaks_again(state, rollout.id).err().or_else(not_back).unwrap_or_else(last_watch);
    in_flight.or_else(first).map_or_else(at_the_end, |candidate| step_waiting_on(&candidate))
}

/// What a step is waiting for.
pub(crate) fn step_waiting_on(candidate: &Candidate<'_>) -> WaitingOn {
    let step = candidate.step;
    let node = candidate.node.name.clone();
    let other_service = || candidate.state.disruptions.get(&step.node)?.waits_for(candidate.node);
    match step.phase {
        Phase::Queued => match fetched::lacks_way_back(candidate) {
            Some(on) if candidate.rollout.pause_causes.contains(&PauseCause::NoWayBack) => on,
            _ => candidate.admit(Point::Grant).err().unwrap_or(WaitingOn::Nothing),
        },
        Phase::Succeeded | Phase::Skipped => WaitingOn::Ended,
        Phase::Failed => {
            let reason = step.failure.as_ref().map_or_else(String::new, |failure| {
                if failure.detail.is_empty() {
                    failure.reason.clone()
                } else {
                    format!("{}: {}", failure.reason, failure.detail)
                }
            });
            WaitingOn::StepFailed { node, reason }
        }
        _ if candidate.node.session().is_none() && step.phase != Phase::Rebooting => {
            WaitingOn::NodeAway { node, departed: candidate.node.is_departed() }
        }
        _ if step.turn.is_some() => WaitingOn::TurningBack { node },
        Phase::Verifying if step.healthy_since.is_none() && !step.is_soaked => {
            WaitingOn::HealthNotGood { node, detail: candidate.service.health_detail.clone() }
        }
        Phase::Starting if !candidate.service.facts.progress.is_empty() => {
            WaitingOn::HealthNotGood { node, detail: candidate.service.health_detail.clone() }
        }
        phase => match other_service().or_else(|| awaited_neighbour(candidate)) {
            Some(on) => WaitingOn::OtherService { node, on },
            None if phase == Phase::Verifying && !step.is_soaked => WaitingOn::Soak { node },
            None => awaited_rechecks(candidate.state, candidate.node).unwrap_or(WaitingOn::StepRuns { node, phase }),
        },
    }
}

fn awaited_neighbour(candidate: &Candidate<'_>) -> Option<Reason> {
    let (group, _) = candidate.step.awaited_neighbour()?;
    let detail = candidate.node.services.get(group).map(|service| service.health_detail.causes());
    Some(Cause::NeighbourChecked { group: group.clone() }.because(detail.unwrap_or_default()))
}

/// Members that were updated by a rollout, and aren't healthy any more.
#[must_use]
pub(crate) fn bad_members(state: &State, id: RolloutId) -> Map<NodeId, ()> {
    state.rollouts.get(&id).map(|rollout| StepSet::WentBad.members(state, rollout)).unwrap_or_default()
}

/// The disconnected nodes that keep a rollout paused: those in flight and the first in the queue.
pub(crate) fn away_members(state: &State, rollout: &Rollout) -> Vec<NodeId> {
    let first = Candidate::first(state, rollout).filter(|first| !first.is_set_aside()).map(|first| first.node.id);
    let away = |node: &NodeId| state.nodes.get(node).is_some_and(|node| node.session().is_none());
    rollout.in_flight.values().copied().chain(first).filter(away).collect()
}

impl<Of: RolloutOf> Rollout<Of> {
    /// Whether it is not paused, and can't go on until a person removes what it waits on.
    #[must_use]
    pub fn is_blocked(&self, state: &State) -> bool {
        // Steps in flight go on beside a restriction.
        let blocks = |on: &WaitingOn| if self.in_flight.is_empty() { state.is_blocked_by(on) } else { on.is_lasting() };
        !self.ends_by_itself() && self.waiting.as_ref().is_some_and(|waiting| blocks(&waiting.on))
    }

    /// Whether it is in manual mode, and waits for `rollout next`.
    pub(crate) fn awaits_next(&self) -> bool {
        self.in_flight.is_empty() && self.waiting.as_ref().is_some_and(|waiting| waiting.on == WaitingOn::Next)
    }
}

impl State {
    /// Whether waiting for `on` will not help: the reason lasts, or it is a restriction that has no end.
    #[must_use]
    pub fn is_blocked_by(&self, on: &WaitingOn) -> bool {
        on.is_lasting() || is_endless(self, on)
    }
}

fn is_endless(state: &State, on: &WaitingOn) -> bool {
    let is_set_aside = |node: &Node| {
        node.hold.as_ref().is_some_and(|hold| hold.until.is_none())
            || node.out.as_ref().is_some_and(|out| out.until.is_none())
    };
    let frees_budget =
        |node: &Node| state.has(Feature::Concerns) && !is_set_aside(node) && state.has_running_turn(node.id);
    match on {
        WaitingOn::Frozen { until, .. } => until.is_none(),
        WaitingOn::Quarantined { .. } => true,
        WaitingOn::Patch(crate::model::task::PatchWait::SuspectVersions { .. }) => state.has(Feature::OneWayBack),
        WaitingOn::MachineNeeded { on, .. } => is_endless(state, on),
        _ if on.is_about_budget() || matches!(on, WaitingOn::NodeHeld { .. }) => {
            let names = on.nodes();
            let nodes = || names.iter().filter_map(|name| state.node_named(name));
            nodes().any(is_set_aside) && !nodes().any(frees_budget)
        }
        _ => false,
    }
}
