//! What has broken a member, and whether that counts against a release.
//!
//! INVARIANT I-84: a group that leaves a release quarantines it if a member is still broken by it. A member that has recovered,
//! an absent one, and damage by other work don't count.
//!
//! The first cause of a fault stays its [`Culprit`] until the member recovers. So a vain repair does not clear a release, and
//! a release takes no blame for a machine that other work had broken before. There is one exception: a release whose own step
//! fails takes the blame from an earlier release, because nothing shows that it can run.

use rollcall_ident::{GroupName, Millis, NodeName, ReleaseIdent, StableSort as _, natural_key};

use crate::model::answer::{Cause, NameList};
use crate::model::state::{
    Crash, Culprit, Group, NEIGHBOUR_WAS_UNHEALTHY, Node, Phase, Rollout, RolloutKind, RolloutStatus, State,
    StepFailure, Way,
};
use crate::rules::releases::way_back::WayBack;
use crate::rules::work::aftermath::awaits_planned_stop;

/// The failures of an installation that the release's own hooks cause. A mirror or a full disk causes the others.
const FAILURES_OF_HOOKS: [&str; 4] = ["hook_failed", "hook_timeout", "hook_not_executable", "max_reboots"];

/// The failures that say nothing about the release.
const FAILURES_WITHOUT_VERDICT: [&str; 4] = ["revoked", "superseded", "turned_back", NEIGHBOUR_WAS_UNHEALTHY];

/// A service that has crashed twice within this time has recovered only once it has not crashed for as long.
const CRASH_LOOP_TIME: Millis = Millis::from_secs(10 * 60);

/// The member's culprit as of now.
pub(crate) fn culprit_of(state: &State, group: &Group, node: &Node) -> Option<Culprit> {
    let known = node.services.get(&group.name)?.culprit.as_deref();
    if known.is_none() && !node.is_broken(&group.name, group.policy.on_warning) {
        return None;
    }
    let lasts = |known: &&Culprit| node.session().is_none() || !has_recovered(state, group, node, known);
    let is_late = |known: &&Culprit| matches!(known, Culprit::Boot { until } if *until <= state.clock());
    known.filter(|known| !is_late(known)).filter(lasts).cloned().or_else(|| cause_of_new_fault(state, group, node))
}

/// A member whose step has failed must soak first, unless it is back on its earlier release.
fn has_recovered(state: &State, group: &Group, node: &Node, culprit: &Culprit) -> bool {
    let Culprit::Release { release, neighbours } = culprit else { return !is_broken(state, node, &group.name) };
    let runs_it = node.services[&group.name].release.as_ref().is_some_and(|running| running.is_same_release(release));
    let awaits_soak = state.is_disrupted(node.id, &group.name) && state.disruptions[&node.id].updates(&group.name);
    if runs_it && awaits_soak {
        return false;
    }
    !neighbours.iter().chain([&group.name]).any(|name| is_broken(state, node, name))
}

fn is_broken(state: &State, node: &Node, name: &GroupName) -> bool {
    state.groups.get(name).is_some_and(|group| node.is_broken(name, group.policy.on_warning))
}

/// `None` while the member is well, or it is too early to tell.
fn cause_of_new_fault(state: &State, group: &Group, node: &Node) -> Option<Culprit> {
    let name = &group.name;
    let service = &node.services[name];
    if !is_broken(state, node, name) || node.awaits_first_check(service) {
        return None;
    }
    let is_updating =
        state.step_of(node.id).is_some_and(|(own, id)| own == name && !state.rollouts[&id].kind.is_restart());
    let is_stopped_on_request = service
        .facts
        .planned_stop_pid
        .is_some_and(|stopped| service.instance.as_ref().is_none_or(|instance| instance.pid == stopped));
    if is_updating || is_stopped_on_request || !state.resoaks_of_member(node.id, name).is_empty() {
        return None;
    }
    let is_by_other_work = state.is_disrupted(node.id, name)
        || node.out.is_some()
        || group.broken_by_packages.contains_key(&node.id)
        || state.open_tasks.keys().any(|task| awaits_planned_stop(state, *task, node.id, name));
    if is_by_other_work {
        return Some(Culprit::OtherWork);
    }
    Some(Culprit::Release { release: service.release.clone()?, neighbours: Vec::new() })
}

/// The crash to record, if the member's new fault is one.
pub(crate) fn crash_of(state: &State, group: &GroupName, node: &Node, culprit: &Culprit) -> Option<Crash> {
    let Culprit::Release { release, .. } = culprit else { return None };
    let is_repeated = recent_crash(state, group, node).is_some();
    node.is_down(group).then(|| Crash { release: release.clone(), at: state.clock(), is_repeated })
}

/// The member's last crash, if it is recent and the member still runs that release.
fn recent_crash<'a>(state: &State, group: &GroupName, node: &'a Node) -> Option<&'a Crash> {
    let service = node.services.get(group)?;
    let crash = service.last_crash.as_deref()?;
    let is_recent = state.clock() < crash.at + CRASH_LOOP_TIME;
    (is_recent && service.release.as_ref() == Some(&crash.release)).then_some(crash)
}

/// The release by which a connected member is still broken. A crash loop counts between its crashes too.
fn blamed_release(state: &State, group: &Group, node: &Node) -> Option<ReleaseIdent> {
    node.session()?;
    if let Some(Culprit::Release { release, .. }) = culprit_of(state, group, node) {
        return Some(release);
    }
    recent_crash(state, &group.name, node).filter(|crash| crash.is_repeated).map(|crash| crash.release.clone())
}

/// The step's release as the culprit, if this failure of the step counts against it.
pub(crate) fn culprit_of_failure(
    state: &State,
    rollout: &Rollout,
    node: &Node,
    failure: &StepFailure,
) -> Option<Culprit> {
    let step = rollout.steps.get(&node.id)?;
    let is_own_broken = is_broken(state, node, &rollout.group);
    let reason = failure.reason.as_str();
    let is_evidence = match failure.phase {
        Phase::Starting | Phase::Verifying => !FAILURES_WITHOUT_VERDICT.contains(&reason),
        Phase::Installing | Phase::Rebooting => is_own_broken && FAILURES_OF_HOOKS.contains(&reason),
        _ => false,
    };
    // A way back that does not help leaves the blame where it was.
    let goes_forward = step.way == Way::Forward && rollout.kind != RolloutKind::Rollback;
    let target = rollout.target_of(step);
    let release = match node.services.get(&rollout.group)?.culprit.as_deref() {
        None | Some(Culprit::Boot { .. }) => target,
        // A new configuration that does not help leaves the blame on the earlier one.
        Some(Culprit::Release { release, .. }) if goes_forward && release.is_same_release(target) => release,
        Some(Culprit::Release { .. }) if goes_forward => target,
        Some(Culprit::Release { .. } | Culprit::OtherWork) => return None,
    };
    let neighbours = node.services.keys().filter(|name| !is_own_broken && is_broken(state, node, name));
    (is_evidence && !rollout.kind.is_restart())
        .then(|| Culprit::Release { release: release.clone(), neighbours: neighbours.cloned().collect() })
}

/// The connected members that are still broken by the release.
fn broken_by<'a>(state: &'a State, group: &'a Group, release: &ReleaseIdent) -> Vec<&'a NodeName> {
    let is_victim =
        |node: &&Node| blamed_release(state, group, node).is_some_and(|blamed| blamed.is_same_release(release));
    let mut names: Vec<&NodeName> =
        state.members(group).map(|(node, _)| node).filter(is_victim).map(|node| &node.name).collect();
    names.stable_sort_by_key(|name| natural_key(name.as_str()));
    names
}

fn left_while_broken(group: &Group, names: &[&NodeName]) -> Cause {
    Cause::LeftWhileBroken { group: group.name.clone(), nodes: NameList::of(names.iter().copied(), names.len()) }
}

/// Why the release belongs in quarantine, if the group goes back from it now.
pub(crate) fn evidence_against(state: &State, group: &Group, release: &ReleaseIdent) -> Option<Cause> {
    let names = broken_by(state, group, release);
    (!names.is_empty()).then(|| left_while_broken(group, &names))
}

/// Why the group's target belongs in quarantine, if a rollout to a higher release replaces it now.
///
/// A target that has passed its rollout is the way back from the next one. One sick machine must not close that way, so only
/// most of the members count against such a target, and at least two.
pub(crate) fn evidence_against_replaced(state: &State, group: &Group, target: &ReleaseIdent) -> Option<Cause> {
    let names = broken_by(state, group, target);
    let has_broken_most = group.settled && names.len() >= 2 && names.len() * 2 > group.members.len();
    let counts = !names.is_empty() && (has_broken_most || unfinished_update(state, group).is_some());
    counts.then(|| left_while_broken(group, &names))
}

fn unfinished_update<'a>(state: &'a State, group: &Group) -> Option<WayBack<'a>> {
    let way = WayBack::of(state, &group.name).ok()?;
    (way.update.kind == RolloutKind::Update && way.update.status != RolloutStatus::Succeeded).then_some(way)
}

/// The ident to quarantine for a bad target. It has no configuration, so that a later one can't bring the release back.
///
/// If only the configuration is new, the release is innocent, and the ident keeps it. The lack of a configuration has no
/// ident of its own.
pub(crate) fn ident_to_quarantine(state: &State, group: &Group, target: &ReleaseIdent) -> Option<ReleaseIdent> {
    let earlier = unfinished_update(state, group).and_then(|way| way.earlier_target());
    if earlier.is_some_and(|earlier| earlier.is_same_release(target)) {
        target.config().map(|_| target.clone())
    } else {
        Some(target.bare())
    }
}

/// The ident to quarantine for a bad target, if the group leaves its release altogether.
///
/// A new configuration does not make the release innocent of what it had broken under the earlier one.
pub(crate) fn ident_of_left_release(state: &State, group: &Group, target: &ReleaseIdent) -> Option<ReleaseIdent> {
    let earlier = unfinished_update(state, group).and_then(|way| way.earlier_target());
    let was_broken_before = earlier.filter(|earlier| earlier.is_same_release(target)).is_some_and(|earlier| {
        state.members(group).any(|(node, _)| blamed_release(state, group, node).as_ref() == Some(earlier))
    });
    if was_broken_before { Some(target.bare()) } else { ident_to_quarantine(state, group, target) }
}

/// The quarantined release to which the rollout's rollback would return a member, if the group has left it as broken.
pub(crate) fn bad_way_back<'a>(state: &State, rollout: &'a Rollout) -> Option<&'a ReleaseIdent> {
    let group = state.groups.get(&rollout.group)?;
    let is_bad = |origin: &&ReleaseIdent| {
        group.releases.get(origin).is_some_and(|known| known.was_left_broken)
            && state.quarantined(&group.name, origin).is_some()
    };
    rollout.steps.values().filter(|step| step.is_disturbed).filter_map(|step| step.origin.as_ref()).find(is_bad)
}
