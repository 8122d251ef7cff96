//! What the node tells the cluster about its tasks.

use bincode::{Decode, Encode};
use rollcall_ident::{BootId, Fence, GroupName, Millis, Revision, TrialFailure};

use super::{PatchPlan, Progress, TaskId, TaskLane, TaskOrder, Tasks, UnitAnswer, Warnings};
use crate::Stage;

/// Whether and how the node takes part in tasks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskSupport {
    /// The node accepts tasks.
    pub is_managed: bool,
    /// Such as `debian-12/amd64`. Empty without apt and dnf.
    pub platform: String,
    /// Its turns check no risks, and compare nothing outside its groups.
    pub lacks_systemd: bool,
}

/// An answer to a [`TaskOrder`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskReport {
    /// As in the order.
    pub id: TaskId,
    /// That of the turn, or zero.
    pub fence: Fence,
    /// What the cluster lacks.
    pub news: TaskNews,
    /// With [`TaskNews::Ended`]: the groups whose service was killed when this try stopped it.
    pub killed_groups: Vec<GroupName>,
}

impl TaskReport {
    /// Whether the cluster needs `earlier` no longer. A wait says nothing about the job's progress.
    pub(crate) fn replaces(&self, earlier: &Self) -> bool {
        let is_wait = |report: &Self| matches!(report.news, TaskNews::Waits(_));
        self.id.rollout == earlier.id.rollout && is_wait(self) == is_wait(earlier)
    }
}

/// The content of a [`TaskReport`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TaskNews {
    /// The patch is planned and downloaded.
    Planned(PatchPlan),
    /// The fence is stored, and a patch is planned again.
    Accepted(Option<PatchPlan>),
    /// The job has ordered a reboot.
    Rebooting,
    /// It has ordered one that tries a new kernel, with this deadline for the network.
    TriesKernel(Millis),
    /// The job is over, or a patch can't be prepared.
    Ended(TaskOutcome),
    /// The answer to this request to check the units.
    UnitsChecked(Revision, UnitAnswer),
    /// What the job waits for on the machine. It is empty when that wait has ended.
    Waits(String),
}

/// How a job has ended. Released variants are stored on disks, so never edit or reorder them.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum TaskOutcome {
    /// It has succeeded. A patch says what it has done.
    Done(Option<PatchPlan>),
    /// It has failed.
    Failed(TaskFailure),
    /// The patch needs a turn that covers this plan.
    NeedsTurn(PatchPlan),
    /// The patch has done this, but the machine runs its old kernel again.
    FellBack(PatchPlan, KernelFallback),
}

/// The failed trial of a new kernel.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct KernelFallback {
    /// That of the new kernel.
    pub release: String,
    /// The names and versions of its image, and of the kernel's packages that need that.
    pub packages: Vec<(String, String)>,
    /// What has happened.
    pub failure: TrialFailure,
    /// The old kernel would have failed the same trial.
    pub old_kernel_fails_alike: bool,
}

/// Why a job has failed.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct TaskFailure {
    /// The kind of failure.
    pub fault: TaskFault,
    /// The failure in words.
    pub detail: String,
    /// The end of the package manager's output. Empty for a run.
    pub output: String,
    /// That of a run's command.
    pub exit_code: Option<i32>,
    /// The changed packages from the source packages whose scripts have failed. The journal does not store them.
    pub blamed_packages: Warnings,
}

/// Why a step of a patch or a run has failed. Apply the remedy, and then retry or skip the machine.
///
/// Released variants are stored on disks, so never edit or reorder them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum TaskFault {
    /// The machine can't plan or download the patch. A mirror is down, a version is withdrawn, or `/boot` is full. Nothing has
    /// changed on it. Remedy: Fix the named cause. For a withdrawn version, stop the patch and start a new one.
    NotPrepared,
    /// The package manager has failed, or has reached `--timeout`, or a script must stop a service that was not drained.
    /// Remedy: Read its output, and repair the package. For such a script, only retry.
    InstallFailed,
    /// A service or a unit has not come back, or a service's `preflight` has refused its restart or the reboot. Remedy: Read
    /// the named unit's log, and repair the unit or its configuration.
    RestartFailed,
    /// Something that should have restarted still uses a replaced file. Remedy: Restart it, or start a new patch with
    /// `--no-restart`.
    StaleFiles,
    /// The machine has booted another kernel than the expected one. It does not reboot again. Remedy: Check the boot loader.
    WrongKernel,
    /// `reboot_command` did not reboot the machine, or a lock of `systemd-inhibit` has blocked the reboot for too long. Remedy:
    /// Fix the command or end that lock, or reboot by hand.
    RebootFailed,
    /// The command could not start, or has not exited with 0. Remedy: Read its output. A retry runs it again.
    CommandFailed,
    /// The command has reached `--timeout`, and was killed. Remedy: Check what it has left half done.
    CommandTimeout,
    /// Rollcall can't tell whether the command has finished. The machine went down during it, or the cluster was restored from
    /// an earlier state. Remedy: Check whether the command has done its work. Skip the machine if it has.
    UnknownOutcome,
    /// A unit, a container, a listener or a site from before the turn is not back. Remedy: Read its log, and repair it. If the
    /// loss is meant, retry with the `--accept` that the failure names.
    UnitFailed,
    /// The service might not come back from its restart, so nothing has stopped. Remedy: Remove the named cause, or retry with
    /// the `--accept` that the failure names.
    Risk,
}

impl TaskFailure {
    /// A failure without output and exit code.
    #[must_use]
    pub fn new(fault: TaskFault, detail: impl Into<String>) -> Self {
        Self {
            fault,
            detail: detail.into(),
            output: String::new(),
            exit_code: None,
            blamed_packages: Warnings::default(),
        }
    }

    /// The failure of a command whose exit code was never stored.
    #[must_use]
    pub fn of_lost_command() -> Self {
        let detail = "the command may have run, but the machine or its process ended before its exit code was stored";
        Self::new(TaskFault::UnknownOutcome, detail)
    }
}

impl TaskFault {
    /// Its name in the API.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::NotPrepared => "not_prepared",
            Self::InstallFailed => "install_failed",
            Self::RestartFailed => "restart_failed",
            Self::StaleFiles => "stale_files",
            Self::WrongKernel => "wrong_kernel",
            Self::RebootFailed => "reboot_failed",
            Self::CommandFailed => "command_failed",
            Self::CommandTimeout => "command_timeout",
            Self::UnknownOutcome => "unknown_outcome",
            Self::UnitFailed => "unit_failed",
            Self::Risk => "risk",
        }
    }
}

impl Tasks {
    /// What the orders show that the cluster lacks. Send each report when it appears here, and again in each session.
    #[must_use]
    pub fn reports(&self, boot_id: BootId) -> Vec<TaskReport> {
        self.orders.iter().filter_map(|order| self.report_for(order, boot_id)).chain(self.wait_report()).collect()
    }

    /// ORDER: it follows the other reports, because each new phase of a step forgets the wait.
    fn wait_report(&self) -> Option<TaskReport> {
        let (fence, text) = self.wait.as_ref()?;
        let (order, _) = self.turn().filter(|(_, turn)| turn.fence == *fence)?;
        Some(TaskReport { id: order.id, fence: *fence, news: TaskNews::Waits(text.clone()), killed_groups: Vec::new() })
    }

    fn report_for(&self, order: &TaskOrder, boot_id: BootId) -> Option<TaskReport> {
        let news = self.unit_news(order).or_else(|| self.news_for(order, boot_id))?;
        let killed_groups = if matches!(news, TaskNews::Ended(_)) { self.killed_groups(order.id) } else { Vec::new() };
        let fence = order.turn.as_ref().map(|turn| turn.fence).unwrap_or_default();
        Some(TaskReport { id: order.id, fence, news, killed_groups })
    }

    fn news_for(&self, order: &TaskOrder, boot_id: BootId) -> Option<TaskNews> {
        let Some(turn) = &order.turn else {
            let news = match self.plan_of(order.id)?.clone() {
                Ok(plan) => TaskNews::Planned(plan),
                Err(failure) => TaskNews::Ended(TaskOutcome::Failed(failure)),
            };
            return Some(news);
        };
        let lane = order.job.lane();
        let Some(record) = self.journal_of(lane).get(order.id).filter(|record| record.fence == turn.fence) else {
            // The node never acts on such a turn, and nothing else ends it.
            let is_overtaken = lane == TaskLane::InTurn && turn.stage == Stage::Act && turn.fence < self.journal.fence;
            let detail = "the cluster was restored to an earlier turn, whose outcome this node no longer has";
            let news = TaskNews::Ended(TaskOutcome::Failed(TaskFailure::new(TaskFault::UnknownOutcome, detail)));
            return is_overtaken.then_some(news);
        };
        let news = match &record.progress {
            _ if turn.stage > Stage::Act => return None,
            // No service need drain for a job that has failed.
            Progress::Ended(failed @ TaskOutcome::Failed(_)) => TaskNews::Ended(failed.clone()),
            _ if !turn.is_accepted => TaskNews::Accepted(record.plan.clone()),
            _ if turn.stage < Stage::Act => return None,
            Progress::Ended(outcome) => TaskNews::Ended(outcome.clone()),
            _ if record.is_rebooting_from(boot_id) && !turn.is_rebooting => match self.trial {
                Some((id, deadline)) if id == order.id => TaskNews::TriesKernel(deadline),
                _ => TaskNews::Rebooting,
            },
            _ => return None,
        };
        Some(news)
    }
}
