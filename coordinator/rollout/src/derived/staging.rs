//! What to tell a person about a schedule that follows another. Everything here scans the nodes.

use rollcall_ident::{GroupName, NodeName, WallTime};

use crate::derived::advice::{Advice, AdviceList};
use crate::model::answer::NameList;
use crate::model::schedule::{Schedule, StagingTrouble, StagingWait, WaitCause};
use crate::model::state::{Group, State};
use crate::model::task::{RebootRule, quoted};

/// What following means for its machines and groups.
pub(crate) fn staging_effects(state: &State, schedule: &Schedule) -> Vec<String> {
    let Some((follow, staging)) = schedule.spec.follows.as_ref().zip(schedule.spec.stagings(state).next()) else {
        return Vec::new();
    };
    let (name, min_age) = (&follow.staging, follow.min_age);
    let machines: Vec<&NodeName> = staging.staging_machines(state).map(|node| &node.name).collect();
    let mut sentences = vec![format!("it installs a version once {name} has run it well for {min_age}")];
    if !machines.is_empty() {
        sentences.push(format!("it leaves {} to {name}", NameList::of(machines.iter().copied(), machines.len())));
    }
    let groups = state.groups.values().filter(|group| schedule.upgrades(state, group) && schedule.spec.stages(group));
    sentences.extend(groups.filter(|group| schedule.spec.shares_with_staging(state, group)).map(|group| {
        format!(
            "{} has members in {name} too, so it upgrades that group whole and untried, {min_age} after the first offer",
            group.name
        )
    }));
    sentences
}

/// What keeps its staging from trying all that it would install.
pub(crate) fn staging_obstacles(state: &State, schedule: &Schedule, now: WallTime) -> Vec<String> {
    let Some((follow, staging)) = schedule.spec.follows.as_ref().zip(schedule.spec.stagings(state).next()) else {
        return Vec::new();
    };
    let name = &follow.staging;
    let (own, theirs) = (&schedule.spec.patch.rules, &staging.spec.patch.rules);
    let nights_of = |schedule: &Schedule| schedule.spec.window.openings_beside(now, true).len();
    let mut sentences = Vec::new();
    // Two weekly windows may differ by one opening at the ends of the period.
    if nights_of(staging) + 1 < nights_of(schedule) {
        sentences.push(format!("{name} runs less often, so updates wait for its next night"));
    }
    if theirs.is_security_only && !own.is_security_only {
        sentences.push(format!("{name} takes only security updates, so the others wait for good"));
    }
    let excluded = Vec::from_iter(theirs.excluded.iter().filter(|pattern| !own.excluded.contains(pattern)));
    if !excluded.is_empty() {
        let patterns = Vec::from_iter(excluded.into_iter().map(|pattern| quoted(pattern))).join(" ");
        sentences.push(format!("{name} excludes {patterns}, so those updates wait for good"));
    }
    if theirs.reboot == RebootRule::Never {
        sentences.push(format!("{name} never reboots, so kernels wait until you reboot its machines"));
    }
    let patience = schedule.spec.waives_age_after();
    if follow.min_age > patience {
        sentences.push(format!("it waives the age after {patience}, which is half of --overdue-after"));
    }
    if let Some(trouble @ (StagingTrouble::Empty | StagingTrouble::OldAgent(_))) = staging.trouble_as_staging(state) {
        sentences.push(format!("{name} passes nothing on, because {trouble}"));
    }
    sentences
}

/// The groups whose `upgrade_min_age` is longer than a night waits.
pub(crate) fn waived_ages<'a>(state: &'a State, schedule: &'a Schedule) -> impl Iterator<Item = String> + use<'a> {
    let patience = schedule.spec.waives_age_after();
    let is_waived = move |group: &&Group| {
        !group.policy.upgrade_from.is_empty()
            && group.policy.upgrade_min_age > patience
            && schedule.upgrades(state, group)
    };
    state.groups.values().filter(is_waived).map(move |group| {
        format!("it waives upgrade_min_age of {} after {patience}, which is half of --overdue-after", group.name)
    })
}

/// How a person ends a wait that has no end date, or goes past it.
pub(crate) fn end_of_wait(wait: &StagingWait, adopted_by: Option<&GroupName>) -> AdviceList {
    let staging = &wait.staging;
    let at_staging = match &wait.cause {
        WaitCause::Trouble(trouble) => end_of_trouble(trouble),
        WaitCause::NotInUse => format!("restart those services on the machines of {staging}, or reboot them").into(),
        WaitCause::Withdrawn => {
            format!("let {staging} run shortly before this schedule, or keep old versions in a mirror").into()
        }
        WaitCause::NotInstalled | WaitCause::Dependency => {
            Advice::shown_by(format!("rollcall schedule list {staging}"), "what staging lacks").into()
        }
        WaitCause::Young | WaitCause::Untried => Advice::wait("wait for the end date").into(),
        WaitCause::Phased => Advice::wait("wait for the phase").into(),
        WaitCause::Suspect => return Advice::wait("wait for a newer version").into(),
    };
    let by_hand =
        adopted_by.map_or_else(|| "`rollcall patch`".to_owned(), |group| format!("`rollcall upgrade {group}`"));
    at_staging.or(Advice::manual(format!("to go on without staging, install them with {by_hand}")))
}

/// How a person makes staging well again.
pub(crate) fn end_of_trouble(trouble: &StagingTrouble) -> AdviceList {
    match trouble {
        StagingTrouble::Empty => "give staging a machine, or bring one in".into(),
        StagingTrouble::Away(node) | StagingTrouble::Silent(node) => format!("start {node} and its agent").into(),
        StagingTrouble::Paused { rollout, .. } => {
            Advice::shown_by(format!("rollcall explain {rollout}"), "how that pause ends").into()
        }
        StagingTrouble::Unhealthy { node, group, .. } => format!("repair {group} on {node}").into(),
        StagingTrouble::FailedUnit { node, unit, patch } => {
            format!("start {unit} on {node}, after taking {patch} back if that is at fault").into()
        }
        StagingTrouble::OldAgent(node) => format!("upgrade rollcall-node on {node}").into(),
        StagingTrouble::RecentOutage => Advice::wait("wait for a later night").into(),
    }
}
