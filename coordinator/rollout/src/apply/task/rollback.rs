//! Starts and ends the rollbacks of patches. `model/task/rollback.rs` has their course.

use std::collections::BTreeSet;

use rollcall_ident::{LeftOutReason, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Cause, Reason, Rejection};
use crate::model::state::{AlarmKey, PauseCause, Phase, RolloutStatus, SkipCause};
use crate::model::task::{
    Damage, Job, JobKind, PatchRollback, PatchedVersion, Remedy, StartTask, TakenBack, Task, TaskRejection, summary_of,
};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::work::repairs::{MAX_TAKEN_BACK, is_for_damage};
use crate::rules::work::suspects::{lacked_versions, versions_received};

/// BOUND: the automatic rollbacks that are active. Each has one machine, and the others wait for its end.
const MAX_AUTOMATIC: usize = 8;

/// In a rollback's plan: the class of a change that it was asked for.
const WITHDRAWN: &str = "suspect";

impl Transition<'_> {
    /// Checks a person's rollback.
    pub(super) fn check_rollback(&self, rollback: &PatchRollback, nodes: &BTreeSet<NodeId>) -> Result<(), Rejection> {
        let (patch, _) = self.state.patch_to_take_back(rollback)?;
        let is_changed = |node: &&NodeId| patch.steps.get(node).is_some_and(|step| step.is_changed_by_patch());
        if let Some(node) = nodes.iter().find(|node| !is_changed(node)) {
            return Err(
                TaskRejection::NotChangedByPatch { rollout: patch.id, node: Some(self.state.name_of(*node)) }.into()
            );
        }
        // A patch that ends by itself waits for the rollback.
        self.expect_no_other_patch(nodes, |other| other.id != patch.id && !other.ends_by_itself())
    }

    /// Ties a new rollback to its patch. Its steps have no places yet.
    pub(super) fn tie_to_patch(&mut self, id: RolloutId, patch: RolloutId) {
        let nodes: BTreeSet<NodeId> = self.state.tasks[&id].steps.keys().copied().collect();
        self.task_mut(id).approved_groups = self.state.tasks[&patch].approvals_for_rollback(&nodes);
        let is_automatic = self.state.tasks[&id].target.is_automatic_rollback();
        if !is_automatic {
            self.state.alarms.clear(&AlarmKey::ResumeRollout(patch));
        }
        for node in nodes {
            self.begin_repair(id, node, patch);
            self.release_to_later_patches(id, node);
            if !is_automatic {
                self.set_remedy(patch, node, Remedy::Person);
            }
        }
    }

    fn set_remedy(&mut self, patch: RolloutId, node: NodeId, remedy: Remedy) {
        let damage = self.state.tasks[&patch].machines.broken.get(&node).cloned();
        self.put_damage(patch, node, damage.map(|damage| Damage { remedy, ..damage }));
    }

    /// Starts the automatic rollbacks that are due, for all patches.
    pub(super) fn start_due_rollbacks(&mut self) {
        let is_waiting = |task: &&Task| {
            task.status == RolloutStatus::Paused && (1..=MAX_TAKEN_BACK).contains(&task.machines.broken.len())
        };
        for patch in self.state.open_tasks().filter(is_waiting).cloned().collect::<Vec<Task>>() {
            for (node, damage) in patch.machines.broken.iter() {
                let Remedy::DueRollback { follows_evidence } = damage.remedy else { continue };
                let active = || self.state.open_tasks().filter(|task| task.is_active());
                let has_machine = |other: &Task| other.steps.get(node).is_some_and(|step| !step.phase.is_settled());
                if !self.state.nodes.contains_key(node)
                    || !patch.machines_to_repair().any(|open| open == *node)
                    || active().any(|other| other.target.rollback().is_some() && has_machine(other))
                {
                    self.give_up_rollback(patch.id, *node);
                } else if active().filter(|other| other.target.is_automatic_rollback()).count() < MAX_AUTOMATIC {
                    self.start_automatic_rollback(&patch, *node, follows_evidence);
                }
            }
        }
    }

    /// It has the starter, the rights and the approvals of the patch.
    fn start_automatic_rollback(&mut self, patch: &Task, node: NodeId, follows_evidence: bool) {
        let Job::Patch(job) = &*patch.target else { unreachable!("only a patch has damage") };
        let rollback = PatchRollback { patch: patch.id, packages: Vec::new(), is_automatic: true, follows_evidence };
        let mut task = self.new_task(&StartTask::new(Job::Patch(job.taken_back_by(rollback)), [node].into()));
        task.started_by = patch.started_by.clone();
        task.limit = patch.limit.clone();
        task.reason.clone_from(&patch.reason);
        task.machines.may_take_any = patch.machines.may_take_any;
        task.machines.starter_key = patch.machines.starter_key;
        task.machines.requested_by.clone_from(&patch.machines.requested_by);
        let id = task.id;
        self.open_task(task);
        let damage = self.state.tasks[&patch.id].machines.broken[&node].clone();
        self.put_damage(patch.id, node, Some(Damage { remedy: Remedy::RunningRollback, rollback: Some(id), ..damage }));
        self.step_mut(patch.id, node).machine_mut().has_had_rollback = true;
        self.await_task_approvals(id);
        self.skip_absent_machines(id);
        self.follow_automatic_rollback(id);
        self.end_task_if_complete(id);
    }

    /// An automatic rollback never waits for a person. One that can't go on hands its machine to the patch's pause.
    pub(super) fn follow_automatic_rollback(&mut self, id: RolloutId) {
        if !self.state.tasks[&id].target.is_automatic_rollback() {
            return;
        }
        let task = self.state.tasks[&id].clone();
        let Some(rollback) = task.target.rollback().filter(|_| task.is_active()) else { return };
        let (patch, node) = (rollback.patch, *task.steps.keys().next().expect("it has one machine"));
        if task.is_moving() {
            return;
        }
        if task.pause_causes.iter().eq([&PauseCause::Operator]) {
            return self.give_up_rollback(patch, node);
        }
        let has_not_helped = task.status == RolloutStatus::Paused
            && task.pause_causes.iter().all(|cause| is_for_damage(*cause))
            && task.steps[&node].is_changed_by_patch();
        let is_awaited =
            self.state.tasks[&patch].machines.broken.get(&node).is_some_and(|it| it.remedy == Remedy::RunningRollback);
        let is_first = rollback.follows_evidence || is_planted(Planted::RollbackLoop);
        if has_not_helped && is_awaited {
            self.earn_retries(patch, &self.step(patch, node).machine().withdrawn.clone());
        }
        if has_not_helped && is_first && is_awaited && !task.steps[&node].was_killed {
            self.set_remedy(patch, node, Remedy::DueRollback { follows_evidence: false });
            return self.end_task(id, RolloutStatus::Stopped, Cause::RollbackNotEnough.into());
        }
        let failure = task.steps[&node].failure.as_ref().map(|failure| failure.detail.clone());
        let wait = || {
            task.waiting
                .as_ref()
                .map(|it| Cause::StillWaitsFor.because(Reason::from(format!("{:#}", it.on).as_str()).causes()))
        };
        let detail = failure.or_else(|| task.machines.unit_problem_of(node).cloned()).or_else(wait).unwrap_or_default();
        self.end_task(id, RolloutStatus::Stopped, Cause::RollbackGivenUp.because(detail.causes()));
    }

    /// Shows the patch's pause, and tells the receivers of the failure that it has hidden.
    fn give_up_rollback(&mut self, patch: RolloutId, node: NodeId) {
        let task = &self.state.tasks[&patch];
        if task.machines.broken.get(&node).is_some_and(|damage| damage.remedy != Remedy::Person) {
            let tells = task.is_active() && task.steps[&node].phase == Phase::Failed;
            let was_hidden = task.awaits_own_rollback();
            self.set_remedy(patch, node, Remedy::Person);
            if tells {
                self.tell_of_failure(patch, node, was_hidden);
            }
        }
    }

    /// Makes the versions suspect that the rollback's job has worked on. They count as those of its patch.
    pub(super) fn note_withdrawn_versions(&mut self, id: RolloutId, node: NodeId, patch: RolloutId) {
        self.step_mut(id, node).machine_mut().is_changed = true;
        let (Some(plan), Some(origin)) = (self.step(id, node).machine().plan.clone(), self.state.tasks.get(&patch))
        else {
            return;
        };
        let version = |name: &String, version: &String| PatchedVersion {
            name: name.clone(),
            version: version.clone(),
            platform: plan.platform.clone(),
        };
        let changes =
            plan.changes.iter().chain(&plan.removed).filter(|it| it.class == WITHDRAWN && !it.from.is_empty());
        let mut suspects: Vec<PatchedVersion> = changes.map(|change| version(&change.name, &change.from)).collect();
        if plan.more_change_count > 0 {
            // The plan names only its first changes.
            let stays = |name: &String| plan.left_out.iter().any(|package| package.name == *name);
            let received = self.state.nodes.get(&node).map(|member| versions_received(origin, member));
            suspects.extend(received.into_iter().flatten().filter(|got| !stays(&got.name)));
        }
        let back = plan.left_out.iter().filter(|package| package.reason == LeftOutReason::AlreadyBack);
        let back = back.map(|package| version(&package.name, &package.version));
        let is_suspect =
            |it: &PatchedVersion| self.state.suspects.get(&patch).is_some_and(|all| all.versions.contains(it));
        let withdrawn: Vec<PatchedVersion> = back.filter(is_suspect).chain(suspects.iter().cloned()).collect();
        let is_well = origin.machines.broken.is_empty() && origin.failed.is_empty();
        let was_concern = self.state.suspects.get(&patch).is_some_and(|known| !known.needs_nobody);
        self.step_mut(patch, node).machine_mut().withdrawn.extend(withdrawn.iter().cloned());
        self.add_suspects(patch, node, suspects, &Cause::TakenBackBy { rollback: id }.into());
        if !self.state.tasks[&id].target.is_automatic_rollback() {
            self.rule_out_retries(&withdrawn);
        }
        if is_well && !was_concern {
            self.note_that_nobody_is_needed(patch);
        }
    }

    /// Follows the end of a rollback.
    pub(super) fn conclude_rollback(&mut self, id: RolloutId) {
        let task = self.state.tasks[&id].clone();
        let Some(rollback) = task.target.rollback().filter(|it| self.state.tasks.contains_key(&it.patch)) else {
            return;
        };
        let patch = rollback.patch;
        let mut has_taken_back = false;
        for step in task.steps.values() {
            let damage = self.state.tasks[&patch].machines.broken.get(&step.node).cloned();
            if task.status == RolloutStatus::Succeeded && step.phase == Phase::Succeeded {
                has_taken_back = true;
                self.note_taken_back(id, step.node, patch, damage.map(|damage| damage.why).unwrap_or_default());
            } else if damage.is_some_and(|it| it.remedy == Remedy::RunningRollback && it.rollback == Some(id)) {
                self.give_up_rollback(patch, step.node);
            }
        }
        if has_taken_back {
            self.free_what_has_stayed(patch, id);
            // A person does not want the patch to go on with what they have taken back.
            let why = (!rollback.is_automatic).then(|| Cause::TakenBackBy { rollback: id }.into());
            self.end_pause_for_damage(patch, why);
        }
    }

    fn note_taken_back(&mut self, id: RolloutId, node: NodeId, patch: RolloutId, why: Reason) {
        let Some(member) = self.state.nodes.get(&node) else { return };
        let (origin, name) = (&self.state.tasks[&patch], member.name.clone());
        let versions = summary_of(&origin.steps[&node].machine().withdrawn);
        // A second rollback must not hide what had broken.
        let why = origin.machines.taken_back.get(&node).filter(|_| why.is_empty()).map_or(why, |it| it.why.clone());
        let differences = self.step(id, node).machine().plan.iter().flat_map(|it| it.differences.clone()).collect();
        let taken_back = TakenBack { node: name, why, rollback: id, versions, differences };
        self.task_mut(patch).machines.taken_back.insert(node, taken_back);
        if self.step(id, node).machine().repair.is_some() {
            self.step_mut(patch, node).machine_mut().missing = self.step(id, node).machine().missing.clone();
        }
        self.settle_broken_step(patch, node, SkipCause::TakenBack);
        if let Ok(member) = self.node_mut(node) {
            member.dormant_versions = None;
        }
    }

    /// Once no machine of the patch is broken, those that were run all versions well that they have kept.
    fn free_what_has_stayed(&mut self, patch: RolloutId, rollback: RolloutId) {
        self.keep_suspects(patch);
        let origin = self.state.tasks[&patch].clone();
        let Some(suspects) =
            self.state.suspects.get(&patch).filter(|_| origin.machines.broken.is_empty() && origin.failed.is_empty())
        else {
            return;
        };
        let steps = || suspects.broken_nodes.iter().filter_map(|node| origin.steps.get(node));
        let withdrawn: BTreeSet<String> =
            steps().flat_map(|it| &it.machine().withdrawn).map(|it| it.name.clone()).collect();
        let has_repaired = self.state.tasks[&rollback].steps.values().any(|step| step.machine().repair.is_some());
        if has_repaired && steps().all(|step| origin.machines.taken_back.contains_key(&step.node)) {
            // A person may have replaced a version that the rollback has left alone.
            let lacked = lacked_versions(&origin, steps());
            let has_stayed = |it: &PatchedVersion| !withdrawn.contains(&it.name) && !lacked.contains(it);
            let is_freed = |it: &PatchedVersion| has_stayed(it) || is_planted(Planted::RollbackFreesAll);
            self.free_proven_suspects(patch, is_freed, Cause::RunsWellAfter { rollout: rollback }.into());
        }
        self.note_that_nobody_is_needed(patch);
    }

    /// The patch may not go on beside its rollback.
    pub(super) fn expect_no_rollback_of(&self, patch: &Task) -> Result<(), Rejection> {
        let rollback = self.state.rollbacks_of(patch.id).next().filter(|_| patch.kind == JobKind::Patch);
        rollback.map_or(Ok(()), |it| Err(TaskRejection::RollbackUnderWay { rollout: patch.id, rollback: it.id }.into()))
    }
}
