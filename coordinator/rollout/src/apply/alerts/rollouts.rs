//! What alerts do to a rollout or a task that has begun: they fail it, it watches them, or an operator lets it pass one.

use rollcall_ident::{ClusterTime, Feature, GroupName, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::alerts::{Alert, AlertEvent, AlertRejection, Exposure, MAX_PASSED_ALERTS, RolloutAlerts, Suspect};
use crate::model::answer::{Cause, Reason, Rejection};
use crate::model::policy::FailureAction;
use crate::model::state::{DeadlineKey, PauseCause, Rollout, RolloutKind, RolloutOf, State, Way};
use crate::rules::gates::alerts::{
    answer_of, culprits, end_of_watch, extension_of_watch, failing_alert, silence_of_other_work, watch_time,
};

/// When the alerts are judged.
#[derive(Clone, Copy)]
enum AlertCheck<'a> {
    /// An answer has brought the alerts with these keys. The others were judged before.
    NewAlerts(&'a [String]),
    EndOfWatch,
}

impl Transition<'_> {
    /// Records that the node's step has passed commit point B. From now on, a new alert counts against its rollout.
    pub(in crate::apply) fn expose_to_alerts(&mut self, id: RolloutId, node: NodeId) {
        let since = self.revision;
        for group in self.judging_groups(id, node) {
            let wall_time = self.state.has(Feature::AlertSources).then_some(self.now.wall_time);
            let alerts = self.alerts_mut(id);
            if !alerts.exposures.contains_key(&group) {
                alerts.exposed_at.extend(wall_time.map(|time| (group.clone(), time)));
                alerts.exposures.insert(group, Exposure { since, ..Exposure::default() });
            }
        }
    }

    /// Records that the node's step has succeeded, which starts the time of a watch.
    pub(in crate::apply) fn note_success_to_watch(&mut self, id: RolloutId, node: NodeId) {
        let now = self.clock();
        for group in self.judging_groups(id, node) {
            let is_watched = watch_time(self.state, &group).is_some() && !self.spares_for_now(id, node, &group);
            if let Some(exposure) = self.alerts_mut(id).exposures.get_mut(&group).filter(|_| is_watched) {
                (exposure.unwatched_success, exposure.awaits_answer) = (Some(now), false);
            }
        }
    }

    /// Whether a task's turn has left the group's member running, and a later turn takes one down. That one is watched.
    fn spares_for_now(&self, id: RolloutId, node: NodeId, group: &GroupName) -> bool {
        let Some(task) = self.state.tasks.get(&id) else { return false };
        let mut later = task.machines.queue.first_of_each_kind().flat_map(|place| &place.kind.groups);
        !self.state.disruptions[&node].scope.contains(group)
            && later.any(|(name, goes_down)| name == group && *goes_down)
    }

    /// The groups whose alerts can fail the step's rollout. Another group's operators must not roll a release back, so
    /// that is only the rollout's own.
    fn judging_groups(&self, id: RolloutId, node: NodeId) -> Vec<GroupName> {
        let gated = &self.state.alerting.gated_groups;
        let mut groups = match self.state.rollouts.get(&id) {
            _ if gated.is_empty() => Vec::new(),
            Some(rollout) if rollout.kind == RolloutKind::Rollback || self.step(id, node).way == Way::Back => {
                Vec::new()
            }
            // A first installation has stopped nothing.
            Some(_) if self.step(id, node).from.is_none() => Vec::new(),
            Some(rollout) => vec![rollout.group.clone()],
            None if self.state.tasks[&id].target.rollback().is_some() => Vec::new(),
            None => self.state.group_names_of(node),
        };
        groups.retain(|group| gated.contains_key(group));
        groups
    }

    /// Ends the rollout's watches whose time is over, and sets the deadline of the next.
    pub(in crate::apply) fn follow_alert_watches<Of: RolloutOf>(&mut self, id: RolloutId) {
        let Some(rollout) = Of::table(self.state).get(&id).filter(|it| !it.alerts.exposures.is_empty()) else { return };
        let is_watching = rollout.is_active() && rollout.going_back.is_none();
        let (is_complete, exposures) = (rollout.is_complete(), rollout.alerts.exposures.clone());
        let mut ends: Vec<ClusterTime> = Vec::new();
        for (group, before) in exposures.into_iter().filter(|_| is_watching) {
            let mut exposure = before.clone();
            ends.extend(self.advance_watch::<Of>(id, &group, &mut exposure, is_complete));
            if exposure != before {
                self.alerts_mut(id).exposures.insert(group, exposure);
            }
        }
        self.state.deadlines.put(DeadlineKey::AlertWatch(id), ends.into_iter().min());
    }

    /// Returns the end of the watch while its time runs. It ends with an answer that was asked for after that time.
    fn advance_watch<Of: RolloutOf>(
        &mut self,
        id: RolloutId,
        group: &GroupName,
        exposure: &mut Exposure,
        is_complete: bool,
    ) -> Option<ClusterTime> {
        exposure.unwatched_success?;
        let hidden_until = silence_of_other_work(self.state, &Of::table(self.state)[&id], group).map(|(_, end)| end);
        match end_of_watch(self.state, group, exposure) {
            None => exposure.unwatched_success = None,
            Some(_) if exposure.is_first_watched && !is_complete => {}
            Some(end) if end > self.clock() => {
                // If the end has moved, the question came too early.
                exposure.awaits_answer &= !self.state.has(Feature::AlertSources);
                return Some(end);
            }
            Some(_) if hidden_until.is_some() => {
                exposure.awaits_answer = false;
                return hidden_until;
            }
            Some(_) if !exposure.awaits_answer => {
                exposure.awaits_answer = true;
                self.ask_again(group);
            }
            Some(_) if answer_of(self.state, group).is_ok() && !self.state.has_failed(id) => {
                // An alert that began while the rollout was paused for another failure has not been judged yet.
                self.fail_by_alert(id, group, AlertCheck::EndOfWatch);
                let rollout = &Of::table(self.state)[&id];
                // After the last member, no gate is left that could hold the rollout.
                let is_held = is_complete && failing_alert(self.state, rollout, group).is_some();
                if !is_held && extension_of_watch(self.state, rollout, group, exposure).is_none() {
                    *exposure = Exposure { since: exposure.since, is_first_watched: true, ..Exposure::default() };
                    self.emit_alert(AlertEvent::AlertWatchEnded { rollout: id, group: group.clone() });
                }
            }
            Some(_) => {}
        }
        None
    }

    /// Fails the group's rollout, and the tasks on its machines, if this entry has shown a new alert against them.
    pub(super) fn fail_by_new_alerts(&mut self, name: &GroupName, keys: &[String]) {
        let of_group = self.state.groups[name].active_rollout;
        for id in of_group.into_iter().chain(self.state.open_tasks.keys().copied()).collect::<Vec<_>>() {
            self.fail_by_alert(id, name, AlertCheck::NewAlerts(keys));
        }
    }

    /// Fails the rollout if an alert of the group counts against it.
    ///
    /// A rollout that has failed already does not fail again. The alert may be that of its broken member, and a second
    /// cause would keep `retry` from the repair.
    fn fail_by_alert(&mut self, id: RolloutId, name: &GroupName, alert_check: AlertCheck<'_>) {
        let state = &*self.state;
        let culprit = match state.tasks.get(&id) {
            Some(task) => culprit_of(state, task, name, alert_check),
            None => culprit_of(state, &state.rollouts[&id], name, alert_check),
        };
        let Some(alert) = culprit.filter(|_| !state.has_known_failure(id)).cloned() else { return };
        let why = Reason::from(Cause::AlertFires { alert: alert.to_string() });
        // The end of a watch asks again for as long as the alert fires.
        if std::mem::replace(&mut self.alerts_mut(id).failure, why.clone()) == why
            && matches!(alert_check, AlertCheck::EndOfWatch)
        {
            return;
        }
        self.emit_alert(AlertEvent::AlertFailedRollout { rollout: id, group: name.clone(), alert });
        match self.state.rollouts.get(&id) {
            // The gate holds its steps for as long as the alert fires.
            Some(_) if self.policy_of(id).failure_action == FailureAction::Continue => {}
            Some(rollout) if rollout.pause_causes.is_empty() => {
                self.apply_failure_action(id, PauseCause::AlertFiring, why);
            }
            _ => {
                self.add_pause_cause(id, PauseCause::AlertFiring);
                self.suspect_versions_in(id, name, &why);
            }
        }
    }

    /// Lets the rollout pass the alerts of this name, in the groups that the caller may change.
    pub(in crate::apply) fn pass_alert(&mut self, id: RolloutId, name: &str) -> Result<(), Rejection> {
        self.expect_feature(Feature::Alerts)?;
        if self.reason.is_none_or(|reason| reason.trim().is_empty()) {
            return Err(AlertRejection::ReasonMissing.into());
        }
        let limit = self.limit.clone();
        let passed = &mut self.alerts_mut(id).passed;
        let groups = passed.get(name).map_or_else(|| limit.clone(), |earlier| earlier.or(&limit));
        if passed.insert(name.to_owned(), groups.clone()) == Some(groups) {
            return Err(Rejection::AlreadySo(Cause::AlertIsPassed { rollout: id, alert: name.to_owned() }.into()));
        }
        if passed.len() > MAX_PASSED_ALERTS {
            return Err(AlertRejection::TooManyPassed(id).into());
        }
        let group = self.state.rollouts.get(&id).map(|rollout| rollout.group.clone());
        self.emit_alert(AlertEvent::AlertPassed { rollout: id, group, name: name.to_owned() });
        let is_resolved = match self.state.tasks.get(&id) {
            Some(task) => self.unresolved_alert(task).is_none(),
            None => self.unresolved_alert(&self.state.rollouts[&id]).is_none(),
        };
        self.remove_pause_causes(id, |cause| is_resolved && cause == PauseCause::AlertFiring);
        Ok(())
    }

    /// Returns advice while an alert that counts against the rollout fires.
    pub(in crate::apply) fn unresolved_alert<Of: RolloutOf>(&self, rollout: &Rollout<Of>) -> Option<Reason> {
        let (_, Suspect { alert, .. }) = culprits(self.state, rollout).next()?;
        Some(Cause::AwaitOrPassAlert { rollout: rollout.id, alert: alert.name.clone() }.into())
    }

    fn alerts_mut(&mut self, id: RolloutId) -> &mut RolloutAlerts {
        if self.state.tasks.contains_key(&id) {
            &mut self.task_mut(id).alerts
        } else {
            &mut self.rollout_mut(id).alerts
        }
    }
}

fn culprit_of<'a, Of: RolloutOf>(
    state: &'a State,
    rollout: &'a Rollout<Of>,
    name: &GroupName,
    alert_check: AlertCheck<'_>,
) -> Option<&'a Alert> {
    let mut culprits = culprits(state, rollout).filter(|_| rollout.is_active() && rollout.going_back.is_none());
    let is_judged = |suspect: &Suspect<'_>| match alert_check {
        AlertCheck::NewAlerts(keys) => keys.iter().any(|key| key == suspect.key),
        AlertCheck::EndOfWatch => true,
    };
    culprits.find(|(group, suspect)| *group == name && is_judged(suspect)).map(|(_, suspect)| suspect.alert)
}
