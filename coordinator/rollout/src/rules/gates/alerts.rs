//! The alert gate, which [`Waiter::admit`] asks, and the alerts that fail a rollout.

use rollcall_ident::{ClusterTime, Feature, GroupName, Millis, RolloutId};

use crate::model::alerts::{Alert, AlertWait, Exposure, HeartbeatStage, RolloutAlerts, Silence, Suspect, Watch};
use crate::model::answer::{InnerWait, WaitingOn};
use crate::model::state::{DeadlineKey, Group, PauseCause, Rollout, RolloutKind, RolloutOf, Service, State, Way};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::gates::waiter::Waiter;
use crate::rules::work::turn_rules::TurnRule;

/// Whether the alerts of the groups that the turn concerns let it begin.
///
/// INVARIANT I-59: only rollbacks, repairs and first installations begin without an answer.
pub(crate) fn allow_grant(waiter: &Waiter<'_>) -> Result<(), WaitingOn> {
    for group in gating_groups(waiter) {
        is_known_and_quiet(waiter, group)?;
        match waiter {
            Waiter::Step(step) if step.group.name == group.name => first_is_watched(step.state, step.rollout, group),
            Waiter::Task(step) => first_is_watched(step.state, step.task, group),
            Waiter::Step(_) | Waiter::Lock(..) => Ok(()),
        }
        .map_err(WaitingOn::Alerts)?;
    }
    Ok(())
}

/// Whether a step may begin its drain. `ready-to-update` can take long, so an alert may have come since the grant.
pub(crate) fn allow_drain(waiter: &Waiter<'_>) -> Result<(), WaitingOn> {
    if !waiter.state().follows(waiter.kind(), TurnRule::RechecksAlerts) {
        return Ok(());
    }
    for group in gating_groups(waiter) {
        let Some(watch) = waiter.state().alerting.watches.get(&group.name) else { continue };
        has_no_problem(watch)
            .and_then(|()| is_quiet(watch, &group.name, waiter.alerts()))
            .map_err(|wait| for_group(waiter, group, wait))?;
    }
    Ok(())
}

/// Whether a step that turns out to reboot may take the machine's other services down. If their alerts were not asked for,
/// the step returns to the queue, and its next attempt asks.
pub(crate) fn allow_widening(waiter: &Waiter<'_>) -> Result<(), WaitingOn> {
    let is_other = |group: &&Group| !waiter.is_step_of(&group.name);
    gating_groups(waiter).filter(is_other).try_for_each(|group| is_known_and_quiet(waiter, group))
}

fn is_known_and_quiet(waiter: &Waiter<'_>, group: &Group) -> Result<(), WaitingOn> {
    answer_of(waiter.state(), &group.name)
        .and_then(|watch| is_quiet(watch, &group.name, waiter.alerts()))
        .map_err(|wait| for_group(waiter, group, wait))
}

/// The groups whose lists apply. A lock and a task can harm every service of their machine. A repair or a first
/// installation passes only the lists of that service's group, because the machine's other services are healthy.
fn gating_groups<'a>(waiter: &'a Waiter<'a>) -> impl Iterator<Item = &'a Group> {
    let (state, node) = (waiter.state(), waiter.node());
    let gated = &state.alerting.gated_groups;
    let is_rollback = match waiter {
        Waiter::Step(it) => it.step.way == Way::Back || it.rollout.kind == RolloutKind::Rollback,
        Waiter::Task(it) => it.task.target.rollback().is_some(),
        Waiter::Lock(..) => false,
    };
    let is_concerned = move |(group, service): &(&Group, &Service)| {
        gated.contains_key(&group.name)
            && (!matches!(waiter, Waiter::Step(_)) || waiter.takes_down(&group.name))
            && service.release.is_some()
            && !state.needs_repair(group, node)
    };
    let groups = (!gated.is_empty() && !is_rollback).then(|| state.groups_of(node)).into_iter().flatten();
    groups.filter(is_concerned).map(|(group, _)| group)
}

fn for_group(waiter: &Waiter<'_>, group: &Group, wait: AlertWait) -> WaitingOn {
    let on = WaitingOn::Alerts(wait);
    if waiter.is_step_of(&group.name) {
        return on;
    }
    WaitingOn::MachineNeeded {
        node: waiter.node().name.clone(),
        group: group.name.clone(),
        on: InnerWait(Box::new(on)),
    }
}

/// The group's alerts, if they are known now.
pub(crate) fn answer_of<'a>(state: &'a State, group: &GroupName) -> Result<&'a Watch, AlertWait> {
    if state.alerting.connection.is_none() {
        return Err(AlertWait::AlertmanagerMissing);
    }
    let watch = state.alerting.watches.get(group).ok_or(AlertWait::AlertsAsked)?;
    has_no_problem(watch)?;
    if watch.is_answered { Ok(watch) } else { Err(AlertWait::AlertsAsked) }
}

fn has_no_problem(watch: &Watch) -> Result<(), AlertWait> {
    let problem = watch.problem.clone().filter(|_| !is_planted(Planted::NoAnswerIsNoAlert));
    problem.map_or(Ok(()), |problem| Err(AlertWait::AlertsUnknown(problem)))
}

pub(crate) fn is_quiet(watch: &Watch, group: &GroupName, alerts: Option<&RolloutAlerts>) -> Result<(), AlertWait> {
    let mut firing = watch.firing().map(|(alert, _)| alert);
    match firing.find(|alert| !alerts.is_some_and(|alerts| alerts.passes(alert, group))) {
        Some(alert) => Err(wait_for(alert)),
        None if watch.has_unlisted => Err(AlertWait::AlertFiring(None)),
        None => Ok(()),
    }
}

/// With an `alert_watch_time`, the group's first member goes alone, and the next waits for the end of its watch.
fn first_is_watched<Of: RolloutOf>(state: &State, rollout: &Rollout<Of>, group: &Group) -> Result<(), AlertWait> {
    let exposure = rollout.alerts.exposures.get(&group.name);
    if watch_time(state, &group.name).is_none() || exposure.is_some_and(|it| it.is_first_watched) {
        return Ok(());
    }
    let is_under_way = exposure.is_some_and(|it| it.unwatched_success.is_some())
        || rollout.in_flight.values().any(|node| group.members.contains_key(node));
    if !is_under_way {
        return Ok(());
    }
    let extension = exposure.and_then(|exposure| extension_of_watch(state, rollout, &group.name, exposure));
    Err(extension.unwrap_or(AlertWait::AlertWatch { is_last: false }))
}

/// How long after a step's success the group's alerts are watched. A silence hides them during its grace.
pub(crate) fn watch_time(state: &State, name: &GroupName) -> Option<Millis> {
    let policy = &state.groups.get(name).filter(|_| state.alerting.gated_groups.contains_key(name))?.policy;
    let settings = &state.alerting.settings;
    let is_silenced = !policy.silence_alerts.is_empty() || !settings.machine_silences.is_empty();
    let grace = if is_silenced { settings.grace.0 } else { 0 };
    (policy.alert_watch_time.0 > 0).then(|| Millis(policy.alert_watch_time.0.saturating_add(grace)))
}

/// When the time of the exposure's watch is over. It starts again when a missing heartbeat returns, because a restarted
/// Prometheus waits for each rule's `for` again.
pub(crate) fn end_of_watch(state: &State, group: &GroupName, exposure: &Exposure) -> Option<ClusterTime> {
    let after = |start: ClusterTime, time: Millis| ClusterTime(start.0.saturating_add(time.0));
    let end = after(exposure.unwatched_success?, watch_time(state, group)?);
    let returned_at = state.alerting.watches.get(group).and_then(|watch| watch.heartbeat_returned_at);
    Some(returned_at.map_or(end, |start| end.max(after(start, state.groups[group].policy.alert_watch_time))))
}

/// The last silence to end, of those for which other work takes down a member that this rollout has changed.
pub(crate) fn silence_of_other_work<'a, Of: RolloutOf>(
    state: &'a State,
    rollout: &Rollout<Of>,
    group: &GroupName,
) -> Option<(&'a Silence, ClusterTime)> {
    let hiding = state.alerting.silences.iter().filter(|((node, _), silence)| {
        silence.rollout != Some(rollout.id)
            && silence.scope.contains(group)
            && rollout.steps.get(node).is_some_and(|step| step.is_disturbed)
    });
    let ends = hiding
        .filter_map(|((node, fence), silence)| Some((silence, state.deadline(&DeadlineKey::Silence(*node, *fence))?)));
    ends.max_by_key(|(_, end)| *end)
}

/// Why a watch goes on although its time is over: the answers may lack an alert. INVARIANT I-67
pub(crate) fn extension_of_watch<Of: RolloutOf>(
    state: &State,
    rollout: &Rollout<Of>,
    group: &GroupName,
    exposure: &Exposure,
) -> Option<AlertWait> {
    if !state.has(Feature::AlertSources) || end_of_watch(state, group, exposure)? > state.now().cluster_time {
        return None;
    }
    let watch = state.alerting.watches.get(group)?;
    let of_member = silence_of_other_work(state, rollout, group).map(|(silence, _)| &silence.comment);
    let reported = watch.hidden_by.as_ref().filter(|_| !is_planted(Planted::OtherGroupsSilencesIgnored));
    if let Some(comment) = of_member.or(reported) {
        return Some(AlertWait::AlertWatchSilenced(comment.clone()));
    }
    let heartbeat = &state.alerting.heartbeat;
    let is_awaited = !heartbeat.is_empty() && watch.heartbeat != HeartbeatStage::Advanced;
    (is_awaited && !is_planted(Planted::HeartbeatIgnored)).then(|| AlertWait::AlertWatchHeartbeat(heartbeat.clone()))
}

/// What a rollout whose steps are all done still waits for.
pub(crate) fn last_watch<Of: RolloutOf>(state: &State, rollout: &Rollout<Of>) -> Option<AlertWait> {
    if rollout.going_back.is_some() {
        return None;
    }
    let watched = rollout.alerts.exposures.iter().find(|(_, exposure)| exposure.unwatched_success.is_some());
    let Some((group, exposure)) = watched else {
        // This alert fails the rollout as soon as it is repeated.
        let (group, suspect) = suspects(state, rollout).find(|(_, suspect)| !suspect.is_current)?;
        return Some(answer_of(state, group).err().unwrap_or_else(|| wait_for(suspect.alert)));
    };
    let obstacle = answer_of(state, group).err().or_else(|| failing_alert(state, rollout, group));
    let obstacle =
        obstacle.filter(|_| exposure.awaits_answer).or_else(|| extension_of_watch(state, rollout, group, exposure));
    Some(obstacle.unwrap_or(AlertWait::AlertWatch { is_last: true }))
}

/// The wait for an alert of the group's `fail_on_alerts` that fires, however old it is, and that the rollout may not pass.
pub(crate) fn failing_alert<Of: RolloutOf>(
    state: &State,
    rollout: &Rollout<Of>,
    group: &GroupName,
) -> Option<AlertWait> {
    let watch = state.alerting.watches.get(group)?;
    match watch.suspects().find(|suspect| !rollout.alerts.passes(suspect.alert, group)) {
        Some(suspect) => Some(wait_for(suspect.alert)),
        None => watch.has_unlisted_suspect().then_some(AlertWait::AlertFiring(None)),
    }
}

fn wait_for(alert: &Alert) -> AlertWait {
    AlertWait::AlertFiring(Some(Box::new(alert.clone())))
}

/// The firing alerts that count against the rollout, with their groups. INVARIANT I-67
pub(crate) fn culprits<'a, Of: RolloutOf>(
    state: &'a State,
    rollout: &'a Rollout<Of>,
) -> impl Iterator<Item = (&'a GroupName, Suspect<'a>)> {
    suspects(state, rollout).filter(|(_, suspect)| suspect.is_current)
}

/// The alerts that are newer than the rollout's first stop. The log's order decides that. An alert's own start is by
/// another clock, so it can only excuse the alert.
fn suspects<'a, Of: RolloutOf>(
    state: &'a State,
    rollout: &'a Rollout<Of>,
) -> impl Iterator<Item = (&'a GroupName, Suspect<'a>)> {
    rollout.alerts.exposures.iter().flat_map(move |(group, exposure)| {
        let exposed_at = rollout.alerts.exposed_at.get(group).copied();
        let is_new = move |suspect: &Suspect<'_>| {
            let is_excused = suspect.started_at.zip(exposed_at).is_some_and(|(start, stop)| start < stop);
            suspect.first_seen > exposure.since && !is_excused && !rollout.alerts.passes(suspect.alert, group)
        };
        let all = state.alerting.watches.get(group).into_iter().flat_map(Watch::suspects);
        all.filter(is_new).map(move |suspect| (group, suspect))
    })
}

impl State {
    /// Whether the rollout or task is paused, and not only by an operator.
    pub(crate) fn has_failed(&self, id: RolloutId) -> bool {
        self.pause_causes_of(id).any(|cause| cause != PauseCause::Operator)
    }

    /// Whether it is paused for a member or for an alert. A further alert may be that member's.
    pub(crate) fn has_known_failure(&self, id: RolloutId) -> bool {
        use PauseCause::{NoWayBack, Operator, ProgressDeadline};
        self.pause_causes_of(id).any(|cause| !matches!(cause, Operator | ProgressDeadline | NoWayBack))
    }

    fn pause_causes_of(&self, id: RolloutId) -> impl Iterator<Item = PauseCause> {
        let of_rollout = self.rollouts.get(&id).map(|rollout| &rollout.pause_causes);
        of_rollout.or_else(|| self.tasks.get(&id).map(|task| &task.pause_causes)).into_iter().flatten().copied()
    }
}
