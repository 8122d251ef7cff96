//! Decides whose alerts the leader asks for, and records its answers.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{GroupName, Revision, RolloutId};

use crate::apply::Transition;
use crate::model::alerts::{
    Alert, AlertEvent, AlertEvidence, AlertReport, AlertSurvey, HeartbeatStage, MAX_LISTED_ALERTS, Suspect, Watch,
};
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
            if watch.heartbeat == HeartbeatStage::Advanced {
                watch.heartbeat = HeartbeatStage::Unchanged;
            }
        }
    }

    /// Another connection has other Alertmanagers, so any answer without an alert ends it.
    pub(super) fn forget_alert_sources(&mut self) {
        for name in self.state.alerting.watches.clone().keys() {
            let watch = self.state.alerting.watches.get_mut(name).expect("the name is from this map");
            watch.sightings.values_mut().for_each(|sighting| sighting.sources = 0);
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
                let entry = |alert: &Alert| {
                    (alert.name.clone(), (alert.clone(), self.first_sight(&before, &alert.name, alert)))
                };
                watch.alerts = Some(alerts.iter().take(MAX_LISTED_ALERTS).map(entry).collect());
                watch.sightings.clear();
            }
            AlertReport::Surveyed(survey) => watch = self.surveyed(&before, survey),
            AlertReport::HeartbeatMissing(problem) => {
                watch.problem = Some(problem.clone());
                watch.heartbeat = HeartbeatStage::Missing;
            }
        }
        // A survey also lists the alerts that can't fail a rollout yet. Each is judged as soon as it can.
        let is_new = |suspect: &Suspect<'_>| match report {
            AlertReport::Surveyed(_) => !before.suspects().any(|known| known.key == suspect.key && known.is_current),
            AlertReport::Answered { .. } => suspect.first_seen == self.revision,
            AlertReport::Unanswered(_) | AlertReport::HeartbeatMissing(_) => false,
        };
        let new_keys: Vec<String> = watch.suspects().filter(is_new).map(|suspect| suspect.key.to_owned()).collect();
        self.emit_differences(name, &before, &watch);
        self.state.alerting.watches.insert(name.clone(), watch);
        self.touch(name);
        self.fail_by_new_alerts(name, &new_keys);
    }

    fn surveyed(&self, before: &Watch, survey: &AlertSurvey) -> Watch {
        let mut alerts = BTreeMap::new();
        let mut sightings = BTreeMap::new();
        for (key, (alert, sighting)) in survey.alerts.iter().take(Watch::MAX_ENTRIES) {
            let is_summary = sighting.evidence == AlertEvidence::Summary;
            let first_seen = if is_summary { Revision(0) } else { self.first_sight(before, key, alert) };
            alerts.insert(key.clone(), (alert.clone(), first_seen));
            sightings.insert(key.clone(), *sighting);
        }
        let has_returned = before.heartbeat == HeartbeatStage::Missing;
        Watch {
            asked_at: before.asked_at,
            is_answered: true,
            problem: None,
            has_unlisted: survey.alerts.len() > alerts.len()
                || alerts.get("").is_some_and(|(rest, _)| !rest.is_silenced),
            alerts: Some(alerts),
            other_rollouts: before.other_rollouts.clone(),
            sightings,
            heartbeat: survey.heartbeat,
            heartbeat_returned_at: if has_returned { Some(self.clock()) } else { before.heartbeat_returned_at },
            hidden_by: survey.hidden_by.clone(),
        }
    }

    /// An alert of the first answer may have fired for any time, so no rollout is to blame for it. A later one is as old
    /// as the entry that may have stood for it.
    fn first_sight(&self, before: &Watch, key: &str, alert: &Alert) -> Revision {
        let Some(known) = &before.alerts else { return Revision(0) };
        let mut entries = [key, &alert.name, ""].into_iter().filter_map(|key| known.get(key));
        entries.find(|(known, _)| known.fails || !alert.fails).map_or(self.revision, |(_, first_seen)| *first_seen)
    }

    /// The events go by name, so that one alert on many machines makes only two.
    fn emit_differences(&mut self, name: &GroupName, before: &Watch, now: &Watch) {
        let group = || name.clone();
        match (&before.problem, &now.problem) {
            (Some(_), None) => self.emit_alert(AlertEvent::AlertsKnown { group: group() }),
            (earlier, Some(problem)) if earlier.as_ref() != Some(problem) => {
                self.emit_alert(AlertEvent::AlertsUnknown { group: group(), problem: problem.clone() });
            }
            _ => {}
        }
        let later_names: BTreeSet<&str> = now.names().collect();
        for ended in before.names().filter(|name| !later_names.contains(name)) {
            self.emit_alert(AlertEvent::AlertEnded { group: group(), name: ended.to_owned() });
        }
        let mut announced: BTreeSet<&str> = before.names().collect();
        for (alert, _) in now.firing().filter(|(alert, _)| announced.insert(&alert.name)) {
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
