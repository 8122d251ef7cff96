//! Which suspect versions count for a machine, and which steps they hold up.
//!
//! INVARIANT I-74: no turn of a patch that keeps going passes a commit point with a suspect version, except the retry of a
//! step that has failed.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Accepted, Feature, NodeId, RolloutId};

use crate::model::state::{Group, Node, PackageChange, PackagePlan, Phase, State, Step};
use crate::model::task::{JobKind, PatchedVersion, Retry, Suspects, Task};

/// The versions that an agent must leave out, by package.
pub type BarredVersions = BTreeMap<String, BTreeSet<String>>;

impl State {
    /// The records that count for the node, with their patches.
    pub fn suspects_for<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = (&'a RolloutId, &'a Suspects)> {
        self.suspects.iter().filter(|(_, suspects)| covers(suspects, node))
    }

    /// What a new patch that keeps going would leave out on the node.
    #[must_use]
    pub fn barred_versions_on(&self, node: &Node) -> BarredVersions {
        barred_in(self.suspects_for(node), node.id)
    }
}

fn covers(suspects: &Suspects, node: &Node) -> bool {
    suspects.groups.allow_all() || node.services.keys().any(|group| suspects.groups.allow(group.as_str()))
}

fn versions_in<'a>(records: impl Iterator<Item = (&'a RolloutId, &'a Suspects)>) -> BarredVersions {
    let mut barred = BarredVersions::new();
    for PatchedVersion { name, version, .. } in records.flat_map(|(_, suspects)| &suspects.versions) {
        barred.entry(name.clone()).or_default().insert(version.clone());
    }
    barred
}

fn barred_in<'a>(records: impl Iterator<Item = (&'a RolloutId, &'a Suspects)>, node: NodeId) -> BarredVersions {
    let mut barred = BarredVersions::new();
    for (_, suspects) in records {
        for entry in suspects.versions.iter().filter(|entry| suspects.bars(&entry.name, &entry.version, node)) {
            barred.entry(entry.name.clone()).or_default().insert(entry.version.clone());
        }
    }
    barred
}

/// The record that keeps a group's upgrade from carrying out this plan on the node.
///
/// The records of the group's own upgrades don't count. Its history keeps a failed version out, and a fix may need the same
/// dependencies.
pub(crate) fn record_against_upgrade(
    state: &State,
    (group, node): (&Group, &Node),
    plan: &PackagePlan,
) -> Option<RolloutId> {
    let is_own = |id: &RolloutId| {
        state.has(Feature::OneWayBack) && state.rollouts.get(id).is_some_and(|upgrade| upgrade.group == group.name)
    };
    let is_barred = |suspects: &Suspects, change: &PackageChange| {
        change.to.as_ref().is_some_and(|to| change.names().any(|name| suspects.bars(name, to, node.id)))
    };
    let mut records = state.suspects_for(node).filter(|(id, _)| !is_own(id));
    records.find(|(_, suspects)| plan.changes.iter().any(|change| is_barred(suspects, change))).map(|(id, _)| *id)
}

impl Task {
    /// Whether its agents are told to leave the suspect versions out.
    pub(crate) fn leaves_suspects_out(&self) -> bool {
        let is_guarded = self.guards.is_some() && self.kind == JobKind::Patch && self.target.rollback().is_none();
        (self.machines.terms.keeps_going || is_guarded)
            && !self.guards.as_ref().is_some_and(Accepted::has_suspect_versions)
    }
}

/// Whether the cluster also holds a turn back for them. A plain patch goes on with an agent that ignores its order.
fn heeds_suspects(state: &State, task: &Task) -> bool {
    task.machines.terms.keeps_going && task.leaves_suspects_out() && !state.suspects.is_empty()
}

pub(crate) fn has_ended_turn_well(step: &Step) -> bool {
    step.phase == Phase::Succeeded || step.is_between_turns()
}

/// The records whose versions the step leaves out. It waits for its own patch's undecided record instead, or retries it.
fn barring_records<'a>(state: &'a State, task: &Task, node: &Node) -> Vec<(&'a RolloutId, &'a Suspects)> {
    if !task.leaves_suspects_out() {
        return Vec::new();
    }
    let is_retry = task.steps[&node.id].failures > 0;
    let bars = |(id, suspects): &(&RolloutId, &Suspects)| {
        if **id == task.id { !suspects.is_undecided && !is_retry } else { covers(suspects, node) }
    };
    state.suspects.iter().filter(bars).collect()
}

pub(crate) fn barred_versions(state: &State, task: &Task, node: &Node) -> BarredVersions {
    let mut barred = barred_in(barring_records(state, task, node).into_iter(), node.id);
    // No retry, and no decision about the patch's other versions, gives its failed kernel another trial.
    if let Some(own) = state.suspects.get(&task.id).filter(|_| task.leaves_suspects_out()) {
        for entry in own.versions.iter().filter(|entry| own.is_unbooted(entry)) {
            barred.entry(entry.name.clone()).or_default().insert(entry.version.clone());
        }
    }
    barred
}

/// The patch whose suspect version is in the plan of the node's step. A retry may finish what the step has begun.
pub(crate) fn suspected_plan(state: &State, task: &Task, node: &Node) -> Option<RolloutId> {
    let step = &task.steps[&node.id];
    let changes = &step.machine().plan.as_ref().filter(|_| heeds_suspects(state, task))?.changes;
    let is_begun = |name: &str| step.failures > 0 && task.versions_received_by(step).iter().any(|got| got.name == name);
    let is_in = |suspects: &Suspects| {
        let mut new = changes.iter().filter(|change| step.machine().repair.is_none() || change.from != change.to);
        new.any(|change| suspects.bars(&change.name, &change.to, node.id) && !is_begun(&change.name))
    };
    barring_records(state, task, node).into_iter().find(|(_, suspects)| is_in(suspects)).map(|(id, _)| *id)
}

/// The patch whose suspect versions keep the node from its turn.
pub(crate) fn awaited_decision(state: &State, task: &Task, node: &Node) -> Option<RolloutId> {
    if !heeds_suspects(state, task) {
        return None;
    }
    let step = &task.steps[&node.id];
    let is_accepted = step.phase.holds_token() && step.machine().is_accepted;
    let in_plan = is_accepted.then(|| suspected_plan(state, task, node)).flatten();
    if step.failures > 0 || step.machine().repair.is_some() {
        return in_plan;
    }
    let is_in_doubt = |id: &NodeId| !has_ended_turn_well(&task.steps[id]);
    let awaits_repair = |own: &Suspects| {
        own.is_undecided && !own.broken_nodes.contains(&node.id) && own.broken_nodes.iter().any(is_in_doubt)
    };
    if state.suspects.get(&task.id).is_some_and(awaits_repair) {
        return Some(task.id);
    }
    // A restart or a reboot would put the versions of an unfinished turn to use, unless this turn replaces them.
    let mut dormant = versions_received(task, node);
    let changes = || step.machine().plan.iter().flat_map(|plan| &plan.changes);
    dormant.retain(|got| !changes().any(|change| change.name == got.name && change.to != got.version));
    let mut records = barring_records(state, task, node).into_iter();
    let found = records.find(|(_, suspects)| dormant.iter().any(|got| suspects.bars(&got.name, &got.version, node.id)));
    found.map(|(id, _)| *id).or(in_plan)
}

/// What the node may have got in this patch, and in earlier ones that have left it partly patched.
pub(crate) fn versions_received(task: &Task, node: &Node) -> Vec<PatchedVersion> {
    match task.steps.get(&node.id) {
        Some(step) if step.is_changed_by_patch() => task.versions_possibly_received_by(step),
        Some(_) => node.dormant_versions.as_deref().cloned().unwrap_or_default(),
        None => Vec::new(),
    }
}

/// Those of them that count against a broken machine. A failed script names its own source package, and a kernel that does
/// not run breaks nothing.
pub(crate) fn versions_under_suspicion(task: &Task, node: &Node) -> Vec<PatchedVersion> {
    let mut received = versions_received(task, node);
    received.retain(|got| !task.steps[&node.id].machine().unbooted.contains(&got.name));
    let blamed = &task.steps[&node.id].machine().blamed;
    let named: Vec<PatchedVersion> = received.iter().filter(|got| blamed.contains(&got.name)).cloned().collect();
    if named.is_empty() { received } else { named }
}

/// The versions that the machine must still have at the end of its turn. A retry may have left some of the first try out.
pub(crate) fn planned_versions(task: &Task, step: &Step) -> BTreeMap<String, String> {
    if task.guards.is_none() || task.target.rollback().is_some() || !step.phase.holds_token() {
        return BTreeMap::new();
    }
    let changes = step.machine().plan.iter().flat_map(|plan| &plan.changes);
    let mut versions: BTreeMap<String, String> = changes.map(|it| (it.name.clone(), it.to.clone())).collect();
    if step.failures == 0 {
        let received = task.versions_received_by(step).into_iter();
        let own = received.filter(|version| !step.machine().received.inherited.contains(&version.name));
        versions.extend(own.map(|version| (version.name, version.version)));
    }
    versions
}

/// The versions about which a check of the step's machine asks. The answer names only packages, so a planned version
/// gives way to a suspect one.
pub(crate) fn asked_versions(state: &State, task: &Task, node: &Node) -> BarredVersions {
    let planned = planned_versions(task, &task.steps[&node.id]).into_iter();
    planned.map(|(name, version)| (name, [version].into())).chain(versions_to_confirm(state, task, node)).collect()
}

/// The planned versions among the `missing` packages of an answer.
pub(crate) fn lost_versions(state: &State, task: &Task, node: &Node, missing: &[String]) -> Vec<String> {
    let (asked, planned) = (asked_versions(state, task, node), planned_versions(task, &task.steps[&node.id]));
    let is_lost = |(name, version): &(String, String)| missing.contains(name) && asked[name].iter().eq([version]);
    planned.into_iter().filter(is_lost).map(|(name, version)| format!("{name}={version}")).collect()
}

/// The suspect versions that a check of the step's machine can free: those of the patch that has broken it, and those
/// whose retry is due there.
pub(crate) fn versions_to_confirm(state: &State, task: &Task, node: &Node) -> BarredVersions {
    let repaired = task.steps[&node.id].machine().repair.map(|repair| repair.patch);
    let taken_back = task.target.rollback().map(|rollback| rollback.patch);
    let records = [taken_back.unwrap_or(task.id)]
        .into_iter()
        .chain(repaired)
        .filter_map(|id| Some((id, state.suspects.get(&id)?)));
    let is_asked = |suspects: &Suspects| {
        (suspects.is_undecided || taken_back.is_some())
            && suspects.broken_nodes.contains(&node.id)
            && state.has(Feature::PatchRollbacks)
    };
    let asked: Vec<(RolloutId, &Suspects)> = records.filter(|(_, suspects)| is_asked(suspects)).collect();
    let mut versions = versions_in(asked.iter().map(|(id, suspects)| (id, *suspects)));
    let own_records = state.suspects.values().filter(|suspects| suspects.broken_nodes.contains(&node.id));
    for (due, _) in own_records.flat_map(|suspects| &suspects.retries).filter(|(_, retry)| **retry == Retry::Open) {
        versions.entry(due.name.clone()).or_insert_with(|| [due.version.clone()].into());
    }
    versions
}

/// The versions of the patch that any of these steps' machines has got, and has lacked at its last check.
pub(crate) fn lacked_versions<'a>(patch: &Task, steps: impl Iterator<Item = &'a Step>) -> BTreeSet<PatchedVersion> {
    let lacked_on = |step| patch.versions_possibly_received_by(step).into_iter().filter(|it| lacks_version(step, it));
    steps.flat_map(lacked_on).collect()
}

/// Whether the step's machine has passed its last check without this version. An older agent's plan says only what it has
/// left out.
pub(crate) fn lacks_version(step: &Step, version: &PatchedVersion) -> bool {
    let mut left_out = step.machine().plan.iter().flat_map(|plan| &plan.left_out);
    step.machine().missing.contains(&version.name)
        || left_out.any(|update| update.name == version.name && update.version == version.version)
}
