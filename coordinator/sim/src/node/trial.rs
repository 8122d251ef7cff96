//! The trial of a new kernel. As a fault, the kernel does not boot, or the agent gives it up and reboots again.

use std::time::Duration;

use rollcall_ident::{Millis, TrialFailure};
use rollcall_steps::{KernelFallback, PatchJob, TaskEvent, TaskFault, TaskId, TaskOutcome};
use tokio::time::sleep;

use super::agent::Agent;
use super::system::{Package, System};
use super::tasks::failure;

const DEADLINE: Millis = Millis::from_secs(10);

/// BOUND: how long the agent waits for what the machine has served.
const LONGEST_WAIT_MS: u64 = 4_000;

/// A trial that is going to fail.
#[derive(Debug, Clone, Copy)]
pub struct FailingTrial {
    /// The kernel that the fallback boots.
    pub old_kernel: u32,
    id: TaskId,
    failure: TrialFailure,
}

impl System {
    /// What a kernel that does not boot adds to the next reboot.
    #[must_use]
    pub fn failed_boot_ms(&self) -> u64 {
        let hangs = self.failing_trial.is_some_and(|trial| trial.failure == TrialFailure::NoBoot);
        if hangs && self.is_pinned() { DEADLINE.0 } else { 0 }
    }

    fn arm_trial(&mut self, id: TaskId) {
        let failure = self.draw_trial_end();
        let old_kernel = self.booted[Package::Kernel];
        self.failed_kernel = (failure == Some(TrialFailure::NoBoot)).then_some(self.installed[Package::Kernel]);
        self.failing_trial = failure.map(|failure| FailingTrial { old_kernel, id, failure });
    }

    fn runs_failing_kernel(&self, id: TaskId) -> bool {
        self.failing_trial.is_some_and(|trial| trial.id == id)
            && self.booted[Package::Kernel] == self.installed[Package::Kernel]
    }
}

impl Agent {
    /// Whether a new kernel is due, and has a fallback. In a run without failing trials, some turns have none.
    fn tries_kernel(&self, id: TaskId, job: &PatchJob) -> bool {
        let has_fallback = self.system(|system| system.is_pinned() || !system.trial_ends.is_empty())
            || !self.record_of(id).fence.0.is_multiple_of(4);
        let is_due = self.system(|system| system.reboot_cause(&job.rules)) == Some(Package::Kernel);
        is_due && has_fallback && job.rules.guards.is_some()
    }

    /// Call it before a patch orders its reboot.
    pub(super) fn arm_trial(&self, id: TaskId, job: &PatchJob) {
        if self.tries_kernel(id, job) {
            self.judge.count("trials of kernels");
            self.system(|system| system.arm_trial(id));
            self.change(|sequence| sequence.tasks.note_trial(id, Some(DEADLINE)));
        }
    }

    /// Ends the patch after its reboot, or orders the reboot into the old kernel.
    pub(super) async fn judge_reboot(&self, id: TaskId) {
        if !self.system(|system| system.runs_failing_kernel(id)) {
            return self.end_job(id, self.outcome_of_reboot(id)).await;
        }
        sleep(Duration::from_millis(self.system(|system| system.draw(LONGEST_WAIT_MS)))).await;
        self.judge.count("reboots into the old kernel");
        self.system(|system| system.failed_kernel = Some(system.installed[Package::Kernel]));
        let from = self.machine.borrow().boot_id();
        self.record(id, TaskEvent::RebootBegun { from, kernel: None, failure: None, plan: None }).await;
    }

    /// A machine that still runs its old kernel has fallen back, or has had no trial.
    fn outcome_of_reboot(&self, id: TaskId) -> TaskOutcome {
        let job = self.patch_job(id);
        let record = self.record_of(id);
        let trial = self.system(|system| system.failing_trial.take());
        if self.system(|system| system.reboot_cause(&job.rules)).is_none() {
            return TaskOutcome::Done(record.plan);
        }
        if !self.tries_kernel(id, &job) {
            return TaskOutcome::Failed(failure(TaskFault::WrongKernel));
        }
        let version = self.system(|system| *system.failed_kernel.insert(system.installed[Package::Kernel]));
        self.judge.count("kernels that fall back");
        self.judge.jobs(|jobs| {
            jobs.kernels.fell_back(&self.name, record.fence, version);
            None
        });
        let fallback = KernelFallback {
            release: version.to_string(),
            packages: vec![(Package::Kernel.to_string(), version.to_string())],
            failure: trial.map_or(TrialFailure::NoBoot, |trial| trial.failure),
            old_kernel_fails_alike: false,
        };
        TaskOutcome::FellBack(record.plan.unwrap_or_default(), fallback)
    }
}
