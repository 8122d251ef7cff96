//! Decides whose alerts the leader asks for, and records its answers.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{GroupName, Revision, RolloutId};

use crate::apply::Transition;
use crate::model::alerts::{Alert, AlertEvent, AlertReport, MAX_LISTED_ALERTS, Watch};
use crate::model::policy::Policy;
use crate::model::state::{Rollout, RolloutKind, Seniority, State};

impl Transition<'_> {
    /// Follows a change of the group's policy. Answers for other lists say nothing about the new ones.
    pub(in crate::apply) fn note_alert_lists(&mut self, name: &GroupName, before: &Policy) {
        let policy = self.state.groups.get(name).map(|group| &*group.policy);
        let [before, now] = [Some(before), policy].map(|it| it.map(|it| (&it.hold_on_alerts, &it.fail_on_alerts)));
        let is_gated = now.is_some_and(|(holding, failing)| !holding.is_empty() || !failing.is_empty());
        if before != now {
            self.state.alerting.watches.remove(name);
            self.state.alerting.gated_groups.put(name.clone(), is_gated.then_some(()));
        }
    }

    /// Opens a watch for each group with lists for which work waits or runs, and closes the others.
    pub(in crate::apply) fn follow_watches(&mut self) {
        for name in self.state.alerting.gated_groups.clone().keys() {
            let state = &*self.state;
            let known = state.alerting.watches.get(name);
            let blocked = state.blocked_reboots.iter().filter(|(_, group)| *group == name).map(|(id, _)| id);
            let others = known.into_iter().flat_map(|watch| &watch.other_rollouts).chain(blocked);
            let is_gated = |id: &&RolloutId| state.rollouts.get(id).is_some_and(goes_forward);
            let other_rollouts: BTreeSet<RolloutId> = others.filter(is_gated).copied().collect();
            if other_rollouts.is_empty() && !has_own_work(state, name) {
                self.state.alerting.watches.remove(name);
            } else if known.is_none_or(|watch| watch.other_rollouts != other_rollouts) {
                let watch = known.cloned().unwrap_or_else(|| Watch { asked_at: self.revision, ..Watch::default() });
                self.state.alerting.watches.insert(name.clone(), Watch { other_rollouts, ..watch });
            }
        }
    }

    pub(super) fn ask_again_for_all(&mut self) {
        for name in self.state.alerting.gated_groups.clone().keys() {
            self.ask_again(name);
            self.touch(name);
        }
    }

    pub(super) fn ask_again(&mut self, name: &GroupName) {
        if let Some(watch) = self.state.alerting.watches.get_mut(name) {
            (watch.asked_at, watch.is_answered) = (self.revision, false);
        }
    }

    pub(super) fn note_alerts(&mut self, name: &GroupName, based_on: Revision, report: &AlertReport) {
        let watch = self.state.alerting.watches.get(name).filter(|watch| based_on >= watch.asked_at);
        let Some(before) = watch.cloned() else { return };
        let mut watch = Watch { is_answered: true, ..before.clone() };
        match report {
            AlertReport::Unanswered(problem) => watch.problem = Some(problem.clone()),
            AlertReport::Answered { alerts, has_unlisted } => {
                (watch.problem, watch.has_unlisted) = (None, *has_unlisted || alerts.len() > MAX_LISTED_ALERTS);
                watch.alerts = Some(self.with_first_sights(&before, alerts));
            }
        }
        self.emit_differences(name, &before, &watch);
        self.state.alerting.watches.insert(name.clone(), watch);
        self.touch(name);
        self.fail_by_new_alerts(name);
    }

    /// An alert of the first answer may have fired for any time, so no rollout is to blame for it.
    fn with_first_sights(&self, before: &Watch, alerts: &[Alert]) -> BTreeMap<String, (Alert, Revision)> {
        let first_seen = |alert: &Alert| match &before.alerts {
            None => Revision(0),
            Some(known) => {
                let same = known.get(&alert.name).filter(|(known, _)| known.fails || !alert.fails);
                same.map_or(self.revision, |(_, first_seen)| *first_seen)
            }
        };
        let listed = alerts.iter().take(MAX_LISTED_ALERTS);
        listed.map(|alert| (alert.name.clone(), (alert.clone(), first_seen(alert)))).collect()
    }

    fn emit_differences(&mut self, name: &GroupName, before: &Watch, now: &Watch) {
        let group = || name.clone();
        match (&before.problem, &now.problem) {
            (Some(_), None) => self.emit_alert(AlertEvent::AlertsKnown { group: group() }),
            (earlier, Some(problem)) if earlier.as_ref() != Some(problem) => {
                self.emit_alert(AlertEvent::AlertsUnknown { group: group(), problem: problem.clone() });
            }
            _ => {}
        }
        let lacks = |watch: &Watch, alert: &Alert| watch.firing().all(|(other, _)| other.name != alert.name);
        for (alert, _) in before.firing().filter(|(alert, _)| lacks(now, alert)) {
            self.emit_alert(AlertEvent::AlertEnded { group: group(), name: alert.name.clone() });
        }
        for (alert, _) in now.firing().filter(|(alert, _)| lacks(before, alert)) {
            self.emit_alert(AlertEvent::AlertFired { group: group(), alert: alert.clone() });
        }
    }
}

/// Whether the group's rollout, a task on its machines or a lock of a member needs its alerts.
fn has_own_work(state: &State, name: &GroupName) -> bool {
    let next_lock = || state.locks_in_order.range((name.clone(), Seniority::default())..).next();
    state.active_rollout(name).is_some_and(goes_forward)
        || state
            .open_tasks()
            .any(|task| task.is_active() && task.kind.takes_turns() && task.machines.groups.contains(name))
        || next_lock().is_some_and(|((group, _), ())| group == name)
}

fn goes_forward(rollout: &Rollout) -> bool {
    rollout.is_active()
        && !rollout.awaits_own_approval()
        && rollout.going_back.is_none()
        && rollout.kind != RolloutKind::Rollback
}
