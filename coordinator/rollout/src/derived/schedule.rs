//! What a schedule will do to its machines, and what it can never do alone. Everything here scans the nodes.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{GroupName, Millis, NodeName, StableSort as _, WallTime, is_database};

use crate::derived::plan::{Stop, effect, loss_of_clients, losses_by_needed_units, parallel_limits};
use crate::derived::staging::{staging_effects, staging_obstacles, waived_ages};
use crate::model::answer::NameList;
use crate::model::policy::{FailureAction, Mode};
use crate::model::schedule::Schedule;
use crate::model::state::{Group, Node, SkipCause, State, member_count};
use crate::model::task::{Job, RebootRule};
use crate::rules::cluster::quorum::nodes_of;
use crate::rules::releases::hops::system_package_of;
use crate::rules::schedule::{OpenMachines, takes_scheduled_upgrades};

/// BOUND: the sentences of one list.
const MAX_SENTENCES: usize = 100;

/// Sentences, each with the machines for which it holds.
#[derive(Default)]
struct Remarks<'a>(BTreeMap<String, Vec<&'a NodeName>>);

impl<'a> Remarks<'a> {
    fn add(&mut self, node: &'a Node, text: impl Into<String>) {
        self.0.entry(text.into()).or_default().push(&node.name);
    }

    fn into_sentences(self) -> Vec<String> {
        let sentence = |(text, names): (String, Vec<&NodeName>)| {
            format!("{}: {text}", NameList::of(names.iter().copied(), names.len()))
        };
        let mut remarks = self.0.into_iter();
        let mut sentences: Vec<String> = remarks.by_ref().take(MAX_SENTENCES).map(sentence).collect();
        let others: BTreeSet<&NodeName> = remarks.flat_map(|(_, names)| names).collect();
        if !others.is_empty() {
            sentences.push(sentence(("there is more than this list can show".to_owned(), Vec::from_iter(others))));
        }
        sentences
    }
}

/// One sentence for each text, with its machines.
#[must_use]
pub fn sentences_about<'a>(texts: impl IntoIterator<Item = (&'a Node, String)>) -> Vec<String> {
    let mut remarks = Remarks::default();
    texts.into_iter().for_each(|(node, text)| remarks.add(node, text));
    remarks.into_sentences()
}

/// What a person should know before they set the schedule.
#[must_use]
pub fn schedule_effects(state: &State, schedule: &Schedule) -> Vec<String> {
    let with_peer: BTreeSet<_> = state.peers.keys().flat_map(|peer| nodes_of(state, *peer)).collect();
    let stop = if schedule.spec.patch.rules.reboot == RebootRule::Never { Stop::IfNeeded } else { Stop::Always };
    let mut remarks = Remarks::default();
    let mut adopted = BTreeSet::new();
    for node in schedule.machines_in(state) {
        let losses = state.groups_of(node).filter_map(|(group, member)| loss_of_clients(group, member, stop));
        let needed: Vec<String> =
            state.groups_of(node).flat_map(|(group, _)| group.policy.needed_units.iter().cloned()).collect();
        losses.chain(losses_by_needed_units(state, node, &needed, &[])).for_each(|loss| remarks.add(node, loss));
        for (group, member) in state.groups_of(node).filter(|(_, member)| !member.facts.cannot_drain.is_empty()) {
            remarks.add(node, format!("{} can't be drained now: {}", group.name, member.facts.cannot_drain));
        }
        for (group, member) in state.groups_of(node).filter(|(_, member)| member.facts.safeguards.is_some()) {
            remarks.add(node, format!("{} is {}", group.name, effect(None, member)));
        }
        if node.has_refused_agent() {
            remarks.add(
                node,
                "its agent is too old for the peers, so nothing patches it until you upgrade rollcall-node there",
            );
        }
        if with_peer.contains(&node.id) {
            remarks
                .add(node, "the peer is upgraded too, if Rollcall comes from a repository and the options allow that");
        }
        let Some(pending) = &node.pending else { continue };
        for updater in &pending.other_updaters {
            let can_stand_back = matches!(updater.as_str(), "unattended-upgrades" | "dnf-automatic");
            let effect = if can_stand_back && schedule.is_exclusive_on(state, node) {
                "the agent will block its timer's job"
            } else if can_stand_back && !schedule.spec.is_exclusive {
                "bypasses every budget; --exclusive blocks its timer's job"
            } else {
                "bypasses every budget"
            };
            remarks.add(node, format!("{updater} is active, and {effect}"));
        }
        adopted.extend(pending.package_groups.iter().map(GroupName::as_str));
    }
    let mut sentences = staging_effects(state, schedule);
    sentences.extend(remarks.into_sentences());
    let patch = Job::Patch(schedule.spec.patch.clone());
    let machines = schedule.machines_in(state).map(|node| (node, None));
    sentences.extend(parallel_limits(state, &patch, schedule.spec.parallel, machines));
    let upgraded = upgraded_groups(state, schedule);
    let (databases, others): (Vec<&Group>, Vec<&Group>) =
        upgraded.iter().filter(|group| pauses_at_night(group)).partition(|group| is_database_group(state, group));
    let upgraded: Vec<&str> = upgraded.iter().map(|group| group.name.as_str()).collect();
    if !upgraded.is_empty() {
        sentences.push(format!("it upgrades {}", upgraded.join(", ")));
    }
    if schedule.spec.patch.rules.rolls_back_on_failure {
        if !databases.is_empty() {
            let names = Vec::from_iter(databases.iter().map(|group| group.name.as_str())).join(", ");
            sentences.push(format!("a failed upgrade of {names} pauses, because a downgrade restores no data"));
        }
        for Group { name, .. } in others {
            sentences.push(format!(
                "a failed upgrade of {name} still pauses; to take it back too, run `rollcall adopt {name} --on-failure rollback`"
            ));
        }
    }
    adopted.retain(|group| upgraded.binary_search(group).is_err());
    adopted.retain(|group| group.parse().ok().and_then(|group| state.follower_upgrading(&group)).is_none());
    if !adopted.is_empty() {
        sentences
            .push(format!("it leaves the packages of {} to `rollcall upgrade`", Vec::from_iter(adopted).join(", ")));
    }
    sentences
}

/// The adopted groups whose packages the schedule upgrades, by name.
#[must_use]
pub fn upgraded_groups<'a>(state: &'a State, schedule: &Schedule) -> Vec<&'a Group> {
    state.groups.values().filter(|group| schedule.upgrades(state, group) && !only_guards(group)).collect()
}

/// Whether no package ships the group's unit.
pub(crate) fn only_guards(group: &Group) -> bool {
    group.adopted_releases().any(|release| release.is_unpackaged())
}

/// Whether a night's failed upgrade of the group always waits for a person.
pub(crate) fn pauses_at_night(group: &Group) -> bool {
    group.policy.failure_action == FailureAction::Pause && !group.policy.scheduled_rollbacks
}

/// Whether the group's package or one of its units is that of a known database.
pub(crate) fn is_database_group(state: &State, group: &Group) -> bool {
    let units = group.assignment.iter().flat_map(|it| it.adopted.values()).map(|adoption| adoption.unit.as_str());
    units.chain(system_package_of(state, group).map(String::as_str)).any(is_database)
}

/// What no occurrence can do without a person.
#[must_use]
pub fn schedule_obstacles(state: &State, schedule: &Schedule, now: WallTime) -> Vec<String> {
    let mut open = OpenMachines::during(state, schedule.openings_for_groups(state, now), Vec::new());
    let mut remarks = Remarks::default();
    for node in schedule.machines_in(state) {
        if !open.include(node) {
            remarks.add(node, "its groups' windows are never open together with the schedule's");
        }
        if !schedule.may_patch(state, node) {
            remarks.add(node, format!("{} may not patch it", schedule.set_by.0));
        }
        if state.inability_of(node) == Some(SkipCause::Unmanaged) {
            remarks.add(node, "its agent accepts no patches");
        }
        for (group, _) in state.groups_of(node).filter(|(group, _)| group.policy.approval_required) {
            remarks.add(node, format!("each patch and upgrade waits for an approval for {}", group.name));
        }
    }
    let mut sentences = remarks.into_sentences();
    let groups = state.groups.values().filter(|group| takes_scheduled_upgrades(group));
    sentences.extend(groups.filter_map(|group| obstacle_of_group(state, schedule, group)).take(MAX_SENTENCES));
    sentences.extend(staging_obstacles(state, schedule, now));
    sentences.extend(waived_ages(state, schedule).take(MAX_SENTENCES));
    if schedule.machines_in(state).next().is_none() {
        sentences.push("it selects no machine".to_owned());
    }
    let needed = time_for_all_turns(state, schedule);
    let length = schedule.spec.window.length;
    if needed > length {
        sentences.push(format!("a turn of every machine takes about {needed} or more, and the window has {length}"));
    }
    sentences
}

fn obstacle_of_group(state: &State, schedule: &Schedule, group: &Group) -> Option<String> {
    let Group { name, policy, .. } = group;
    if !state.members(group).any(|(node, _)| schedule.spec.selects(state, node)) {
        return None;
    }
    let lacking = state.members(group).filter(|(node, _)| !schedule.spec.may_upgrade_member(state, node));
    let mut lacking: Vec<&NodeName> = lacking.map(|(node, _)| &node.name).collect();
    if !lacking.is_empty() {
        lacking.stable_sort();
        let is_partly_covered = !state.schedules.values().any(|other| other.upgrades(state, group));
        let lacking = NameList::of(lacking.iter().copied(), lacking.len());
        return is_partly_covered.then(|| format!("it never upgrades {name}, because it does not select {lacking}"));
    }
    let has_batches = policy.canary > 0 || !policy.batches.is_empty() || policy.batch_per_domain;
    if policy.mode == Mode::Manual {
        Some(format!("each step of an upgrade of {name} waits for `rollcall rollout next`"))
    } else if has_batches && !policy.auto_promote {
        Some(format!("each upgrade of {name} waits for `rollcall rollout promote` after its first batch"))
    } else {
        None
    }
}

/// That of the patch or of the longest upgrade, by the groups' earlier steps or their soaks. It counts no reboot.
fn time_for_all_turns(state: &State, schedule: &Schedule) -> Millis {
    let turn_ms = |group: &Group| group.typical_step.unwrap_or_default().max(group.policy.min_healthy_time).0;
    let of_machine = |node: &Node| state.groups_of(node).map(|(group, _)| turn_ms(group)).max();
    let total_ms = schedule.machines_in(state).filter_map(of_machine).fold(0, u64::saturating_add);
    let upgraded = state.groups.values().filter(|group| schedule.upgrades(state, group));
    let upgrades_ms = upgraded.map(|group| {
        let rounds = member_count(group).div_ceil(group.policy.max_parallel.of(member_count(group)).max(1));
        turn_ms(group).saturating_mul(rounds.into())
    });
    let patch_ms = total_ms / u64::from(schedule.spec.parallel.max(1));
    Millis::from_secs(upgrades_ms.fold(patch_ms, u64::max) / 1_000)
}
