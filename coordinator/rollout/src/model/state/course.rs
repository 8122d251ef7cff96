//! What all rollouts share, whatever their subject is: the status, the pauses and the indexes of the steps.

use std::fmt::Debug;

use rollcall_ident::{Fence, GroupName, NodeId, ReleaseIdent, Revision, RolloutId};

use super::{Batch, EndRequest, PauseCause, Phase, Rank, Rollout, RolloutKind, RolloutStatus, Source, State, Step};
use crate::model::log::{Actor, Stamp};
use crate::model::map::{Map, MapValue};
use crate::model::task::PatchTerms;

/// BOUND: the commands that a rollout remembers. The history has the older ones.
const MAX_DECISIONS: usize = 20;

/// The subject of a rollout: a group, or a list of machines.
pub trait RolloutOf: MapValue + Debug + Eq {
    /// The type of [`Rollout::group`].
    type Group: MapValue + Debug + Eq;
    /// The type of [`Rollout::machines`].
    type Machines: MapValue + Debug + Eq + Default;
    /// The type of [`Rollout::target`].
    type Target: MapValue + Debug + Eq;
    /// The type of [`Rollout::kind`].
    type Kind: MapValue + Debug + Copy + Eq;

    /// The rollouts with this subject.
    fn table(state: &State) -> &Map<RolloutId, Rollout<Self>>;

    #[doc(hidden)]
    fn table_mut(state: &mut State) -> &mut Map<RolloutId, Rollout<Self>>;

    /// Only a patch has any.
    fn terms(_machines: &Self::Machines) -> PatchTerms {
        PatchTerms::default()
    }
}

/// The subject of a group's rollout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OfGroup {}

impl RolloutOf for OfGroup {
    type Group = GroupName;
    type Machines = ();
    type Target = ReleaseIdent;
    type Kind = RolloutKind;

    fn table(state: &State) -> &Map<RolloutId, Rollout> {
        &state.rollouts
    }

    fn table_mut(state: &mut State) -> &mut Map<RolloutId, Rollout> {
        &mut state.rollouts
    }
}

impl<Of: RolloutOf> Rollout<Of> {
    /// A running rollout without steps, which an operator has started at `revision`.
    pub(crate) fn new(
        id: RolloutId,
        (group, target, kind): (Of::Group, Of::Target, Of::Kind),
        started_by: Actor,
        (now, revision): (Stamp, Revision),
    ) -> Self {
        Self {
            id,
            group,
            target,
            kind,
            started_by,
            source: Source::Operator,
            status: RolloutStatus::Running,
            batch: Batch { number: 0, room: 0, awaits_promotion: false, is_promoted_in_full: false },
            started_at: now,
            progress_at: now,
            modified_revision: revision,
            machines: Default::default(),
            digest: Default::default(),
            limit: Default::default(),
            reason: Default::default(),
            previous: Default::default(),
            was_settled: Default::default(),
            left_out_before: Default::default(),
            approved_by: Default::default(),
            awaited_groups: Default::default(),
            approved_groups: Default::default(),
            has_own_consent: Default::default(),
            going_back: Default::default(),
            pause_causes: Default::default(),
            paused_by: Default::default(),
            steps: Default::default(),
            queue: Default::default(),
            lanes: Default::default(),
            watched_groups: Default::default(),
            in_flight: Default::default(),
            failed: Default::default(),
            tally: Default::default(),
            unfetched: Default::default(),
            copies: Default::default(),
            plans: Default::default(),
            accepts_no_way_back: Default::default(),
            step_index: Default::default(),
            alerts: Default::default(),
            batch_domain: Default::default(),
            permits: Default::default(),
            is_one_way: Default::default(),
            unchanged: Default::default(),
            begun: Default::default(),
            has_only_swaps: Default::default(),
            is_routine_upgrade: Default::default(),
            upgrade_terms: Default::default(),
            queued_since: Default::default(),
            guards: Default::default(),
            installed_versions: Default::default(),
            pause_origins: Default::default(),
            ended: Default::default(),
            end_request: Default::default(),
            decisions: Default::default(),
            waiting: Default::default(),
        }
    }

    /// Pauses an active rollout. Returns whether the cause is new.
    pub(crate) fn add_pause_cause(&mut self, cause: PauseCause, revision: Revision) -> bool {
        let is_new = self.is_active() && self.pause_causes.insert(cause);
        if is_new {
            (self.status, self.modified_revision) = (RolloutStatus::Paused, revision);
        }
        is_new
    }

    /// Removes all pause causes. The caller sets the status.
    pub(crate) fn clear_pause(&mut self) {
        self.pause_causes.clear();
        self.pause_origins.clear();
    }

    /// Removes the matching pause causes. Returns whether the rollout has resumed.
    pub(crate) fn remove_pause_causes(
        &mut self,
        gone: impl Fn(PauseCause) -> bool,
        now: Stamp,
        revision: Revision,
    ) -> bool {
        self.pause_causes.retain(|cause| !gone(*cause));
        self.pause_origins.retain(|cause, _| !gone(*cause));
        if !self.pause_causes.contains(&PauseCause::Operator) {
            self.paused_by = None;
        }
        self.modified_revision = revision;
        let resumes = self.pause_causes.is_empty() && self.status == RolloutStatus::Paused;
        if resumes {
            (self.status, self.progress_at) = (self.unpaused(), now);
        }
        resumes
    }

    /// Whether it has not ended.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.status.is_active()
    }

    /// Whether its status lets steps begin. In a patch that keeps going, an approval holds up only the group's machines.
    #[must_use]
    pub fn is_moving(&self) -> bool {
        self.status.is_moving()
            || (self.status == RolloutStatus::AwaitingApproval && Of::terms(&self.machines).keeps_going)
    }

    /// Whether its waits end without a person, because it leaves the machines that still wait.
    #[must_use]
    pub fn ends_by_itself(&self) -> bool {
        Of::terms(&self.machines).are_set()
            || (self.going_back.is_none() && self.upgrade_terms.as_ref().is_some_and(|terms| !terms.is_over))
    }

    /// Whether it waits for the approval of its own group. Until then, no hook of its release runs.
    #[must_use]
    pub fn awaits_own_approval(&self) -> bool {
        self.status == RolloutStatus::AwaitingApproval && !self.has_own_consent
    }

    pub(crate) fn note_decision(&mut self, decision: EndRequest) {
        self.decisions.push(decision);
        self.decisions.drain(..self.decisions.len().saturating_sub(MAX_DECISIONS));
    }

    /// The steps that hold a token, in the order of their grants.
    pub fn steps_in_flight(&self) -> impl Iterator<Item = &Step> {
        self.in_flight.values().filter_map(|node| self.steps.get(node))
    }

    /// The status that it has without pause causes.
    #[must_use]
    pub fn unpaused(&self) -> RolloutStatus {
        if self.going_back.is_some() {
            RolloutStatus::RollingBack
        } else if !self.awaited_groups.is_empty() {
            RolloutStatus::AwaitingApproval
        } else if self.batch.awaits_promotion {
            RolloutStatus::AwaitingPromotion
        } else {
            RolloutStatus::Running
        }
    }

    /// Inserts or replaces a step, and updates the indexes.
    pub(crate) fn put_step(&mut self, step: Step) {
        let node = step.node;
        let before = self.steps.get(&node).map(Indexed::of);
        self.update_indexes(node, before, Some(Indexed::of(&step)));
        self.steps.insert(node, step);
    }

    /// Removes a step, and updates the indexes.
    pub(crate) fn take_step(&mut self, node: NodeId) -> Option<Step> {
        let step = self.steps.remove(&node)?;
        self.update_indexes(node, Some(Indexed::of(&step)), None);
        Some(step)
    }

    /// Changes a step and updates the indexes. This is the only way to change a phase, fence or rank.
    ///
    /// # Panics
    /// If the step does not exist.
    pub(crate) fn change_step<T>(&mut self, node: NodeId, change: impl FnOnce(&mut Step) -> T) -> T {
        let step = self.steps.get_mut(&node).expect("the caller looked the step up");
        let before = Indexed::of(step);
        let out = change(step);
        let after = Indexed::of(step);
        if before != after {
            self.update_indexes(node, Some(before), Some(after));
        }
        out
    }

    fn update_indexes(&mut self, node: NodeId, before: Option<Indexed>, after: Option<Indexed>) {
        if let Some(Indexed { phase, rank, fence }) = before {
            self.tally.remove(phase);
            if let Some(rank) = rank {
                self.queue.remove(&rank);
            }
            if let Some(fence) = fence {
                self.in_flight.remove(&fence);
            }
            if phase == Phase::Failed {
                self.failed.remove(&node);
            }
        }
        if let Some(Indexed { phase, rank, fence }) = after {
            self.tally.add(phase);
            rank.into_iter().for_each(|rank| self.queue.insert(rank, node));
            fence.into_iter().for_each(|fence| self.in_flight.insert(fence, node));
            if phase == Phase::Failed {
                self.failed.insert(node, ());
            }
        }
    }

    /// Whether every step has succeeded or was skipped.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.tally.of(Phase::Succeeded) + self.tally.of(Phase::Skipped) == self.steps.len()
    }
}

/// The fields of a step that the rollout indexes.
#[derive(PartialEq)]
struct Indexed {
    phase: Phase,
    rank: Option<Rank>,
    /// While it holds a token.
    fence: Option<Fence>,
}

impl Indexed {
    fn of(step: &Step) -> Self {
        Self { phase: step.phase, rank: step.rank.clone(), fence: step.fence.filter(|_| step.phase.holds_token()) }
    }
}
