//! Records the machines that a patch has broken, and ends its pause once other work has repaired them.

use std::collections::BTreeSet;

use rollcall_ident::{Feature, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Cause, Reason, WaitingOn};
use crate::model::disruption::Affected;
use crate::model::state::{Node, PauseCause, Phase, RolloutStatus, SkipCause, State};
use crate::model::task::{Damage, Harm, Job, JobKind, PatchWait, Remedy, Task};
use crate::rules::releases::package_order::is_surely_newer;
use crate::rules::work::aftermath::machine_gone_bad;
use crate::rules::work::repairs::{first_remedy, is_for_damage};
use crate::rules::work::suspects::{lacks_version, versions_under_suspicion};

impl Transition<'_> {
    /// The first harm decides what the machine waits for. A later one of another kind needs a person.
    pub(super) fn note_damage(&mut self, id: RolloutId, node: NodeId, why: &Reason, harm: Harm) {
        if !self.state.has(Feature::PatchRollbacks) {
            return;
        }
        let patch = &self.state.tasks[&id];
        let damage = match patch.machines.broken.get(&node) {
            Some(_) if harm == Harm::OfPackages => return,
            Some(known) => Damage { remedy: Remedy::Person, ..known.clone() },
            None => {
                let remedy = first_remedy(self.state, patch, &self.state.nodes[&node], harm);
                Damage { why: why.clone(), remedy, rollback: None }
            }
        };
        self.put_damage(id, node, Some(damage));
        if harm == Harm::OfPackages {
            self.ask_first_in_next_round(id, node);
        }
    }

    pub(super) fn put_damage(&mut self, id: RolloutId, node: NodeId, damage: Option<Damage>) {
        if self.state.tasks[&id].machines.broken.get(&node) != damage.as_ref() {
            let revision = self.revision;
            let patch = self.task_mut(id);
            patch.machines.broken.put(node, damage);
            // The concern follows the changes of its patch.
            patch.modified_revision = revision;
        }
    }

    /// A person's `resume` says that the machines are well which have broken after their turns.
    pub(super) fn forget_later_damage(&mut self, id: RolloutId) {
        let patch = self.state.tasks[&id].clone();
        for node in patch
            .machines
            .broken
            .keys()
            .filter(|node| patch.steps[node].failures == 0 || patch.steps[node].phase == Phase::Succeeded)
        {
            self.put_damage(id, *node, None);
        }
    }

    /// Makes the step answer for all that the patch `broken` has left unverified on its machine.
    pub(super) fn begin_repair(&mut self, id: RolloutId, node: NodeId, broken: RolloutId) {
        let patch = &self.state.tasks[&broken];
        let Some(repair) = patch.repair_of(self.state, node) else { return };
        let earlier = &patch.steps[&node];
        let groups = earlier.neighbours.keys().chain(&earlier.machine().verified);
        let neighbours = groups.map(|group| (group.clone(), Affected::default())).collect();
        let step = self.step_mut(id, node);
        step.neighbours = neighbours;
        // Its turn verifies the machine even if nothing is left to install.
        step.is_disturbed = true;
        step.machine_mut().repair = Some(repair);
    }

    /// Lets a new patch take the broken machines for which it has a fix.
    pub(super) fn begin_repairs_by_fixes(&mut self, id: RolloutId) {
        let task = &self.state.tasks[&id];
        if self.state.has(Feature::PatchRollbacks) && task.machines.terms.keeps_going {
            machines_with_a_fix(self.state, task)
                .into_iter()
                .for_each(|(node, broken)| self.begin_repair(id, node, broken));
        }
    }

    /// The paused patch whose broken machine this step gives newer versions.
    fn patch_repaired_by(&self, id: RolloutId, node: NodeId) -> Option<RolloutId> {
        let task = &self.state.tasks[&id];
        let repair = task.steps[&node].machine().repair.filter(|_| task.target.rollback().is_none())?;
        let broken = self.state.tasks.get(&repair.patch)?;
        let is_waiting =
            broken.status == RolloutStatus::Paused && broken.machines_to_repair().any(|other| other == node);
        is_waiting.then_some(broken.id)
    }

    /// Follows a step that has succeeded.
    pub(super) fn note_machine_well(&mut self, id: RolloutId, node: NodeId) {
        self.put_damage(id, node, None);
        self.pass_retries(id, node);
        let Some(broken) = self.patch_repaired_by(id, node) else { return };
        self.settle_broken_step(broken, node, SkipCause::Repaired);
        if self.undecided_suspects(broken).is_some() && self.state.tasks[&broken].machines.broken.is_empty() {
            let step = self.step(id, node).clone();
            self.free_proven_suspects(
                broken,
                |it| !lacks_version(&step, it),
                Cause::RunsWellAfter { rollout: id }.into(),
            );
        }
        self.keep_suspects(broken);
        if self.state.tasks[&broken].machines.broken.is_empty() && self.state.tasks[&broken].failed.is_empty() {
            self.note_that_nobody_is_needed(broken);
        }
        // A plain patch would go on with the bad version.
        let goes_on = self.state.tasks[&broken].machines.terms.keeps_going;
        self.end_pause_for_damage(broken, (!goes_on).then(|| Cause::RepairedBy { rollout: id }.into()));
    }

    /// Leaves a machine for later that is still broken with the newer versions, and returns whether it has. The earlier
    /// patch's pause tells of it already, and the machine's other new versions have had no fair try.
    pub(super) fn leave_if_not_repaired(&mut self, id: RolloutId, node: NodeId, why: &Reason, harm: Harm) -> bool {
        let Some(broken) = self.patch_repaired_by(id, node).filter(|_| harm == Harm::OfPackages) else { return false };
        let member = &self.state.nodes[&node];
        let earlier = versions_under_suspicion(&self.state.tasks[&broken], member);
        let earlier: BTreeSet<&String> = earlier.iter().map(|version| &version.name).collect();
        let mut suspects = versions_under_suspicion(&self.state.tasks[&id], member);
        suspects.retain(|version| earlier.contains(&version.name) || !self.step(id, node).machine().blamed.is_empty());
        let wait = PatchWait::Setback { node: member.name.clone(), why: Cause::StillBroken.because(why.causes()) };
        self.leave_for_later(id, node, WaitingOn::Patch(wait));
        self.add_suspects(id, node, suspects, why);
        self.keep_suspects(id);
        true
    }

    /// Ends the patch's work on a machine that other work has made well.
    pub(super) fn settle_broken_step(&mut self, id: RolloutId, node: NodeId, cause: SkipCause) {
        self.put_damage(id, node, None);
        self.task_mut(id).machines.unit_checks.broken.take_if(|(broken, _)| *broken == node);
        let phase = self.step(id, node).phase;
        if self.state.tasks[&id].is_active() && matches!(phase, Phase::Failed | Phase::Queued) {
            self.skip_task_step(id, node, cause);
        }
    }

    /// Once no machine waits for a repair, the patch goes on, or stops for the reason that is given.
    pub(super) fn end_pause_for_damage(&mut self, id: RolloutId, stops_because: Option<Reason>) {
        let patch = &self.state.tasks[&id];
        if !patch.is_active() || patch.machines_to_repair().next().is_some() {
            return;
        }
        if let Some(why) = stops_because {
            return self.end_task(id, RolloutStatus::Stopped, why);
        }
        let is_unwell = machine_gone_bad(self.state, patch).is_some() || patch.machines.unit_checks.broken.is_some();
        self.unpause_task(id, |cause| is_for_damage(cause) && !(is_unwell && cause == PauseCause::MemberUnhealthy));
    }
}

/// The broken machines of paused patches for which this one has a newer version of a suspect package, each with that patch.
fn machines_with_a_fix(state: &State, task: &Task) -> Vec<(NodeId, RolloutId)> {
    let Job::Patch(job) = &*task.target else { return Vec::new() };
    let is_paused_patch = |other: &&Task| {
        other.kind == JobKind::Patch && other.status == RolloutStatus::Paused && other.target.rollback().is_none()
    };
    let sets = job.sets_with_fixes();
    let has_fix = |broken: &Task, node: &Node| {
        let barred = state.barred_versions_on(node);
        versions_under_suspicion(broken, node).iter().any(|old| {
            let new = sets.get(&old.platform).and_then(|versions| versions.get(&old.name));
            let is_barred = |new: &String| barred.get(&old.name).is_some_and(|versions| versions.contains(new));
            new.is_some_and(|new| is_surely_newer(new, &old.version) && !is_barred(new))
        })
    };
    let mut found = Vec::new();
    for broken in state.open_tasks().filter(is_paused_patch).filter(|other| !other.awaits_own_rollback()) {
        let candidates = broken.machines_to_repair().filter(|id| task.steps.contains_key(id) && broken.has_broken(*id));
        let able = candidates.filter_map(|id| state.nodes.get(&id)).filter(|node| node.knows(Feature::PatchRollbacks));
        found.extend(able.filter(|node| has_fix(broken, node)).map(|node| (node.id, broken.id)));
    }
    found
}
