//! Records which versions each machine of a patch has got, makes those of a broken machine suspect, and frees them.
//!
//! ```text
//! damage → undecided ─the broken machines run them well, and the patch goes on→ freed
//!              └─`skip`, `stop`, `node out`, a downgrade→ kept ─a newer version, or a person's command→ freed
//! ```

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Feature, GroupName, NodeId, Revision, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Cause, Reason, Rejection, Reply};
use crate::model::history::Event;
use crate::model::state::{Phase, RolloutStatus, Step};
use crate::model::task::{
    Harm, Installation, JobKind, PatchedVersion, Retry, Suspects, Task, TaskChange, TaskEvent, TaskRejection,
    summary_of,
};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::releases::package_order::is_surely_newer;
use crate::rules::work::suspects::{has_ended_turn_well, lacked_versions, versions_received, versions_under_suspicion};

/// BOUND: the patches with suspect versions. A further one merges the two oldest records.
const MAX_RECORDS: usize = 32;
/// BOUND: the versions of one record.
pub(super) const MAX_VERSIONS: usize = 5_000;

impl Transition<'_> {
    /// The task, if it is a patch that records versions.
    fn recording_patch(&self, id: RolloutId) -> Option<&Task> {
        let is_recorded = self.state.has(Feature::KeepGoing);
        let task = is_recorded.then(|| self.state.tasks.get(&id)).flatten();
        task.filter(|task| task.kind == JobKind::Patch && task.target.rollback().is_none())
    }

    /// Records that the step's job has worked on its plan.
    pub(in crate::apply) fn note_planned_versions(&mut self, id: RolloutId, node: NodeId) {
        if let Some(rollback) = self.state.tasks.get(&id).and_then(|task| task.target.rollback()) {
            return self.note_withdrawn_versions(id, node, rollback.patch);
        }
        let Some(plan) = self.recording_patch(id).and_then(|task| task.steps[&node].machine().plan.clone()) else {
            return;
        };
        // Its restart or reboot also puts the versions of earlier patches to use.
        let dormant =
            self.state.nodes.get(&node).and_then(|member| member.dormant_versions.clone()).unwrap_or_default();
        let task = &self.state.tasks[&id];
        let mut installed = task.packages_installed_by(&task.steps[&node]);
        installed.extend(plan.changes.iter().map(|change| change.name.clone()));
        let earlier = dormant.iter().map(|entry| (&entry.name, &entry.version));
        self.note_received(
            id,
            node,
            earlier.chain(plan.changes.iter().map(|change| (&change.name, &change.to))).collect(),
        );
        let count = u32::try_from(plan.changes.len()).unwrap_or(u32::MAX).saturating_add(plan.more_change_count);
        let machine = self.step_mut(id, node).machine_mut();
        machine.received.expected_count = machine.received.expected_count.max(count);
        let inherited = dormant.iter().map(|entry| &entry.name).filter(|name| !installed.contains(*name));
        machine.received.inherited.extend(inherited.cloned());
        machine.is_changed = true;
    }

    /// Keeps the versions of an unfinished turn with its node, because a later patch may be the one that puts them to use.
    pub(super) fn note_dormant_versions(&mut self, id: RolloutId, node: NodeId) {
        let Some(task) = self.recording_patch(id).filter(|task| task.ends_by_itself()) else { return };
        let mut versions = versions_received(task, &self.state.nodes[&node]);
        versions.truncate(MAX_VERSIONS);
        if let Ok(member) = self.node_mut(node) {
            member.dormant_versions = Some(versions.into());
        }
    }

    /// Adds the versions that the step's plan had no room for.
    pub(in crate::apply) fn note_installed_versions(&mut self, node: NodeId, installation: &Installation) {
        let patch = installation.rollout.and_then(|id| self.recording_patch(id));
        let Some(id) = patch.filter(|task| task.steps.contains_key(&node)).map(|task| task.id) else { return };
        let versions = installation.changes.iter().filter_map(|change| Some((&change.name, change.to.as_ref()?)));
        self.note_received(id, node, versions.collect());
    }

    fn note_received(&mut self, id: RolloutId, node: NodeId, versions: BTreeMap<&String, &String>) {
        let task = &self.state.tasks[&id];
        let step = &task.steps[&node];
        let mut received = step.machine().received.clone();
        received.add(task.version_set_of(step), versions);
        self.step_mut(id, node).machine_mut().received = received;
    }

    /// Makes the versions suspect that a patch has put on a machine which is now broken. Other work has none.
    pub(in crate::apply) fn suspect_versions_of(&mut self, id: RolloutId, node: NodeId, why: &Reason, harm: Harm) {
        let Some((task, member)) = self.recording_patch(id).zip(self.state.nodes.get(&node)) else { return };
        let received = versions_under_suspicion(task, member);
        if task.steps[&node].is_changed_by_patch() {
            self.note_damage(id, node, why, harm);
            self.add_suspects(id, node, received, why);
        }
    }

    /// `id` is a patch, or the upgrade of a schedule.
    pub(in crate::apply) fn add_suspects(
        &mut self,
        id: RolloutId,
        node: NodeId,
        received: Vec<PatchedVersion>,
        why: &Reason,
    ) {
        let is_recorded = !received.is_empty() && !is_planted(Planted::SuspectsForgotten);
        let Some(member) = self.state.nodes.get(&node).filter(|_| is_recorded) else { return };
        let groups = self.state.groups_that_trust_machine(member);
        let first = Suspects {
            versions: BTreeSet::new(),
            groups: groups.clone(),
            node: member.name.clone(),
            why: why.clone(),
            at: self.now,
            modified_revision: self.revision,
            broken_nodes: BTreeSet::new(),
            is_undecided: self.state.status_of(id).is_some_and(RolloutStatus::is_active),
            needs_nobody: false,
            retries: BTreeMap::new(),
        };
        let mut suspects = match self.state.suspects.remove(&id) {
            // A fallback has broken no machine, so the patch can still free the versions of its first damage.
            Some(known) if known.is_only_of_kernels() => {
                Suspects { versions: known.versions, groups: known.groups, retries: known.retries, ..first }
            }
            known => known.unwrap_or(first),
        };
        let room = MAX_VERSIONS.saturating_sub(suspects.versions.len());
        let added: BTreeSet<_> =
            received.into_iter().filter(|got| !suspects.versions.contains(got)).take(room).collect();
        let is_news = suspects.broken_nodes.insert(node) || !added.is_empty() || suspects.needs_nobody;
        suspects.needs_nobody = false;
        suspects.retries.values_mut().filter(|retry| **retry == Retry::Open).for_each(|retry| *retry = Retry::Earned);
        if !added.is_empty() {
            self.emit_suspects(id, TaskChange::Suspected { versions: summary_of(&added) });
        }
        suspects.groups = suspects.groups.or(&groups);
        suspects.retries.extend(self.take_used_retries(&added));
        suspects.versions.extend(added);
        if self.state.suspects.len() >= MAX_RECORDS {
            self.merge_oldest_records();
        }
        let oldest = self.state.suspects.keys().next().copied();
        if let Some(oldest) = oldest.filter(|_| self.state.suspects.len() >= MAX_RECORDS) {
            self.free_suspects(oldest, |_| true, Cause::TooManySuspects { max: MAX_RECORDS as u64 }.into());
        }
        self.state.suspects.insert(id, suspects);
        if is_news {
            self.note_more_suspects(id);
        }
    }

    /// An alert names no machine, so it counts for every member of the group that the patch has changed.
    pub(in crate::apply) fn suspect_versions_in(&mut self, id: RolloutId, group: &GroupName, why: &Reason) {
        let Some(task) = self.recording_patch(id) else { return };
        let is_member = |step: &&Step| step.is_disturbed && self.state.groups[group].members.contains_key(&step.node);
        let changed: Vec<NodeId> = task.steps.values().filter(is_member).map(|step| step.node).collect();
        for node in changed {
            if self.step(id, node).phase.is_past_b() {
                self.note_planned_versions(id, node);
            }
            self.suspect_versions_of(id, node, why, Harm::Other);
        }
    }

    /// A turn before commit point B has planned without the new record, so it plans again under a new grant.
    fn note_more_suspects(&mut self, id: RolloutId) {
        self.mark_suspects_modified(id);
        let heeding = self.state.open_tasks().filter(|task| task.leaves_suspects_out()).map(|task| task.id);
        heeding.collect::<Vec<RolloutId>>().into_iter().for_each(|other| self.give_back_uncommitted_turns(other));
    }

    pub(super) fn mark_suspects_modified(&mut self, id: RolloutId) {
        if let Some(suspects) = self.state.suspects.get_mut(&id) {
            suspects.modified_revision = self.revision;
        }
        // The concern follows the changes of its patch or upgrade.
        match self.state.rollouts.get_mut(&id) {
            Some(upgrade) => upgrade.modified_revision = self.revision,
            None => self.task_mut(id).modified_revision = self.revision,
        }
    }

    /// The words of these events name no kind of work, so an upgrade has those of a patch.
    pub(super) fn emit_suspects(&mut self, rollout: RolloutId, change: TaskChange) {
        self.emit(Event::Task(Box::new(TaskEvent { rollout, kind: JobKind::Patch, change })));
    }

    pub(in crate::apply) fn undecided_suspects(&self, id: RolloutId) -> Option<&Suspects> {
        let records = Some(&self.state.suspects).filter(|records| !records.is_empty())?;
        records.get(&id).filter(|suspects| suspects.is_undecided)
    }

    /// Decides that the patch itself can no longer free its suspect versions.
    pub(in crate::apply) fn keep_suspects(&mut self, id: RolloutId) {
        if self.undecided_suspects(id).is_some() {
            self.state.suspects.get_mut(&id).expect("looked up above").is_undecided = false;
            self.note_more_suspects(id);
        }
    }

    /// Notes that the patch's suspect versions need nobody.
    pub(in crate::apply) fn note_that_nobody_is_needed(&mut self, id: RolloutId) {
        self.keep_suspects(id);
        if let Some(suspects) = self.state.suspects.get_mut(&id) {
            suspects.needs_nobody = true;
            self.mark_suspects_modified(id);
            self.open_retries(id);
        }
    }

    /// Runs after each entry.
    ///
    /// INVARIANT I-83: a broken machine frees only the versions that it has when it passes its check.
    pub(in crate::apply) fn follow_suspects(&mut self, id: RolloutId) {
        let Some(suspects) = self.undecided_suspects(id) else { return };
        let task = &self.state.tasks[&id];
        if !task.is_moving() {
            return;
        }
        let is_given_up = |node: &NodeId| {
            let is_skipped = task.steps[node].phase == Phase::Skipped && !task.steps[node].is_between_turns();
            is_skipped || self.state.nodes.get(node).is_none_or(|node| node.out.is_some())
        };
        let is_well = |node: &NodeId| {
            has_ended_turn_well(&task.steps[node])
                && self.is_connected(*node)
                && !task.machines.unwell.contains_key(node)
                && !task.machines.unit_checks.by_age.contains_key(&(Revision(0), *node))
        };
        if suspects.broken_nodes.iter().any(is_given_up) {
            self.keep_suspects(id);
        } else if suspects.broken_nodes.iter().all(is_well) {
            let is_checked = self.state.has(Feature::PatchRollbacks) && !is_planted(Planted::RetryFreesAll);
            let steps = suspects.broken_nodes.iter().filter(|_| is_checked).map(|node| &task.steps[node]);
            let lacked = lacked_versions(task, steps);
            self.free_proven_suspects(id, |version| !lacked.contains(version), Cause::MachinesRecovered.into());
            self.keep_suspects(id);
            self.open_retries(id);
            let is_repaired = self.state.tasks[&id].machines.broken.is_empty();
            if is_repaired && self.state.suspects.get(&id).is_some_and(Suspects::is_only_of_kernels) {
                self.note_that_nobody_is_needed(id);
            }
        }
    }

    /// Keeps what is still suspect in a patch that has ended. One that has succeeded frees the versions that it has replaced.
    pub(super) fn settle_suspects(&mut self, id: RolloutId) {
        self.keep_suspects(id);
        self.free_passed_retries(id);
        let task = &self.state.tasks[&id];
        if self.state.suspects.is_empty() || task.status != RolloutStatus::Succeeded {
            return;
        }
        let succeeded = task.steps.values().filter(|step| step.phase == Phase::Succeeded);
        // A kernel from which the machine has fallen back replaces nothing.
        let running_on = |step: &Step| {
            let mut versions = task.versions_received_by(step);
            versions.retain(|version| !step.machine().unbooted.contains(&version.name));
            versions
        };
        let installed: BTreeSet<PatchedVersion> = succeeded.flat_map(running_on).collect();
        self.free_replaced_suspects(id, &installed);
    }

    pub(in crate::apply) fn free_replaced_suspects(&mut self, id: RolloutId, installed: &BTreeSet<PatchedVersion>) {
        let is_replaced = |suspect: &PatchedVersion| {
            let lowest = PatchedVersion { version: String::new(), ..suspect.clone() };
            let mut of_package = installed.range(lowest..).take_while(|new| new.name == suspect.name);
            of_package.any(|new| new.platform == suspect.platform && is_surely_newer(&new.version, &suspect.version))
        };
        for (other, before) in self.state.suspects.clone().iter() {
            let has_broken_machine = |patch: &Task| patch.is_active() && patch.machines_to_repair().next().is_some();
            if self.state.has(Feature::OneWayBack) && self.state.tasks.get(other).is_some_and(has_broken_machine) {
                continue;
            }
            // The next kernel's image has another name, so it replaces only the package that depends on the image.
            let is_unbooted = |version: &PatchedVersion| before.is_unbooted(version);
            let has_next_kernel = before.versions.iter().any(|version| is_unbooted(version) && is_replaced(version));
            let is_freed = |version: &PatchedVersion| is_replaced(version) || (has_next_kernel && is_unbooted(version));
            self.free_suspects(*other, is_freed, Cause::NewerVersionInstalled { rollout: id }.into());
            if before.versions.iter().any(is_replaced) {
                self.give_fellows_a_retry(*other, id);
            }
        }
    }

    /// Frees versions because the record's own machines run them well.
    pub(in crate::apply) fn free_proven_suspects(
        &mut self,
        id: RolloutId,
        is_proven: impl Fn(&PatchedVersion) -> bool,
        why: Reason,
    ) {
        let retries = self.state.suspects[&id].retries.clone();
        self.free_suspects(
            id,
            |version| is_proven(version) && Retry::is_open_to_proof(retries.get(version).copied()),
            why,
        );
    }

    pub(in crate::apply) fn free_suspects_by_request(
        &mut self,
        rollout: RolloutId,
        packages: &[String],
    ) -> Result<Reply, Rejection> {
        let suspects = self.state.suspects.get(&rollout).ok_or(TaskRejection::NotSuspect { rollout, package: None })?;
        self.expect_unchanged_since(suspects.modified_revision)?;
        if let Some(unknown) = packages.iter().find(|name| !suspects.versions.iter().any(|known| known.name == **name))
        {
            return Err(TaskRejection::NotSuspect { rollout, package: Some(unknown.clone()) }.into());
        }
        let why = self.with_reason(Cause::OrderedBy { actor: self.actor.0.clone() });
        self.free_suspects(rollout, |suspect| packages.is_empty() || packages.contains(&suspect.name), why);
        Ok(Reply::Done)
    }

    pub(in crate::apply) fn free_suspects(
        &mut self,
        id: RolloutId,
        is_freed: impl Fn(&PatchedVersion) -> bool,
        why: Reason,
    ) {
        let freed = self.remove_suspects(id, is_freed);
        if !freed.is_empty() {
            self.emit_suspects(id, TaskChange::Freed { versions: summary_of(&freed), why });
        }
    }

    /// Takes versions out of a record, and returns them.
    pub(super) fn remove_suspects(
        &mut self,
        id: RolloutId,
        is_removed: impl Fn(&PatchedVersion) -> bool,
    ) -> BTreeSet<PatchedVersion> {
        let mut suspects = self.state.suspects[&id].clone();
        let removed: BTreeSet<PatchedVersion> = suspects.versions.extract_if(.., |it| is_removed(it)).collect();
        if !removed.is_empty() {
            suspects.retries.retain(|version, _| !removed.contains(version));
            self.state.suspects.put(id, (!suspects.versions.is_empty()).then_some(suspects));
            self.mark_suspects_modified(id);
        }
        removed
    }
}
