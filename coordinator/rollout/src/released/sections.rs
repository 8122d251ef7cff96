//! The snapshot sections of levels 2 to 5. Their tables hold further fields of groups, nodes, rollouts and steps. A
//! missing row means the same as a row with the default.

use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{BootId, Fence, GroupName, NodeId, ReleaseIdent, Revision, RolloutId, SessionEpoch};

use super::convert::{Released, released};
use crate::legacy::LockSoak;
use crate::model::access::Access;
use crate::model::disruption::{Disruption, Scope, Work};
use crate::model::log::Stamp;
use crate::model::map::{Map, MapKey, MapValue};
use crate::model::policy::KillAction;
use crate::model::state::{
    Deletions, EndRequest, LockClaim, LockPhase, Outcomes, QueuePlace, RebootAnswer, Replaced, State, Step, StepIndex,
};

/// The state as a snapshot below level 6 holds it. A section is present from its level on.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[allow(missing_docs, reason = "the names say it")]
pub struct Sections {
    pub level_1: super::State,
    pub level_2: Option<Level2>,
    pub level_3: Option<Level3>,
    pub level_4: Option<Access>,
    pub level_5: Option<Level5>,
}

impl From<&State> for Sections {
    fn from(state: &State) -> Self {
        let level = state.feature_level;
        Self {
            level_1: super::State::from_current(state),
            level_2: (level >= 2).then(|| Level2::of(state)),
            level_3: (level >= 3).then(|| Level3::of(state)),
            level_4: (level >= 4).then(|| state.access.clone()),
            level_5: (level >= 5).then(|| Level5::of(state)),
        }
    }
}

impl From<Sections> for State {
    fn from(sections: Sections) -> Self {
        let mut state = sections.level_1.to_current();
        sections.level_2.unwrap_or_default().move_into(&mut state);
        sections.level_3.unwrap_or_default().move_into(&mut state);
        state.access = sections.level_4.unwrap_or_default();
        sections.level_5.unwrap_or_default().move_into(&mut state);
        state
    }
}

/// A table of one field of `records`.
fn table<K: MapKey, R: MapValue, V: MapValue>(records: &Map<K, R>, field: impl Fn(&R) -> Option<V>) -> Map<K, V> {
    records.iter().filter_map(|(key, record)| Some((key.clone(), field(record)?))).collect()
}

/// Sets one field of `records` from a table.
fn fill<K: MapKey, R: MapValue, V: MapValue>(records: &mut Map<K, R>, table: &Map<K, V>, set: impl Fn(&mut R, V)) {
    for (key, value) in table.iter() {
        if let Some(record) = records.get_mut(key) {
            set(record, value.clone());
        }
    }
}

fn unless_empty<T: Clone>(list: &[T]) -> Option<Vec<T>> {
    (!list.is_empty()).then(|| list.to_vec())
}

/// The section of level 2.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Level2 {
    kill_actions: Map<GroupName, KillAction>,
    steps: Map<(RolloutId, NodeId), StepNotes>,
    left_out: Map<RolloutId, Vec<NodeId>>,
    unconfirmed: Map<NodeId, ()>,
    left_behind: Map<NodeId, Vec<GroupName>>,
    former_boots: Map<NodeId, Vec<BootId>>,
    reboots: Map<ReleaseIdent, ()>,
    needs_machine: Map<RolloutId, GroupName>,
}

impl Level2 {
    fn of(state: &State) -> Self {
        let mut steps = state.legacy.removed_steps.clone();
        for rollout in state.rollouts.values() {
            for (node, notes) in table(&rollout.steps, StepNotes::of).iter() {
                steps.insert((rollout.id, *node), notes.clone());
            }
        }
        Self {
            kill_actions: table(&state.groups, |group| Some(group.policy.kill_action)),
            steps,
            left_out: table(&state.rollouts, |rollout| unless_empty(&rollout.left_out_before)),
            unconfirmed: table(&state.nodes, |node| node.is_soak_unconfirmed.then_some(())),
            left_behind: table(&state.nodes, |node| unless_empty(&node.left_behind)),
            former_boots: table(&state.nodes, |node| unless_empty(&node.former_boots)),
            reboots: state.rebooting_releases.clone(),
            needs_machine: state.blocked_reboots.clone(),
        }
    }

    fn move_into(self, state: &mut State) {
        fill(&mut state.groups, &self.kill_actions, |group, it| Arc::make_mut(&mut group.policy).kill_action = it);
        for (&(id, node), notes) in self.steps.iter() {
            match state.rollouts.get_mut(&id).and_then(|rollout| rollout.steps.get_mut(&node)) {
                Some(step) => notes.clone().move_into(step),
                None => state.legacy.removed_steps.insert((id, node), notes.clone()),
            }
        }
        fill(&mut state.rollouts, &self.left_out, |rollout, nodes| rollout.left_out_before = nodes);
        fill(&mut state.nodes, &self.unconfirmed, |node, ()| node.is_soak_unconfirmed = true);
        fill(&mut state.nodes, &self.left_behind, |node, groups| node.left_behind = groups);
        fill(&mut state.nodes, &self.former_boots, |node, boots| node.former_boots = boots);
        (state.rebooting_releases, state.blocked_reboots) = (self.reboots, self.needs_machine);
    }
}

/// The fields of a step in the section of level 2.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct StepNotes {
    was_killed: bool,
    confirms_health: bool,
    confirmation_asked: Option<Revision>,
    is_confirmed: bool,
    skips_hooks: bool,
    kill_asked: bool,
    hook_says: String,
    reboot: Option<RebootAnswer>,
}

impl StepNotes {
    /// A step has a row from its first grant on.
    pub fn of(step: &Step) -> Option<Self> {
        let notes = Self {
            was_killed: step.was_killed,
            confirms_health: step.confirms_health,
            confirmation_asked: step.legacy_soak.confirmation_asked,
            is_confirmed: step.legacy_soak.is_confirmed,
            skips_hooks: step.skips_hooks,
            kill_asked: step.kill_asked,
            hook_says: step.hook_says.clone(),
            reboot: step.reboot,
        };
        (step.attempt > 0 || notes != Self::default()).then_some(notes)
    }

    pub fn move_into(self, step: &mut Step) {
        step.was_killed = self.was_killed;
        step.confirms_health = self.confirms_health;
        step.legacy_soak.confirmation_asked = self.confirmation_asked;
        step.legacy_soak.is_confirmed = self.is_confirmed;
        step.skips_hooks = self.skips_hooks;
        step.kill_asked = self.kill_asked;
        step.hook_says = self.hook_says;
        step.reboot = self.reboot;
    }
}

/// The section of level 3.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Level3 {
    outcomes: Outcomes,
    deletions: Deletions,
    end_requests: Map<RolloutId, EndRequest>,
    step_indexes: Map<RolloutId, StepIndex>,
}

impl Level3 {
    fn of(state: &State) -> Self {
        Self {
            outcomes: state.outcomes.clone(),
            deletions: state.deletions.clone(),
            end_requests: table(&state.rollouts, |rollout| rollout.end_request.clone()),
            step_indexes: table(&state.rollouts, |rollout| rollout.step_index.clone()),
        }
    }

    fn move_into(self, state: &mut State) {
        (state.outcomes, state.deletions) = (self.outcomes, self.deletions);
        fill(&mut state.rollouts, &self.end_requests, |rollout, request| rollout.end_request = Some(request));
        fill(&mut state.rollouts, &self.step_indexes, |rollout, index| rollout.step_index = Some(index));
    }
}

/// The section of level 5.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Level5 {
    capable_sessions: Map<NodeId, SessionEpoch>,
    replaced: Map<RolloutId, Map<NodeId, Box<Replaced>>>,
    locks: Map<NodeId, Lock>,
    lock_queues: Map<QueuePlace, ()>,
}

impl Level5 {
    fn of(state: &State) -> Self {
        Self {
            capable_sessions: table(&state.nodes, |node| node.capable_session),
            replaced: table(&state.rollouts, |rollout| {
                Some(table(&rollout.steps, |step| step.replaced.clone())).filter(|steps| !steps.is_empty())
            }),
            locks: Map::from_current(&state.locks),
            lock_queues: state.lock_queues.clone(),
        }
    }

    fn move_into(self, state: &mut State) {
        fill(&mut state.nodes, &self.capable_sessions, |node, epoch| node.capable_session = Some(epoch));
        fill(&mut state.rollouts, &self.replaced, |rollout, steps| {
            fill(&mut rollout.steps, &steps, |step, replaced| step.replaced = Some(replaced));
        });
        (state.locks, state.lock_queues) = (self.locks.to_current(), self.lock_queues);
        for (node, (fence, at)) in table(&self.locks, |lock| lock.grant.filter(|_| lock.phase.is_held())).iter() {
            state.disruptions.insert(*node, Disruption::new(Work::Command, Scope::Machine, *fence, *at));
        }
    }
}

released! {
    Lock {
        claim: LockClaim,
        is_claimed: bool,
        phase: LockPhase,
        phase_since: Stamp,
        requested_at: Stamp,
        grant: Option<(Fence, Stamp)>,
        is_overdue: bool,
        legacy_soak: LockSoak,
        place: Option<QueuePlace>,
    }
    lacks [not_ready_since, yielded_for, skips_drain]
}
