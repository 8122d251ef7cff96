//! Batches: the canary, the policy's batches, the delay between them and their promotion.

use rollcall_ident::{NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::history::Event;
use crate::model::placement::domain_of;
use crate::model::policy::{Mode, Policy};
use crate::model::state::{Batch, DeadlineKey, RolloutStatus, member_count};
use crate::rules::work::candidate::Candidate;

impl Batch {
    /// The first batch of a rollout over `members` members.
    pub(in crate::apply) fn first(policy: &Policy, members: u32) -> Self {
        Self { number: 0, room: size(policy, members, 0), awaits_promotion: false, is_promoted_in_full: false }
    }

    /// Whether the batch has a size limit, so that another may follow.
    pub(in crate::apply) fn is_limited(self) -> bool {
        self.room < u32::MAX
    }
}

/// The size of batch `number`. The canary comes first, then the policy's batches; the last size repeats.
fn size(policy: &Policy, members: u32, number: u32) -> u32 {
    let number = match (policy.canary, number) {
        (0, number) => number,
        (canary, 0) => return canary,
        (_, number) => number - 1,
    };
    let batch = policy.batches.get(number as usize).or(policy.batches.last());
    batch.map_or(u32::MAX, |amount| amount.of(members))
}

impl Transition<'_> {
    /// If the current batch is done, begins the next one or waits for its promotion.
    pub(in crate::apply) fn begin_next_batch(&mut self, id: RolloutId) {
        let Some(rollout) = self.state.rollouts.get(&id) else { return };
        let is_done = rollout.status == RolloutStatus::Running
            && (rollout.batch.room == 0 || rollout.batch_domain.is_some())
            && rollout.in_flight.is_empty()
            && Candidate::first(self.state, rollout)
                .is_some_and(|first| first.step.batch.is_none() && !first.fits_batch());
        if !is_done {
            return;
        }
        let policy = self.policy_of(id);
        let Some(members) = self.state.groups.get(&rollout.group).map(member_count) else { return };
        let done = rollout.batch.number;
        let awaits_promotion = !policy.auto_promote && !rollout.batch.is_promoted_in_full;
        let revision = self.revision;
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return };
        rollout.batch.number = done + 1;
        rollout.batch_domain = None;
        rollout.batch.room = size(&policy, members, done + 1);
        rollout.batch.awaits_promotion = awaits_promotion;
        rollout.status = rollout.unpaused();
        rollout.modified_revision = revision;
        let group = rollout.group.clone();
        self.emit(Event::BatchDone { rollout: id, group, batch: done, awaits_promotion });
        self.begin_delay(id);
    }

    /// Starts the policy's `delay`, during which no step is granted.
    pub(in crate::apply) fn begin_delay(&mut self, id: RolloutId) {
        let delay = self.policy_of(id).delay;
        // A step may outlive its rollout.
        let is_active = self.state.rollouts.get(&id).is_some_and(|rollout| rollout.is_active());
        if is_active && delay.0 > 0 {
            self.state.deadlines.set(DeadlineKey::Delay(id), self.clock() + delay);
        }
    }

    /// Counts a granted step against its batch, and against the permits of manual mode.
    pub(in crate::apply) fn take_batch_slot(&mut self, id: RolloutId, node: NodeId, is_new: bool) {
        let policy = self.policy_of(id);
        let is_manual = policy.mode == Mode::Manual;
        let Some(rollout) = self.state.rollouts.get_mut(&id) else { return };
        if is_new && policy.batch_per_domain {
            rollout.batch_domain = Some(domain_of(&policy, &self.state.nodes[&node]).unwrap_or_default().to_owned());
        }
        if is_new && rollout.batch.is_limited() {
            rollout.batch.room -= 1;
        }
        if is_manual {
            rollout.permits = rollout.permits.saturating_sub(1);
        }
    }

    /// Returns the batch slot of a step that was queued again.
    pub(in crate::apply) fn return_batch_slot(&mut self, id: RolloutId) {
        let batch = &mut self.rollout_mut(id).batch;
        if batch.is_limited() {
            batch.room += 1;
        }
    }

    /// Returns the permit of a step that was queued again without failing.
    pub(in crate::apply) fn return_permit(&mut self, id: RolloutId) {
        if self.policy_of(id).mode == Mode::Manual {
            self.rollout_mut(id).permits += 1;
        }
    }
}
