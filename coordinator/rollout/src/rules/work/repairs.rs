//! The machines that a patch has broken, and the work that may repair them: a rollback, or a patch with a newer version.
//!
//! INVARIANT I-82: the cluster takes a machine back by itself at most twice for each patch: by evidence, and then the rest.
//! A pause is hidden only while such a rollback is due or runs.

use std::collections::BTreeSet;

use rollcall_ident::{Feature, GroupName, NodeId, RolloutId};

use crate::model::answer::Rejection;
use crate::model::state::{Node, PauseCause, Phase, RolloutStatus, State, Step};
use crate::model::task::{Harm, Job, MachineRepair, PatchJob, PatchRollback, Remedy, Task, TaskRejection};
use crate::model::testing::planted::{Planted, is_planted};

/// BOUND: each entry looks at the broken machines of a paused patch. With more, the patch waits for a person.
pub(crate) const MAX_TAKEN_BACK: usize = 64;

impl Task {
    /// Whether the patch has broken the machine. Below feature level 10, only a failed step says so.
    #[must_use]
    pub fn has_broken(&self, node: NodeId) -> bool {
        let has_failed = |step: &Step| step.phase == Phase::Failed && step.is_changed_by_patch();
        self.machines.broken.contains_key(&node) || self.steps.get(&node).is_some_and(has_failed)
    }

    /// The groups that need not approve a rollback on these machines. The patch's approvals count for its broken ones.
    #[must_use]
    pub fn approvals_for_rollback(&self, nodes: &BTreeSet<NodeId>) -> BTreeSet<GroupName> {
        let is_repair = nodes.iter().all(|node| self.has_broken(*node));
        if is_repair { self.approved_groups.clone() } else { BTreeSet::new() }
    }

    /// The machines that a rollback of the patch takes. One that it has only restarted has nothing to take back.
    pub fn machines_with_packages(&self) -> impl Iterator<Item = NodeId> {
        let has_packages = |step: &&Step| step.is_changed_by_patch() && !self.packages_installed_by(step).is_empty();
        self.steps.values().filter(has_packages).map(|step| step.node)
    }

    /// The broken machines that nobody has skipped, and for which the patch thus pauses.
    pub(crate) fn machines_to_repair(&self) -> impl Iterator<Item = NodeId> {
        let is_open = |node: &NodeId| self.steps[node].phase != Phase::Skipped || self.steps[node].is_between_turns();
        let failed = self.failed.keys().filter(|node| !self.machines.broken.contains_key(node));
        self.machines.broken.keys().chain(failed).copied().filter(is_open)
    }

    /// Whether automatic rollbacks may still end the whole pause, so that it needs nobody.
    #[must_use]
    pub fn awaits_own_rollback(&self) -> bool {
        let is_in_hand = |node| self.machines.broken.get(&node).is_some_and(|damage| damage.remedy != Remedy::Person);
        self.status == RolloutStatus::Paused
            && (1..=MAX_TAKEN_BACK).contains(&self.machines.broken.len())
            && self.pause_causes.iter().all(|cause| is_for_damage(*cause))
            && self.machines_to_repair().next().is_some()
            && self.machines_to_repair().all(is_in_hand)
    }

    /// What a step must know that repairs this machine of the patch.
    #[must_use]
    pub fn repair_of(&self, state: &State, node: NodeId) -> Option<MachineRepair> {
        let step = self.steps.get(&node).filter(|_| self.has_broken(node))?;
        let last_rollback = self.machines.broken.get(&node).and_then(|damage| state.step_in(damage.rollback?, node));
        Some(MachineRepair {
            patch: step.machine().repair.map_or(self.id, |earlier| earlier.patch),
            reboots: step.reboots > 0 || last_rollback.is_some_and(|rollback| rollback.reboots > 0),
        })
    }
}

/// Whether a repair of the broken machines ends a pause with this cause.
pub(crate) fn is_for_damage(cause: PauseCause) -> bool {
    matches!(cause, PauseCause::StepFailed | PauseCause::MemberUnhealthy)
}

/// What a machine waits for that the patch has just broken.
pub(crate) fn first_remedy(state: &State, patch: &Task, node: &Node, harm: Harm) -> Remedy {
    let step = &patch.steps[&node.id];
    let goes_back = harm == Harm::OfPackages
        && patch.target.rolls_back_on_failure()
        && patch.is_active()
        && state.is_patch_of_running_occurrence(patch.id)
        && node.knows(if state.has(Feature::OneWayBack) { Feature::OneWayBack } else { Feature::PatchRollbacks })
        && node.session().is_some()
        && !step.was_killed
        && step.machine().repair.is_none()
        && (!step.machine().has_had_rollback || is_planted(Planted::RollbackLoop));
    if goes_back { Remedy::DueRollback { follows_evidence: true } } else { Remedy::Person }
}

impl State {
    /// The patch that a rollback names, and its job.
    ///
    /// # Errors
    /// It is unknown, is no patch, or still runs.
    pub fn patch_to_take_back(&self, rollback: &PatchRollback) -> Result<(&Task, &PatchJob), Rejection> {
        let rollout = rollback.patch;
        let other = |what: String| Err(TaskRejection::NotAPatch { rollout, what }.into());
        let Some(task) = self.tasks.get(&rollout) else {
            let of_group = self.rollouts.get(&rollout).ok_or(Rejection::UnknownRollout(rollout))?;
            return other(format!("a rollout of the group {}", of_group.group));
        };
        match &*task.target {
            Job::Patch(job) if job.rollback.is_some() => other("itself a rollback".to_owned()),
            Job::Patch(_) if task.is_active() && task.status != RolloutStatus::Paused => {
                Err(TaskRejection::PatchStillRuns(rollout).into())
            }
            Job::Patch(job) => Ok((task, job)),
            Job::Run(_) | Job::RunNow(_) | Job::Drain(_) => other(format!("a {}", task.kind)),
        }
    }

    /// The rollbacks of the patch that are active.
    pub(crate) fn rollbacks_of(&self, patch: RolloutId) -> impl Iterator<Item = &Task> {
        let is_its = move |task: &&Task| task.target.rollback().is_some_and(|rollback| rollback.patch == patch);
        self.open_tasks().filter(is_its).filter(|task| task.is_active())
    }
}
