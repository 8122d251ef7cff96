//! Opens, advances and closes the record of a disruption. Steps, tasks and locks call these functions as they change phase.

use rollcall_ident::{Fence, GroupName, NodeId, Revision};

use crate::apply::Transition;
use crate::model::answer::{MaintenanceRejection, Rejection, Reply};
use crate::model::disruption::{Disruption, Scope, Soak, Stage, Work};
use crate::model::history::Event;
use crate::model::state::{DeadlineKey, LockChange, Node};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::budget::is_uncovered;
use crate::rules::gates::waiter::Waiter;
use crate::rules::work::turn_rules::{TurnRule, WorkKind};

impl Transition<'_> {
    /// Records a grant. If the node has a record, the work takes it over with everything that is left to verify.
    pub(in crate::apply) fn open_disruption(&mut self, id: NodeId, work: Work, scope: Scope) -> Fence {
        let fence = Fence(self.revision.0);
        if self.state.held_lock(id).is_some() {
            self.cancel_lock(id, LockChange::TakenOver);
        }
        if !matches!(work, Work::Step(..)) && is_uncovered(self.state, &self.state.nodes[&id]) {
            self.state.uncovered.insert(id, ());
        }
        self.cancel_rechecks(id);
        let mut open = Disruption::new(work, scope, fence, self.now);
        if let Some(Disruption { mut services, first_fence, awaits_reboot, .. }) = self.state.disruptions.remove(&id) {
            for (_, service) in services.iter_mut().filter(|(group, _)| open.works_on(group)) {
                service.soak = service.soak.restarted();
            }
            open = Disruption { services, first_fence, awaits_reboot, ..open };
            self.state.deadlines.clear(&DeadlineKey::Soak(id));
        }
        self.state.disruptions.insert(id, open);
        fence
    }

    /// The machine's unhealthy services, if `stage` is the first in which a step touches any.
    fn unhealthy_before_step(&self, id: NodeId, stage: Stage) -> Vec<GroupName> {
        let (open, node) = (&self.state.disruptions[&id], &self.state.nodes[&id]);
        let is_first = open.stage == Stage::Ready && matches!(stage, Stage::Drain | Stage::Act);
        let is_step = matches!(open.work, Work::Step(..));
        if !is_first || !is_step || !self.state.follows(WorkKind::Step, TurnRule::ExcusesEarlierFault) {
            return Vec::new();
        }
        let others = node.services.keys().filter(|group| !open.updates(group));
        others.filter(|group| !self.is_healthy(node, group)).cloned().collect()
    }

    /// Moves the record to `stage`, and notes what that stage does to the services in its scope.
    pub(crate) fn enter_stage(&mut self, id: NodeId, stage: Stage) {
        let is_new = self.state.disruptions.get(&id).is_some_and(|open| open.stage != stage);
        if !is_new || !self.state.all_turns_follow(TurnRule::TracksServices) {
            return;
        }
        self.cancel_rechecks(id);
        let has_run_hooks = stage == Stage::Act
            && self.state.all_turns_follow(TurnRule::RecordsDrains)
            && Waiter::in_turn(self.state, id).is_some_and(|waiter| !waiter.skips_drain());
        let unhealthy = self.unhealthy_before_step(id, stage);
        let (node, Some(open)) = (&self.state.nodes[&id], self.state.disruptions.get_mut(&id)) else { return };
        let left = std::mem::replace(&mut open.stage, stage);
        open.promoted.clear();
        (open.awaited, open.is_stage_done) = (None, false);
        if stage <= Stage::Drain {
            open.timed_out.clear();
        }
        let is_command = !matches!(open.work, Work::Step(..));
        // A command may have added a service, and a restored log may have missed its start.
        let has_acted = stage == Stage::Act || (is_command && stage == Stage::Verify);
        for (group, service) in node.services.iter().filter(|_| has_acted || stage == Stage::Drain) {
            let is_own = open.updates(group);
            if !open.works_on(group) || !(is_own || service.release.is_some()) {
                continue;
            }
            let affected = open.services.entry(group.clone()).or_default();
            affected.is_drained |= left < Stage::Verify;
            affected.was_unhealthy |= unhealthy.contains(group);
            affected.was_down = !is_own && !is_command && (node.is_down(group) || node.is_returning());
            if has_run_hooks && left == Stage::Drain && !is_own && service.instance.is_some() {
                affected.drained_under = open.fence;
            }
            let must_soak = is_own || (!affected.was_down && !is_planted(Planted::PassiveSoakSkipped));
            if has_acted && must_soak && (stage == Stage::Act || affected.soak == Soak::NotNeeded) {
                (affected.soak, affected.due, affected.undrain_fails) = (Soak::NotBegun, None, false);
            }
        }
        if left == Stage::Act && stage > Stage::Act {
            self.end_let_go(id);
        }
        // The cost of a waiting lock depends on what the work has disturbed.
        self.refresh_lock(id);
    }

    /// Ends the work. The record stays for the services that are not back.
    pub(in crate::apply) fn end_work(&mut self, id: NodeId) {
        self.begin_silence_grace(id);
        self.enter_stage(id, Stage::Ended);
        // A node that was to be drained again stays drained.
        let is_drained = self.state.nodes.get(&id).is_some_and(Node::is_drained);
        if self.state.all_turns_follow(TurnRule::TracksServices) && !is_drained {
            self.verify(id)
        } else {
            self.close_disruption(id)
        }
    }

    pub(in crate::apply) fn close_disruption(&mut self, id: NodeId) {
        self.begin_silence_grace(id);
        self.cancel_rechecks(id);
        self.state.disruptions.remove(&id);
        self.state.uncovered.put(id, None);
        self.state.deadlines.clear(&DeadlineKey::Soak(id));
    }

    /// Drops the services in the scope from the record, because an operator revokes the work.
    pub(in crate::apply) fn waive_recovery(&mut self, id: NodeId) {
        self.end_silences_of_node(id);
        if let Some(open) = self.state.disruptions.get_mut(&id) {
            open.services.retain(|group, _| !open.scope.contains(group));
            (open.awaits_reboot, open.first_fence) = (false, Fence(self.revision.0));
        }
    }

    /// Stops waiting for the health of a member that its rollout has given up. It must still be undrained.
    pub(in crate::apply) fn waive_soak(&mut self, id: NodeId, group: &GroupName) {
        if self.state.disruptions.get(&id).is_some_and(|open| !open.works_on(group))
            && let Some(service) = self.disruption_mut(id).services.get_mut(group)
        {
            service.soak = Soak::NotNeeded;
            self.touch_node(id);
        }
    }

    /// Revokes a record whose work has ended.
    pub(in crate::apply) fn revoke_disruption(&mut self, node: NodeId, force: bool) -> Result<Reply, Rejection> {
        let (fence, name) = (self.state.disruptions[&node].fence, self.state.name_of(node));
        self.expect_unchanged_since(Revision(fence.0))?;
        if !force {
            return Err(MaintenanceRejection::NotRecovered(name).into());
        }
        self.emit(Event::RecoveryWaived { node, name });
        self.close_disruption(node);
        self.touch_node(node);
        Ok(Reply::Done)
    }

    /// Notes that a service has become the primary, if its `drain` may have ended before that.
    ///
    /// The first check of a new process does not count for a step's own service. Its agent judges such a restart.
    pub(in crate::apply) fn note_promotion(&mut self, id: NodeId, group: &GroupName, is_first_check: bool) {
        let is_draining = |open: &Disruption| {
            open.stage == Stage::Drain && open.scope.contains(group) && !(is_first_check && open.updates(group))
        };
        if self.state.all_turns_follow(TurnRule::NotesPromotion)
            && self.state.disruptions.get(&id).is_some_and(is_draining)
        {
            self.disruption_mut(id).promoted.insert(group.clone());
        }
    }

    pub(crate) fn disruption_mut(&mut self, id: NodeId) -> &mut Disruption {
        self.state.disruptions.get_mut(&id).expect("the caller looked the record up")
    }
}
