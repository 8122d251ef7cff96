//! The alerts that lie in a rollout's way, and the settings that keep alerts from failing it.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{GroupName, RolloutId};

use crate::model::alerts::Alert;
use crate::model::state::{Group, Rollout, RolloutKind, RolloutOf, State};
use crate::rules::gates::alerts::answer_of;

/// The alerts of the groups whose lists apply to one rollout or task.
#[derive(Debug, Default)]
pub struct AlertsAhead<'a> {
    /// The names of all of them, also of the silenced and passed ones.
    pub names: BTreeSet<&'a str>,
    /// Some group's alerts are unknown, or are too many to list.
    pub is_incomplete: bool,
    /// For each name, the first alert that holds the rollout or has paused it.
    pub holding: BTreeMap<&'a str, (&'a GroupName, &'a Alert)>,
}

/// Work that has ended, goes back or takes no turns has none.
#[must_use]
pub fn alerts_ahead(state: &State, id: RolloutId) -> AlertsAhead<'_> {
    if let Some(task) = state.tasks.get(&id).filter(|task| task.kind.takes_turns()) {
        return of_groups(state, task, |group| task.machines.groups.contains(group));
    }
    let Some(rollout) = state.rollouts.get(&id).filter(|rollout| rollout.kind != RolloutKind::Rollback) else {
        return AlertsAhead::default();
    };
    let is_neighbour =
        |group: &GroupName| state.alerting.watches.get(group).is_some_and(|watch| watch.other_rollouts.contains(&id));
    of_groups(state, rollout, |group| *group == rollout.group || is_neighbour(group))
}

fn of_groups<'a, Of: RolloutOf>(
    state: &'a State,
    rollout: &Rollout<Of>,
    applies: impl Fn(&GroupName) -> bool,
) -> AlertsAhead<'a> {
    let mut ahead = AlertsAhead::default();
    if !rollout.is_active() || rollout.going_back.is_some() {
        return ahead;
    }
    for group in state.alerting.gated_groups.keys().filter(|group| applies(group)) {
        ahead.is_incomplete |= !answer_of(state, group).is_ok_and(|watch| !watch.has_unlisted);
        let Some(watch) = state.alerting.watches.get(group) else { continue };
        let named = watch.alerts.iter().flatten().filter(|(key, _)| !key.is_empty());
        ahead.names.extend(named.map(|(_, (alert, _))| alert.name.as_str()));
        for (alert, _) in watch.firing().filter(|(alert, _)| !rollout.alerts.passes(alert, group)) {
            // After the last step, only an alert that can fail the rollout holds it.
            if !rollout.is_complete() || (alert.fails && rollout.alerts.exposures.contains_key(group)) {
                ahead.holding.entry(&alert.name).or_insert((group, alert));
            }
        }
    }
    ahead
}

/// Says so if the group's rollouts can end while their own silences still hide the alerts that would fail them.
#[must_use]
pub fn hidden_alerts_warning(state: &State, group: &Group) -> Option<String> {
    let policy = &group.policy;
    if policy.fail_on_alerts.is_empty() || policy.alert_watch_time.0 > 0 {
        return None;
    }
    let silences = if !policy.silence_alerts.is_empty() {
        "silence_alerts"
    } else if !state.alerting.settings.machine_silences.is_empty() {
        "the machines' silences"
    } else {
        return None;
    };
    Some(format!(
        "without alert_watch_time, fail_on_alerts and {silences} cancel each other: a silence can hide an alert until \
         the rollout has succeeded"
    ))
}
