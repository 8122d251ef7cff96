//! The cluster's order for a node's step in one task.

use std::collections::BTreeMap;

use bincode::{Decode, Encode};
use rollcall_ident::{Accepted, Fence, GroupName, Millis, Revision, RolloutId};

use super::PatchPlan;
use crate::{Reason, Stage};

/// A node's step in one task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskOrder {
    /// The task, and the try.
    pub id: TaskId,
    /// What to do.
    pub job: Job,
    /// The cluster lacks a patch's plan for this try.
    pub wants_plan: bool,
    /// `None` while the step has no grant. That of a [`Job::RunNow`] is no turn, and passes only `Ready` and `Act`.
    pub turn: Option<TaskTurn>,
    /// The cluster asks for the check of the units at the end of a patch's turn. Otherwise the job includes it.
    pub checks_units: bool,
    /// The open request for such a check, in the turn or after it.
    pub unit_request: Option<Revision>,
    /// The answer says which of these names and versions are not installed.
    pub asked_versions: Vec<(String, String)>,
    /// The time that the groups' services have with a kernel on trial. `None` from a peer of the previous release.
    pub healthy_deadline: Option<Millis>,
}

/// One try of a node's step in a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct TaskId {
    /// The task.
    pub rollout: RolloutId,
    /// How often an operator, or a patch that keeps going, has repeated the step.
    pub retries: u32,
}

/// A step's turn, as the cluster sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskTurn {
    /// The grant.
    pub fence: Fence,
    /// The job runs in [`Stage::Act`].
    pub stage: Stage,
    /// The cluster has the acceptance of this grant.
    pub is_accepted: bool,
    /// The cluster has heard of the reboot.
    pub is_rebooting: bool,
    /// The turn takes the whole machine down.
    pub is_whole_machine: bool,
    /// Otherwise it covers these groups.
    pub groups: Vec<GroupName>,
}

/// What a task does on each machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Job {
    /// Installs updates, and restarts what uses them.
    Patch(PatchJob),
    /// Runs a command.
    Run(RunJob),
    /// Runs a command without a turn. Its grant covers no service, and its `group` and `restarts` are not set.
    RunNow(RunJob),
    /// Only drains the services.
    Drain,
}

/// The kinds of [`Job`]. Released variants are stored on disks, so never edit or reorder them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum JobKind {
    /// [`Job::Patch`]
    Patch,
    /// [`Job::Run`] and [`Job::RunNow`]
    Run,
    /// [`Job::Drain`]
    Drain,
}

/// Whether a job takes a turn. Each lane has its own journal, and neither affects the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TaskLane {
    /// One job at a time, under the node's newest grant.
    InTurn,
    /// Commands that run side by side. Their grants are not among the node's fences.
    Now,
}

/// A patch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PatchJob {
    /// What it installs, and what it may disturb.
    pub rules: PatchRules,
    /// The only versions that it installs, for each platform.
    pub sets: Vec<VersionSet>,
    /// The limit for the installation.
    pub timeout: Millis,
}

/// Which updates a patch installs, and what it may disturb.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PatchRules {
    /// Only security updates.
    pub is_security_only: bool,
    /// Shell patterns of the only packages to update. None stands for all.
    pub packages: Vec<String>,
    /// Shell patterns of packages to leave out.
    pub exclude: Vec<String>,
    /// When it reboots.
    pub reboot: RebootRule,
    /// Shell patterns of units that are only listed.
    pub no_restart: Vec<String>,
    /// Also remove the kernels that the distribution's own tools would.
    pub removes_old_kernels: bool,
    /// A version of the patch is left out while its phase has not reached the machine.
    pub leaves_out_phased: bool,
    /// Present with `--keep-going`.
    pub keep_going: Option<KeepGoing>,
    /// Take a patch back, and install no update.
    pub rollback: Option<PatchRollback>,
    /// The earlier patch that has broken the machine. What it served before that must be back.
    pub repairs: Option<RolloutId>,
    /// The names and versions that it must not install.
    pub suspects: Vec<(String, String)>,
    /// What a person has accepted. `None` if the patch has begun below feature level 11.
    pub guards: Option<Accepted>,
}

/// What a rollback of a patch takes back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PatchRollback {
    /// The patch.
    pub patch: RolloutId,
    /// Shell patterns of its packages. None stands for all.
    pub packages: Vec<String>,
    /// A schedule asks.
    pub is_automatic: bool,
    /// Only what a failed script or a broken service names, if they name anything.
    pub follows_evidence: bool,
}

/// The patch goes on without a source that it can't refresh, and without a reboot that is blocked.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct KeepGoing {
    /// A package that the patch's versions lack takes its newest version.
    pub takes_unlisted: bool,
    /// It puts off what a risk of the machine forbids, unless the risk is among these names. Present for a schedule.
    pub accepted_risks: Option<Vec<String>>,
    /// The versions also bind new packages, and one that the sources have dropped is left out.
    pub lists_all: bool,
    /// A plan that the cluster asks for refreshes no package list.
    pub keeps_lists: bool,
}

/// When a patch reboots a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum RebootRule {
    /// For a new kernel, or the distribution's signal.
    #[default]
    IfNeeded,
    /// Never.
    Never,
    /// In each patch.
    Always,
    /// The machine has broken after a reboot, and only another one shows that it starts well.
    Again,
}

/// The versions that a patch installs on one platform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionSet {
    /// Such as `debian-12/amd64`.
    pub platform: String,
    /// By package name.
    pub versions: BTreeMap<String, String>,
}

/// A command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunJob {
    /// The program and its arguments, or with a script only the arguments.
    pub arguments: Vec<String>,
    /// A file to run, or empty.
    pub script: Vec<u8>,
    /// The name of that file.
    pub script_name: String,
    /// The only service that drains.
    pub group: Option<GroupName>,
    /// Restart that service after the command has succeeded.
    pub restarts: bool,
    /// Reloads its unit after the command.
    pub reloads: bool,
    /// The limit for the command.
    pub timeout: Millis,
    /// As in [`PatchRules`]. A command without a turn has none.
    pub guards: Option<Accepted>,
}

impl TaskOrder {
    /// The patch under which the node notes what it serves.
    #[must_use]
    pub fn noted_patch(&self) -> RolloutId {
        if let Job::Patch(job) = &self.job { job.rules.repairs.unwrap_or(self.id.rollout) } else { self.id.rollout }
    }

    pub(super) fn lacks_plan(&self) -> bool {
        self.wants_plan && self.turn.is_none() && self.job.kind() == JobKind::Patch
    }
}

impl RebootRule {
    /// Whether the machine reboots although none is due.
    #[must_use]
    pub fn is_forced(self) -> bool {
        matches!(self, Self::Always | Self::Again)
    }
}

impl TaskTurn {
    /// Whether the service of `group` may go down.
    #[must_use]
    pub fn covers_group(&self, group: &GroupName) -> bool {
        self.is_whole_machine || self.groups.contains(group)
    }

    /// Whether everything that `plan` disturbs may go down.
    #[must_use]
    pub fn covers(&self, plan: &PatchPlan) -> bool {
        self.is_whole_machine || (plan.reboot.is_empty() && plan.groups.iter().all(|group| self.covers_group(group)))
    }
}

impl Job {
    /// Its lane.
    #[must_use]
    pub fn lane(&self) -> TaskLane {
        match self {
            Self::Patch(_) | Self::Run(_) | Self::Drain => TaskLane::InTurn,
            Self::RunNow(_) => TaskLane::Now,
        }
    }

    /// Its kind.
    #[must_use]
    pub fn kind(&self) -> JobKind {
        match self {
            Self::Patch(_) => JobKind::Patch,
            Self::Run(_) | Self::RunNow(_) => JobKind::Run,
            Self::Drain => JobKind::Drain,
        }
    }
}

impl JobKind {
    /// What the hooks of its turn are told.
    #[must_use]
    pub fn reason(self) -> Reason {
        match self {
            Self::Patch => Reason::Patch,
            Self::Run => Reason::Run,
            Self::Drain => Reason::Drain,
        }
    }
}
