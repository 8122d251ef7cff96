//! What the machines and the operator tell the judge about single members.

use rollcall_ident::{Fence, ReleaseIdent, RolloutId};
use rollcall_rollout::Stage;
use rollcall_steps::Hook;

use super::serving::Verdict;
use super::{Condition, Culprit, Inner, Judge, NO_GROUP, PatchLevel, Trail, Violation};
use crate::groups::GROUPS;
use crate::in_place::differ_only_in_hooks;
use crate::placement::{Place, Statement};

impl Judge {
    /// Records the true condition of this group's member.
    pub fn observed(&self, node: &str, condition: Condition) {
        let Inner { serving, needs, at_ms, .. } = &mut *self.lock();
        serving[self.group].observed(node, condition);
        needs.observed(self.group, node, condition, *at_ms);
    }

    /// Records what a node's services say about their sets from now on.
    pub fn says(&self, node: &str, says: &Statement) {
        let Inner { serving, trails, .. } = &mut *self.lock();
        serving[..NO_GROUP].iter_mut().for_each(|serving| serving.says(node, says));
        trails.iter_mut().filter_map(Trail::placement).for_each(|trail| trail.places.says(node, says));
    }

    /// Records a node's new labels.
    pub fn relabelled(&self, node: &str, place: &Place) {
        let Inner { serving, trails, .. } = &mut *self.lock();
        serving[..NO_GROUP].iter_mut().for_each(|serving| serving.relabelled(node, place));
        trails.iter_mut().filter_map(Trail::placement).for_each(|trail| trail.places.relabelled(node));
    }

    /// Judges the start of a member's `drain`.
    pub fn drains(&self, node: &str, fence: Fence) {
        self.takes(node, fence, Stage::Drain);
        self.expect_silence(node, fence);
    }

    /// Judges the start of a member's stop, or of a command or a reboot on its machine.
    pub fn stops(&self, node: &str, fence: Fence) {
        self.takes(node, fence, Stage::Act);
        let found = self.lock().occurrences.stops(node, fence);
        found.into_iter().for_each(|violation| self.report(violation));
    }

    fn takes(&self, node: &str, fence: Fence, stage: Stage) {
        let verdict = self.lock().serving[self.group].takes(node, fence, stage);
        match verdict {
            Verdict::Allowed(counter) => self.count(counter),
            Verdict::Violated(violation) => self.report(violation),
        }
    }

    /// Judges the start of a member's `undrain`.
    pub fn undrains(&self, node: &str) {
        if let Some(fence) = self.drained_under(node) {
            self.report(Violation::new("I-58", format_args!("{node} undrains, although {fence} has left it drained")));
        }
    }

    /// The grant under which `node drain` has left the node drained, unless that was before a restore.
    #[must_use]
    pub fn drained_under(&self, node: &str) -> Option<Fence> {
        let Inner { jobs, restored_at, .. } = &*self.lock();
        jobs.drained_under(node).filter(|fence| restored_at.is_none_or(|revision| revision.0 < fence.0))
    }

    /// Records the true versions of a machine's packages.
    pub fn patched_to(&self, node: &str, level: PatchLevel) {
        self.lock().jobs.observed(node, level);
    }

    /// Judges the start of a task's command or installation.
    pub fn job_begins(&self, node: &str, task: RolloutId) {
        self.lock().witnesses[0].job_begins(node);
        self.jobs(|jobs| jobs.begins(node, task));
        let now_ms = self.now_ms();
        let found = self.lock().nights.installs(node, now_ms);
        found.into_iter().for_each(|violation| self.report(violation));
    }

    /// Records that a member's `undrain` has not succeeded.
    pub fn undrain_failed(&self, node: &str, fence: Fence) {
        let Inner { witnesses, serving, .. } = &mut *self.lock();
        witnesses[self.group].undrain_failed(node);
        serving[self.group].undrain_failed(node, fence);
    }

    /// Records that a task, or the packages of another group's step, have broken this group's member.
    pub fn broken_by_packages(&self, node: &str, rollout: RolloutId, fence: Fence) {
        let Inner { neighbours, serving, .. } = &mut *self.lock();
        if serving[self.group].was_healthy_at_b(node, fence) {
            neighbours[self.group].broken(node, rollout);
        }
    }

    /// Records a good health sample of this group's member.
    pub fn passed_check(&self, node: &str) {
        let Inner { neighbours, harms, .. } = &mut *self.lock();
        neighbours[self.group].passed_check(node);
        harms.passed_check(node, self.group);
    }

    /// Records that a command has broken this group's member.
    pub fn broken_by(&self, node: &str, culprit: Culprit) {
        self.lock().harms.broken(node, self.group, culprit);
    }

    /// Records the patch for which a unit of the machine fails, and when. `None` stands for its repair.
    pub fn unit_fails(&self, node: &str, failure: Option<(RolloutId, u64)>) {
        self.lock().harms.unit_fails(node, failure);
    }

    /// Records that a task has killed a service that was slow to stop.
    pub fn killed(&self, node: &str, task: RolloutId) {
        self.count("services killed by tasks");
        self.lock().harms.killed(node, task);
    }

    /// Records that a machine answers nothing until its agent starts again.
    pub fn lost_power(&self, node: &str) {
        let Inner { serving, at_ms, .. } = &mut *self.lock();
        serving.iter_mut().for_each(|serving| serving.is_silent(node, Some(*at_ms)));
    }

    /// Records that a node's agent starts.
    pub fn agent_starts(&self, node: &str) {
        self.lock().serving.iter_mut().for_each(|serving| serving.is_silent(node, None));
    }

    /// Records that a member's hook has succeeded. `ready-to-update` and `drain` each precede a commit point.
    pub fn hook_succeeded(&self, node: &str, fence: Fence, hook: Hook) {
        let Inner { serving, occurrences, at_ms, .. } = &mut *self.lock();
        match hook {
            Hook::ReadyToUpdate => serving[self.group].agrees(node, (fence, Stage::Drain), *at_ms),
            Hook::Drain => {
                serving[self.group].agrees(node, (fence, Stage::Act), *at_ms);
                occurrences.drained(node, fence, *at_ms);
            }
            _ => {}
        }
    }

    /// Records what a member runs when its agent starts. Only the first time counts.
    pub fn joins_with(&self, node: &str, release: &ReleaseIdent) {
        self.lock().versions[self.group].joins_with(node, release);
    }

    /// Judges a swap of hooks, which installs nothing.
    pub fn swaps(&self, node: &str, from: &ReleaseIdent, to: &ReleaseIdent) {
        self.count("swaps");
        self.note(node, format_args!("swaps from {from} to {to}"));
        let group = GROUPS[self.group];
        if !differ_only_in_hooks(group.index_of(from), group.index_of(to)) {
            self.report(Violation::new("I-68", format_args!("{node} swaps to {to}, and has the packages of {from}")));
        }
        let Inner { witnesses, versions, .. } = &mut *self.lock();
        witnesses[self.group].swapped(node);
        versions[self.group].swaps(node);
    }

    /// Judges the start of a member's process. `step` is its last one.
    pub fn starts(&self, node: &str, release: &ReleaseIdent, step: Option<(RolloutId, Fence)>) {
        self.show_start_to_monitoring(node, release, step);
        let found = self.lock().versions[self.group].starts(node, release, step);
        found.into_iter().for_each(|violation| self.report(violation));
    }
}
