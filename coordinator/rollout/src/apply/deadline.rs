//! Deadlines (cluster time) and alarms (wall time). Everything due fires before an entry's command runs, so no command
//! sees an expired state.

use rollcall_ident::{NodeId, RolloutId};

use super::Transition;
use crate::model::answer::{Cause, Reason};
use crate::model::history::Event;
use crate::model::policy::TimeoutAction;
use crate::model::state::{AlarmKey, DeadlineKey, PauseCause, Phase, Presence, SkipCause, Turn};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::notices;

impl Transition<'_> {
    pub(super) fn fire_deadlines(&mut self) {
        while let Some(key) = self.state.deadlines.pop_due(self.clock()) {
            if !self.legacy_fire(key) {
                self.fire(key);
            }
        }
        while let Some(key) = self.state.alarms.pop_due(self.now.wall_time) {
            self.fire_alarm(key);
        }
    }

    /// Handles an alarm that is due by the wall clock.
    fn fire_alarm(&mut self, key: AlarmKey) {
        match key {
            AlarmKey::Openness(group) => self.update_openness(&group),
            AlarmKey::ResumeRollout(rollout) => {
                self.remove_pause_causes(rollout, |cause| cause == PauseCause::Operator)
            }
            AlarmKey::PauseRollout(rollout) => self.add_pause_cause(rollout, PauseCause::Operator),
            // The entry itself wakes the planner.
            AlarmKey::WaitingLocks | AlarmKey::TaskOpenness(_) => {}
            AlarmKey::ReleaseNode(node) => self.end_hold(node),
            AlarmKey::BringNodeIn(node) => self.end_out(node),
        }
    }

    fn fire(&mut self, key: DeadlineKey) {
        match key {
            DeadlineKey::ReadyTimeout(_, node) | DeadlineKey::DrainTimeout(_, node)
                if self.awaits_passive_hook(node) =>
            {
                self.time_out_passive_hook(node)
            }
            DeadlineKey::LockTimeout(node)
                if self.state.held_lock(node).is_some() && self.awaits_passive_hook(node) =>
            {
                self.time_out_passive_hook(node)
            }
            DeadlineKey::LockTimeout(node) => self.time_out_lock(node),
            DeadlineKey::TaskTimeout(node) => self.time_out_task_turn(node),
            DeadlineKey::Silence(node, fence) => self.time_out_silence((node, fence)),
            // Every entry reconciles the tasks.
            DeadlineKey::AlertWatch(rollout) => {
                self.touched.extend(self.state.rollouts.get(&rollout).map(|rollout| rollout.group.clone()));
            }
            DeadlineKey::LongLock(node) => self.announce_long_lock(node),
            DeadlineKey::StaleAfter(node) => self.forget_health(node),
            DeadlineKey::LostAfter(node) => self.note_departed(node),
            DeadlineKey::Soak(node) | DeadlineKey::MinHealthyTime(_, node) | DeadlineKey::HealthyDeadline(_, node) => {
                self.verify(node)
            }
            DeadlineKey::ReadyTimeout(rollout, node) => {
                let action = self.policy_of(rollout).ready_timeout_action;
                if action != TimeoutAction::Force || !self.force(rollout, node, key, Phase::Draining) {
                    self.fail_step_for(rollout, node, key.name(), Cause::NotReadyInTime.into());
                }
            }
            DeadlineKey::DrainTimeout(rollout, node) => {
                let action = self.policy_of(rollout).drain_timeout_action;
                if action != TimeoutAction::Force || !self.force(rollout, node, key, Phase::Stopping) {
                    let detail = Cause::NotDrainedInTime.into();
                    self.turn(rollout, node, Turn::Fail { reason: key.name().to_owned(), detail });
                }
            }
            DeadlineKey::RebootTimeout(rollout, _) => self.add_pause_cause(rollout, PauseCause::NodeAway),
            DeadlineKey::ProgressDeadline(rollout) => self.add_pause_cause(rollout, PauseCause::ProgressDeadline),
            DeadlineKey::Delay(rollout) => {
                let now = self.now;
                let Some(rollout) = self.state.rollouts.get_mut(&rollout) else { return };
                rollout.progress_at = now;
                let group = rollout.group.clone();
                self.touch(&group);
            }
        }
    }

    /// Stops waiting for a hook that has timed out. Returns false if the step already waits for something else, such as
    /// `preflight`, which nothing skips.
    fn force(&mut self, id: RolloutId, node: NodeId, key: DeadlineKey, next: Phase) -> bool {
        let step = self.step(id, node);
        if step.turn.is_some() {
            return true;
        }
        if step.phase == Phase::Granted {
            self.enter(id, node, Phase::Preparing);
        }
        self.go_past_hook(id, node, next, Cause::TimedOut { key: key.name().to_owned() })
    }

    pub(crate) fn health_detail(&self, rollout: RolloutId, node: NodeId) -> Reason {
        let rollout = self.state.rollouts.get(&rollout);
        rollout.map_or_else(|| Cause::NotAMember.into(), |it| notices::health_detail(self.state, &it.group, node))
    }

    /// Marks a node as departed. It keeps its place in the queue and its token, and still counts against the budget.
    fn note_departed(&mut self, id: NodeId) {
        let Some(node) = self.state.nodes.get_mut(&id) else { return };
        let Presence::Away { since } = node.presence else { return };
        node.presence = Presence::Departed { since };
        self.emit(Event::NodeDeparted { node: id, name: self.state.name_of(id) });
        let holder = self.state.step_of(id).map(|(_, rollout)| rollout);
        if let Some(rollout) = holder.filter(|_| is_planted(Planted::DepartedLosesToken)) {
            self.waive_recovery(id);
            self.skip_step(rollout, id, SkipCause::Offline);
            return;
        }
        if let Some(rollout) = holder.filter(|rollout| !self.step(*rollout, id).phase.is_past_b()) {
            self.add_pause_cause(rollout, PauseCause::NodeAway);
        }
        self.touch_services(id);
    }
}
