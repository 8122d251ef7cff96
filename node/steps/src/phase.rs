//! The basic terms of a step: phases, hooks, how far it may proceed, and how it ends.

use bincode::{Decode, Encode};

/// The phase of a step on the node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum Phase {
    /// `ready-to-update` is polled. The service is unaffected.
    Preparing,
    /// `drain` runs. The service is still up.
    Draining,
    /// The old instance is being stopped.
    Stopping,
    /// `install` of the target runs.
    Installing,
    /// The machine is about to reboot, or is rebooting.
    Rebooting,
    /// `init`, then `run` of the target.
    Starting,
    /// The new instance runs; its health is watched.
    Verifying,
}

impl Phase {
    /// All phases, in order.
    pub const ALL: [Self; 7] = [
        Self::Preparing,
        Self::Draining,
        Self::Stopping,
        Self::Installing,
        Self::Rebooting,
        Self::Starting,
        Self::Verifying,
    ];

    /// The name shown in `ROLLCALL_PHASE`, logs and tables.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Preparing => "preparing",
            Self::Draining => "draining",
            Self::Stopping => "stopping",
            Self::Installing => "installing",
            Self::Rebooting => "rebooting",
            Self::Starting => "starting",
            Self::Verifying => "verifying",
        }
    }

    /// The next phase. Rebooting counts as part of installing.
    #[must_use]
    pub fn next(self) -> Option<Self> {
        match self {
            Self::Preparing => Some(Self::Draining),
            Self::Draining => Some(Self::Stopping),
            Self::Stopping => Some(Self::Installing),
            Self::Installing | Self::Rebooting => Some(Self::Starting),
            Self::Starting => Some(Self::Verifying),
            Self::Verifying => None,
        }
    }

    /// How far the orders must let the step proceed for this phase to begin.
    #[must_use]
    pub fn needs(self) -> Go {
        match self {
            Self::Preparing => Go::Prepare,
            Self::Draining => Go::Drain,
            Self::Stopping | Self::Installing | Self::Rebooting | Self::Starting | Self::Verifying => Go::Replace,
        }
    }
}

/// The hooks of a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum Hook {
    /// Installs the release, once per service and node.
    Install,
    /// Decides whether an update may begin.
    ReadyToUpdate,
    /// Moves work away before the stop.
    Drain,
    /// Reverses `drain` when the step ends, whether it succeeded or failed.
    Undrain,
    /// Before the stop signal.
    PreStop,
    /// Once the process is gone.
    PostStop,
    /// Before each start of the process.
    Init,
    /// The service itself.
    Run,
    /// After the start, in the background.
    PostRun,
    /// Checks the service's health periodically.
    HealthCheck,
    /// Prints the node's priority. Runs with each health check.
    Suitability,
    /// Checks whether an interrupted hook took effect.
    Probe,
    /// When a release is removed.
    Uninstall,
    /// Checks the machine and downloads what `install` needs, while the old release still runs.
    Preflight,
    /// Has the running service replace its processes with those of the installed version.
    SwitchOver,
    /// Makes an upgrade final, on one member.
    Finalize,
    /// Tells whether a unit of no group is the service of a built-in pack. No step runs it.
    Detect,
}

impl Hook {
    /// Every hook that a release can have.
    pub const ALL: [Self; 16] = [
        Self::Install,
        Self::ReadyToUpdate,
        Self::Drain,
        Self::Undrain,
        Self::PreStop,
        Self::PostStop,
        Self::Init,
        Self::Run,
        Self::PostRun,
        Self::HealthCheck,
        Self::Suitability,
        Self::Probe,
        Self::Uninstall,
        Self::Preflight,
        Self::SwitchOver,
        Self::Finalize,
    ];

    /// Whether a file of this name is the hook only if it is executable. Older releases may have a helper of that name.
    #[must_use]
    pub fn needs_run_bit_to_count(self) -> bool {
        matches!(self, Self::SwitchOver | Self::Finalize)
    }

    /// The name of its file in `hooks/`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Install => "install",
            Self::ReadyToUpdate => "ready-to-update",
            Self::Drain => "drain",
            Self::Undrain => "undrain",
            Self::PreStop => "pre-stop",
            Self::PostStop => "post-stop",
            Self::Init => "init",
            Self::Run => "run",
            Self::PostRun => "post-run",
            Self::HealthCheck => "health-check",
            Self::Suitability => "suitability",
            Self::Probe => "probe",
            Self::Uninstall => "uninstall",
            Self::Preflight => "preflight",
            Self::SwitchOver => "switch-over",
            Self::Finalize => "finalize",
            Self::Detect => "detect",
        }
    }

    /// The hook whose file has this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|hook| hook.name() == name)
    }
}

/// How far the orders let a step proceed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Go {
    /// Up to commit point A.
    Prepare,
    /// Up to commit point B.
    Drain,
    /// Through stop, install and start, without asking again.
    Replace,
    /// To the end, because the soak is complete.
    Finish,
}

/// How a step ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum Ending {
    /// It succeeded.
    Finished,
    /// The orders turned it back.
    TurnedBack,
    /// The orders dropped it, or another step replaced it.
    Withdrawn,
    /// A phase failed.
    Failed,
}

/// Why a step was ordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum Reason {
    /// The node moves to a new release.
    Update,
    /// The node returns to an earlier release.
    Rollback,
    /// The node missed a rollout.
    CatchUp,
    /// The service restarts with the release that it runs.
    Restart,
    /// Like a restart, with a reboot between the stop and the start.
    Reboot,
    /// The service only drains, for the command of a lock.
    Lock,
    /// The service only drains, because another service's step reboots the machine.
    OtherReboot,
    /// The service only drains, for a patch of the machine.
    Patch,
    /// The service only drains, for the command of a run.
    Run,
    /// The service only drains, because its node is taken out.
    Drain,
    /// The service keeps its process, and its unit is reloaded.
    Reload,
    /// The service keeps its process, and the hook `finalize` runs.
    Finalize,
}

impl Reason {
    /// Whether the step ends after `drain`, and leaves the service running and drained.
    #[must_use]
    pub fn is_passive(self) -> bool {
        matches!(self, Self::Lock | Self::OtherReboot | Self::Patch | Self::Run | Self::Drain)
    }

    /// The value of `ROLLCALL_REASON`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Update => "update",
            Self::Rollback => "rollback",
            Self::CatchUp => "catch-up",
            Self::Restart => "restart",
            Self::Reboot | Self::OtherReboot => "reboot",
            Self::Lock => "lock",
            Self::Patch => "patch",
            Self::Run => "run",
            Self::Drain => "drain",
            Self::Reload => "reload",
            Self::Finalize => "finalize",
        }
    }
}
