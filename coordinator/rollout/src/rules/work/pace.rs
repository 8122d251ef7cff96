//! Whether a rollout, a task or a lock moves. Work that stands still for `progress_deadline` is a concern.

use rollcall_ident::{Feature, Millis, NodeId, NodeName, RolloutId};

use crate::model::alerts::AlertWait;
use crate::model::answer::WaitingOn;
use crate::model::disruption::Stage;
use crate::model::state::{DeadlineKey, Phase, Rollout, RolloutOf, State, Step};
use crate::model::task::Task;
use crate::rules::cluster::quorum::may_host_a_peer;
use crate::rules::work::candidate::Candidate;

/// BOUND: the least time that the machines get to plan and download a patch. They report no progress meanwhile.
const PLANNING_TIME: Millis = Millis::from_secs(3600);

/// How work is doing at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pace {
    /// It moves, or waits for something that ends by itself.
    Moves,
    /// It is between two waits. That neither begins nor ends a standstill.
    Undecided,
    /// Waiting may not help.
    Stands,
}

impl<Of: RolloutOf> Rollout<Of> {
    /// Work that is paused, blocked or waits for a decision has a concern already, and counts as moving.
    pub(crate) fn pace(&self, state: &State) -> Pace {
        let Some(waiting) = self.waiting.as_ref().filter(|_| self.status.is_moving()) else { return Pace::Moves };
        if self.awaits_next() || self.is_blocked(state) || (self.ends_by_itself() && !self.is_complete()) {
            return Pace::Moves;
        }
        if let Some((_, node)) = self.in_flight.first() {
            return pace_of_turn(state, *node);
        }
        if self.awaits_end_of_silence() {
            return Pace::Stands;
        }
        match pace_of_wait(state, &waiting.on) {
            // That deadline pauses the work, and knows of the progress that the nodes report.
            Pace::Stands if state.deadline(&DeadlineKey::ProgressDeadline(self.id)).is_some() => Pace::Undecided,
            pace => pace,
        }
    }

    /// A number that changes when the planning, a step or the wait for a silence ends, or when a `drain` hook reports something new.
    pub(crate) fn progress_mark(&self, state: &State) -> u64 {
        let draining = self.in_flight.first().filter(|(_, node)| stage_of(state, **node) == Some(Stage::Drain));
        let said = draining.and_then(|(_, node)| refusal_of_hook(state, *node)).map(|it| blake3::hash(it.as_bytes()));
        let said = said.and_then(|hash| hash.as_bytes().first_chunk().copied()).map_or(0, u64::from_le_bytes);
        let ended = self.tally.of_any(&[Phase::Succeeded, Phase::Skipped]) as u64;
        said ^ (ended << 1) ^ u64::from(self.is_planning()) ^ (u64::from(self.awaits_end_of_silence()) << 63)
    }

    fn is_planning(&self) -> bool {
        self.waiting.as_ref().is_some_and(|it| matches!(it.on, WaitingOn::Planning { .. }))
    }

    /// How long it may stand still, given its `progress_deadline`.
    pub(crate) fn patience(&self, state: &State, progress_deadline: Millis) -> Millis {
        if self.is_planning() {
            progress_deadline.max(PLANNING_TIME)
        } else if self.awaits_end_of_silence() {
            progress_deadline.max(state.alerting.settings.max_silence)
        } else {
            progress_deadline
        }
    }

    /// One silence ends by itself, but the next may begin before that.
    fn awaits_end_of_silence(&self) -> bool {
        self.waiting.as_ref().is_some_and(|it| matches!(it.on, WaitingOn::Alerts(AlertWait::AlertWatchSilenced(_))))
    }
}

/// Whether the work is a rollback that a broken machine waits for, and that something lasting keeps from its turn.
pub(crate) fn keeps_machine_broken(state: &State, id: RolloutId) -> bool {
    fn stands<Of: RolloutOf>(state: &State, work: &Rollout<Of>) -> bool {
        let waiting = work.waiting.as_ref().filter(|_| work.status.is_moving() && work.in_flight.is_empty());
        waiting.is_some_and(|waiting| is_lasting_for_a_repair(state, &waiting.on)) && !work.is_blocked(state)
    }
    let of_patch = |task: &Task| {
        let patch = task.target.rollback().and_then(|rollback| state.tasks.get(&rollback.patch));
        let is_queued = |node: NodeId| task.steps.get(&node).is_some_and(|step| step.phase == Phase::Queued);
        patch.is_some_and(|patch| stands(state, task) && patch.machines_to_repair().any(is_queued))
    };
    let of_group = |rollout: &Rollout| {
        // A repair has the first place.
        let first = rollout.going_back.as_ref().and_then(|_| Candidate::first(state, rollout));
        first.is_some_and(|first| {
            stands(state, rollout) && (first.is_repair() || state.disruptions.contains_key(&first.node.id))
        })
    };
    state.has(Feature::OneWayBack)
        && (state.tasks.get(&id).is_some_and(of_patch) || state.rollouts.get(&id).is_some_and(of_group))
}

fn is_lasting_for_a_repair(state: &State, on: &WaitingOn) -> bool {
    match on {
        WaitingOn::MachineNeeded { on, .. } => is_lasting_for_a_repair(state, on),
        WaitingOn::OutsideWindow { .. } | WaitingOn::Frozen { .. } => true,
        WaitingOn::Planning { .. } | WaitingOn::Prefetching { .. } | WaitingOn::Rechecks { .. } | WaitingOn::Next => {
            false
        }
        _ => pace_of_wait(state, on) == Pace::Stands,
    }
}

fn stage_of(state: &State, node: NodeId) -> Option<Stage> {
    state.disruptions.get(&node).map(|open| open.stage)
}

/// What the `ready-to-update` or `drain` of the node's turn has said with its last "not yet".
pub(crate) fn refusal_of_hook(state: &State, node: NodeId) -> Option<&str> {
    let open = state.disruptions.get(&node).filter(|open| open.stage <= Stage::Drain)?;
    let own = open.step().and_then(|(_, rollout)| state.step_in(rollout, node)).map(|step| &step.hook_says);
    open.awaited.iter().map(|hook| &hook.says).chain(own).map(String::as_str).find(|said| !said.is_empty())
}

impl State {
    /// The last message of the hook or the agent that holds up the step, also if the hook is another service's.
    #[must_use]
    pub fn hook_message<'a>(&'a self, step: &'a Step) -> &'a str {
        step.phase.holds_token().then(|| refusal_of_hook(self, step.node)).flatten().unwrap_or(&step.hook_says)
    }
}

/// Each stage of a turn has its own time limit. Those of the hooks are an hour by default.
fn pace_of_turn(state: &State, node: NodeId) -> Pace {
    let is_away = state.nodes.get(&node).is_none_or(|node| node.session().is_none());
    match stage_of(state, node) {
        _ if !is_away && refusal_of_hook(state, node).is_some() => Pace::Stands,
        Some(Stage::Ready) => Pace::Undecided,
        _ => Pace::Moves,
    }
}

/// The pace of work that has no turn, and waits on `on`.
pub(crate) fn pace_of_wait(state: &State, on: &WaitingOn) -> Pace {
    match on {
        WaitingOn::MachineNeeded { on, .. } => pace_of_wait(state, on),
        WaitingOn::Delay
        | WaitingOn::OutsideWindow { opens_at: Some(_) }
        | WaitingOn::Frozen { until: Some(_), .. }
        | WaitingOn::Alerts(AlertWait::AlertWatch { .. })
        | WaitingOn::Downloading { .. }
        // If the work in front stands still, that has the concern.
        | WaitingOn::NodeLocked { .. }
        | WaitingOn::InTask { .. }
        | WaitingOn::TokenElsewhere { .. }
        | WaitingOn::EarlierWaiter { .. } => Pace::Moves,
        WaitingOn::Nothing
        | WaitingOn::LeaderMoves { .. }
        | WaitingOn::UnitChecks { .. }
        | WaitingOn::MemberRestarted { .. }
        | WaitingOn::Alerts(AlertWait::AlertsAsked) => Pace::Undecided,
        _ => {
            let has_turn = |name: &NodeName| state.node_named(name).is_some_and(|node| state.has_running_turn(node.id));
            let is_behind_turn = match on {
                WaitingOn::QuorumGuard { .. } => {
                    let unmatched = state.disruptions.keys().filter(|id| may_host_a_peer(state, &state.nodes[id]));
                    state.hosts.keys().map(|(_, node)| node).chain(unmatched).any(|node| state.has_running_turn(*node))
                }
                _ => on.nodes().iter().any(has_turn),
            };
            if is_behind_turn { Pace::Moves } else { Pace::Stands }
        }
    }
}
