//! What a node has done for its tasks. The journal is stored as a whole, so never edit or reorder released fields or variants.

use bincode::{Decode, Encode};
use rollcall_ident::{BootId, Fence, GroupName, RolloutId};

use super::{JobKind, PatchPlan, TaskFailure, TaskFault, TaskId, TaskOutcome};
use crate::Instance;

/// BOUND: the records of ended tasks. Those of runs keep a restored cluster from repeating a command.
const KEPT_RUNS: usize = 1000;
const KEPT_OTHERS: usize = 8;

/// BOUND: the starts of one installation. A package that crashes the machine must not do so forever.
const MAX_STARTS: u32 = 4;

/// The tries for which the node has accepted a grant.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct TaskJournal {
    /// The highest fence.
    pub fence: Fence,
    /// In the order of their latest grants.
    pub records: Vec<TaskRecord>,
}

/// One try.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct TaskRecord {
    /// The task, and the try.
    pub id: TaskId,
    /// The kind of its job.
    pub kind: JobKind,
    /// Its latest grant.
    pub fence: Fence,
    /// What a patch does under that grant.
    pub plan: Option<PatchPlan>,
    /// How far the job is.
    pub progress: Progress,
}

/// How far a job is.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[expect(clippy::large_enum_variant, reason = "a machine has one job at a time")]
pub enum Progress {
    /// Nothing has started.
    Open,
    /// The command or the installation may have started.
    Working {
        /// The boot in which it has.
        boot_id: BootId,
        /// 1, unless an installation was resumed.
        start_count: u32,
    },
    /// The installation has ended without an outcome.
    Interrupted {
        /// As in `Working`.
        start_count: u32,
    },
    /// The command or the installation has succeeded, and these restarts follow.
    Worked(Vec<OwedRestart>),
    /// The job has ordered a reboot.
    Rebooting {
        /// The boot that is to end.
        from: BootId,
        /// The kernel that must run afterwards.
        kernel: Option<String>,
        /// How the command that ordered it has failed.
        failure: Option<TaskFailure>,
    },
    /// The job is over.
    Ended(TaskOutcome),
}

/// A service that a job restarts.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct OwedRestart {
    /// Its group.
    pub group: GroupName,
    /// Its process when the work ended.
    pub instance: Option<Instance>,
}

/// The result of a [`super::TaskAction`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TaskEvent {
    /// The node accepts a grant. With a plan, a patch begins anew.
    Accepted(JobKind, Fence, Option<PatchPlan>),
    /// The node has stored a grant, but can't do the job.
    Refused(JobKind, Fence, TaskFailure),
    /// The process is about to start in this boot. A patch may have a newer plan.
    Begun(BootId, Option<PatchPlan>),
    /// The process is gone, and has left no outcome.
    Interrupted,
    /// See [`Progress::Worked`].
    Worked(Vec<OwedRestart>),
    /// The job orders a reboot.
    RebootBegun {
        /// The present boot.
        from: BootId,
        /// The kernel that must run afterwards.
        kernel: Option<String>,
        /// How the command has failed.
        failure: Option<TaskFailure>,
        /// What a patch has done, with the cause of the reboot.
        plan: Option<PatchPlan>,
    },
    /// The machine stays up.
    RebootCancelled,
    /// The job is over.
    Ended(TaskOutcome),
}

impl OwedRestart {
    /// Whether it is still owed while `running` is the service's process. Any later process counts as the restart.
    #[must_use]
    pub fn is_due(&self, running: Option<&Instance>) -> bool {
        running.is_none() || running == self.instance.as_ref()
    }
}

impl TaskJournal {
    /// The record of a try.
    #[must_use]
    pub fn get(&self, id: TaskId) -> Option<&TaskRecord> {
        self.records.iter().find(|record| record.id == id)
    }

    pub(super) fn apply(&mut self, id: TaskId, event: TaskEvent) {
        if let TaskEvent::Accepted(kind, fence, _) | TaskEvent::Refused(kind, fence, _) = event {
            let earlier = self.records.iter().position(|record| record.id == id).map(|it| self.records.remove(it));
            let record = earlier.unwrap_or(TaskRecord { id, kind, fence, plan: None, progress: Progress::Open });
            self.records.push(TaskRecord { fence, ..record });
            self.fence = self.fence.max(fence);
        }
        if let Some(record) = self.records.iter_mut().find(|record| record.id == id) {
            record.apply(event);
        }
    }

    pub(super) fn forget_old(&mut self, is_ordered: impl Fn(RolloutId) -> bool) {
        let mut run_count = 0;
        let mut other_count = 0;
        self.records.reverse();
        self.records.retain(|record| {
            let is_run = record.kind == JobKind::Run;
            let (count, limit) = if is_run { (&mut run_count, KEPT_RUNS) } else { (&mut other_count, KEPT_OTHERS) };
            *count += 1;
            *count <= limit || is_ordered(record.id.rollout)
        });
        self.records.reverse();
    }
}

impl TaskRecord {
    pub(super) fn is_rebooting_from(&self, boot_id: BootId) -> bool {
        matches!(self.progress, Progress::Rebooting { from, .. } if from == boot_id)
    }

    /// Whether a later grant lets the patch begin anew. Otherwise it continues, or repeats its outcome.
    pub(super) fn begins_anew(&self) -> bool {
        let is_unfinished = matches!(
            self.progress,
            Progress::Open | Progress::Interrupted { .. } | Progress::Ended(TaskOutcome::NeedsTurn(_))
        );
        self.kind == JobKind::Patch && is_unfinished
    }

    fn apply(&mut self, event: TaskEvent) {
        let failed = |failure| Progress::Ended(TaskOutcome::Failed(failure));
        let (progress, plan) = match (event, &self.progress) {
            // A turn that only restarts or reboots completes the installation of the one before, and reports that too.
            (TaskEvent::Accepted(_, _, Some(plan)), Progress::Ended(TaskOutcome::NeedsTurn(earlier)))
                if plan.changes.is_empty() =>
            {
                let plan = PatchPlan { changes: earlier.changes.clone(), more_changes: earlier.more_changes, ..plan };
                (Progress::Open, Some(plan))
            }
            (TaskEvent::Accepted(_, _, Some(plan)), _) if self.begins_anew() => (Progress::Open, Some(plan)),
            (TaskEvent::Accepted(..), _) => return,
            (TaskEvent::Refused(_, _, failure), _) => (failed(failure), None),
            (TaskEvent::Begun(boot_id, plan), Progress::Interrupted { start_count }) => {
                (Progress::Working { boot_id, start_count: start_count + 1 }, plan)
            }
            (TaskEvent::Begun(boot_id, plan), _) => (Progress::Working { boot_id, start_count: 1 }, plan),
            (TaskEvent::Interrupted, _) => (self.after_interruption(), None),
            (TaskEvent::Worked(restarts), _) => (Progress::Worked(restarts), None),
            (TaskEvent::RebootBegun { from, kernel, failure, plan }, _) => {
                (Progress::Rebooting { from, kernel, failure }, plan)
            }
            (TaskEvent::RebootCancelled, Progress::Rebooting { failure: Some(failure), .. }) => {
                (failed(failure.clone()), None)
            }
            (TaskEvent::RebootCancelled, _) => (Progress::Worked(Vec::new()), None),
            (TaskEvent::Ended(outcome), _) => (Progress::Ended(outcome), None),
        };
        self.progress = progress;
        self.plan = plan.or(self.plan.take());
    }

    fn after_interruption(&self) -> Progress {
        let failure = match (self.kind, &self.progress) {
            (JobKind::Patch, &Progress::Working { start_count, .. }) if start_count < MAX_STARTS => {
                return Progress::Interrupted { start_count };
            }
            (JobKind::Patch, _) => TaskFailure::new(
                TaskFault::InstallFailed,
                format!("the installation was interrupted {MAX_STARTS} times"),
            ),
            (JobKind::Run | JobKind::Drain, _) => TaskFailure::of_lost_command(),
        };
        Progress::Ended(TaskOutcome::Failed(failure))
    }
}
