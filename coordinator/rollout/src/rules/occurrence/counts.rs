//! Judges a machine by the counts that its agent has last reported. That is for an agent before 0.7, which has no scan for
//! the end of an occurrence, and for every agent below feature level 10.

use rollcall_ident::Feature;

use crate::legacy;
use crate::model::schedule::{GroupOutcome, GroupPart, MachineOutcome, Occurrence, Schedule};
use crate::model::state::{Node, Phase, State, Step};
use crate::rules::occurrence::groups::mark_of_member;

/// What a result says about the security updates that remain on a machine.
#[derive(PartialEq, Eq)]
pub(super) enum SecurityUpdates {
    NotReported,
    Pending,
    Unknown,
}

/// `step` is the machine's in the patch. The report may be older than a step that has left out nothing, or only what an
/// upgrade has installed.
pub(super) fn security_updates_on(
    state: &State,
    schedule: &Schedule,
    occurrence: &Occurrence,
    node: &Node,
    step: Option<&Step>,
) -> SecurityUpdates {
    let is_upgraded = |group: &str| {
        node.services.keys().filter_map(|name| occurrence.groups.get(name)).any(|part| {
            let is_changed = mark_of_member(state, part, node).0.outcome == MachineOutcome::Changed;
            part.group.as_str() == group && is_changed && gets_newest_versions(state, part)
        })
    };
    let done = step.filter(|step| step.phase == Phase::Succeeded).and_then(|step| step.machine().plan.as_ref());
    let has_got_all = done.is_some_and(|plan| {
        plan.more_left_out_count == 0 && plan.left_out.iter().all(|update| is_upgraded(&update.detail))
    });
    let pending = match &node.pending {
        Some(pending) if !has_got_all => pending,
        None if done.is_some() && !has_got_all => return SecurityUpdates::Unknown,
        _ => return SecurityUpdates::NotReported,
    };
    let predates_upgrades = !pending.groups_with_updates.is_empty()
        && pending.groups_with_updates.iter().all(|group| is_upgraded(group.as_str()));
    let may_leave_out = || !schedule.spec.patch.rules.excluded.is_empty() || state.suspects_for(node).next().is_some();
    let has_patch = occurrence.patch.is_some_and(|id| state.tasks.contains_key(&id));
    if !pending.problem.is_empty() {
        SecurityUpdates::Unknown
    } else if !pending.has_security_update() {
        SecurityUpdates::NotReported
    } else if has_patch || pending.blocked_count > 0 || !predates_upgrades {
        SecurityUpdates::Pending
    } else if may_leave_out() {
        SecurityUpdates::Unknown
    } else {
        SecurityUpdates::NotReported
    }
}

fn gets_newest_versions(state: &State, part: &GroupPart) -> bool {
    let has_no_obstacle = if state.has(Feature::Remainders) {
        part.verdict.outcome == GroupOutcome::UpToDate
    } else {
        legacy::names_no_obstacle(&part.verdict)
    };
    has_no_obstacle && state.groups.get(&part.group).is_some_and(|group| group.policy.upgrade_from.is_empty())
}
