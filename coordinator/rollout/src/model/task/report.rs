//! What agents report about tasks.

use std::sync::Arc;

use bincode::{Decode, Encode, record};
use rollcall_ident::{Fence, Millis, RolloutId, TrialFailure};

use super::PatchPlan;

/// What a node's agent can do for tasks.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TaskSupport {
    /// The node accepts them.
    pub is_managed: bool,
    /// Its platform. Empty without apt and dnf.
    pub platform: String,
    /// Its turns check no risks, and compare nothing outside its groups. Since feature level 11.
    pub lacks_systemd: bool,
}

record! { TaskSupport {
    required: [],
    optional: [1 is_managed, 2 platform, 3 lacks_systemd],
}}

/// An answer to a [`TaskOrder`](crate::TaskOrder).
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct TaskReport {
    /// The task.
    pub rollout: RolloutId,
    /// As in the order.
    pub retries: u32,
    /// The grant, or zero without a turn.
    pub fence: Fence,
    /// What has happened.
    pub progress: TaskProgress,
}

/// What has happened to a task's step on its machine.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum TaskProgress {
    /// The patch is planned and downloaded.
    Planned(Arc<PatchPlan>),
    /// The patch can't be prepared, or the job has failed.
    Failed(TaskFailure),
    /// The fence is stored, and a patch is planned again.
    Accepted(Option<Arc<PatchPlan>>),
    /// The job has ordered a reboot.
    Rebooting,
    /// The job has succeeded. A patch says what it has done.
    Done(Option<Arc<PatchPlan>>),
    /// The patch needs more than its turn covers.
    NeedsTurn(Arc<PatchPlan>),
    /// What the job waits for on its machine. It is empty when that wait has ended. Since feature level 9.
    Waits(String),
    /// The installation has failed in a script from the source packages of these. Since feature level 10.
    ScriptFailed(TaskFailure, Vec<String>),
    /// The job has ordered a reboot that tries a new kernel, with this deadline for the network. Since feature level 11.
    TriesKernel(Millis),
    /// The patch has done this, but the machine runs its old kernel again. Since feature level 11.
    FellBack(Option<Arc<PatchPlan>>, Box<KernelFallback>),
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
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct TaskFailure {
    /// The reason's name.
    pub reason: String,
    /// A description for operators.
    pub detail: String,
    /// The end of the package manager's output. The state keeps none for a run.
    pub output: String,
    /// That of a run's command.
    pub exit_code: Option<i32>,
}
