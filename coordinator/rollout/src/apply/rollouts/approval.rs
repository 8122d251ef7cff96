//! Approvals. A rollout may need that of its own group, and that of each other group whose packages it changes.
//!
//! One `rollout approve` counts for every group that is awaited at that moment, and is within the approver's limit.

use rollcall_ident::{GroupName, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Reason, Rejection};
use crate::model::history::Event;
use crate::model::state::{Rollout, RolloutKind, RolloutStatus};
use crate::rules::gates::package_plans::awaited_groups;

impl Transition<'_> {
    pub(in crate::apply) fn check_approver(&self, id: RolloutId) -> Result<(), Rejection> {
        self.expect_second_person(id)?;
        let has_started = |rollout: &Rollout| {
            rollout.started_by == *self.actor
                || rollout.requested_by() == Some(self.actor)
                || self.state.delay_author_of(rollout) == Some(self.actor)
        };
        if self.state.rollouts.get(&id).is_some_and(has_started) {
            return Err(Rejection::ApprovalBySamePerson { rollout: id, actor: self.actor.0.clone() });
        }
        Ok(())
    }

    pub(in crate::apply) fn approve(&mut self, id: RolloutId) -> Result<(), Rejection> {
        self.check_approver(id)?;
        let Some(rollout) = self.state.rollouts.get(&id) else { return Err(Rejection::UnknownRollout(id)) };
        let covered = rollout.awaited_approvals().filter(|group| self.limit.allow(group.as_str()));
        let groups: Vec<GroupName> = covered.cloned().collect();
        let (now, actor) = (self.now, self.actor.clone());
        let rollout = self.rollout_mut(id);
        let group = rollout.group.clone();
        let is_for_own_group = groups.contains(&group);
        rollout.note_approval(&groups);
        if is_for_own_group || (rollout.has_own_consent && rollout.approved_by.is_none()) {
            rollout.approved_by = Some(actor);
        }
        rollout.progress_at = now;
        if is_for_own_group {
            self.accept_target(id);
            self.emit(Event::RolloutApproved { rollout: id, group: group.clone() });
        }
        for moved in groups.into_iter().filter(|moved| *moved != group) {
            self.emit(Event::MoveApproved { rollout: id, group: group.clone(), moved });
        }
        Ok(())
    }

    /// A denial restores the group's earlier target. A rollout that has begun stops instead, and so does a catch-up,
    /// which would start again at once.
    pub(in crate::apply) fn deny(&mut self, id: RolloutId, why: Reason) {
        let rollout = &self.state.rollouts[&id];
        let stops = rollout.begun || rollout.kind == RolloutKind::CatchUp;
        self.end_rollout(id, if stops { RolloutStatus::Stopped } else { RolloutStatus::Denied }, why);
    }

    /// Brings the approvals that a rollout waits for up to date with its plans.
    pub(in crate::apply) fn await_approvals(&mut self, id: RolloutId) {
        let Some(rollout) = self.state.rollouts.get(&id).filter(|rollout| rollout.is_active()) else { return };
        let awaited = awaited_groups(self.state, rollout);
        if awaited == rollout.awaited_groups {
            return;
        }
        let group = rollout.group.clone();
        let added: Vec<GroupName> = awaited.difference(&rollout.awaited_groups).cloned().collect();
        let revision = self.revision;
        let rollout = self.rollout_mut(id);
        rollout.has_own_consent = !rollout.awaits_own_approval();
        rollout.awaited_groups = awaited;
        rollout.modified_revision = revision;
        if rollout.has_own_consent && rollout.status != RolloutStatus::Paused {
            rollout.status = rollout.unpaused();
        }
        for moved in added {
            self.emit(Event::MoveAwaitsApproval { rollout: id, group: group.clone(), moved });
            self.turn_back_uncommitted(id);
        }
    }

    /// Has the rollouts that would change the packages of this group look at its policy again.
    pub(in crate::apply) fn touch_movers_of(&mut self, name: &GroupName) {
        let active = self.state.groups.keys().filter_map(|group| self.state.active_rollout(group));
        let movers: Vec<GroupName> = active.filter(|it| it.plans.moves(name)).map(|it| it.group.clone()).collect();
        self.touched.extend(movers);
    }
}

impl Rollout {
    /// Records an approval for these of the groups that it waits for.
    pub(in crate::apply) fn note_approval(&mut self, groups: &[GroupName]) {
        let lacks_own = self.awaits_own_approval() && !groups.contains(&self.group);
        for group in groups {
            if self.awaited_groups.remove(group) {
                self.approved_groups.insert(group.clone());
            }
        }
        if !lacks_own {
            self.has_own_consent |= !self.awaited_groups.is_empty();
            self.status = self.unpaused();
            self.plans.stop_awaiting();
        }
    }
}
