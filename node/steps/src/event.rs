//! The records of a service's journal.
//!
//! The agent syncs an event before it continues if losing the event could change its next action: see
//! [`Event::is_synced`]. Unsynced events are relied on only within the boot that wrote them.

use std::collections::BTreeSet;

use bincode::{Decode, Encode};
use rollcall_ident::{BootId, Digest, Fence, ReleaseIdent, RolloutId};

use crate::{Ending, Hook, Phase, Reason};

/// One journal record. Released variants are stored on disks, so never edit or reorder them.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Event {
    /// The state at the start of a compacted journal.
    Baseline(Baseline),
    /// The fence is stored and the order accepted.
    StepOpened(StepOpened),
    /// Intent: the phase is about to begin.
    PhaseBegun {
        /// The phase.
        phase: Phase,
        /// The boot in which it begins.
        boot_id: BootId,
    },
    /// Written just before a hook starts, usually unsynced. Within one boot, its absence proves that the hook did not
    /// start.
    HookStarted {
        /// The hook.
        hook: Hook,
        /// The token in the hook's environment, which identifies its processes.
        token: RunToken,
    },
    /// The hook ended with a known outcome, and the phase continues, for example with a retry.
    HookEnded {
        /// The hook.
        hook: Hook,
    },
    /// The phase's outcome.
    PhaseEnded {
        /// The phase.
        phase: Phase,
        /// How it ended.
        outcome: Outcome,
    },
    /// The old instance's exit was observed. In the installing phase: the installation has killed a neighbour's unit.
    OldInstanceGone {
        /// Whether the process had to be killed.
        killed: bool,
    },
    /// The install hook is done and asked for a reboot.
    RebootAsked {
        /// The boot that is to end.
        boot_id: BootId,
    },
    /// The machine is back with another boot id.
    Rebooted {
        /// The boot that ended.
        from: BootId,
        /// This boot.
        to: BootId,
        /// Whether the `install` hook requested the reboot.
        asked_for: bool,
    },
    /// A process of the target runs.
    NewInstance(Instance),
    /// Intent: the step is about to end, `undrain` first.
    EndBegun {
        /// The step's outcome.
        ending: Ending,
        /// The boot in which the ending begins.
        boot_id: BootId,
    },
    /// The step is over.
    StepClosed {
        /// How it ended.
        ending: Ending,
        /// Where its time went.
        timings: Timings,
    },
    /// The coordinator replied to the step's first `count` milestones.
    Reported {
        /// The number of milestones.
        count: u32,
    },
    /// A release was removed from the disk.
    ReleaseRemoved {
        /// The release.
        release: ReleaseIdent,
    },
    /// The orders end a step past commit point B at its next phase boundary. This is final: the cluster relies on it,
    /// and may be unreachable after a crash.
    EndOrdered {
        /// Turned back, or withdrawn.
        ending: Ending,
    },
    /// Follows the baseline if orders ended a step after the stop and no later step has started the service.
    LeftDown,
    /// The service is drained, and no open step will undrain it.
    LeftDrained(Drain),
    /// `undrain` has succeeded outside a step.
    Undrained,
    /// The step with this fence runs the reboot command in this boot, or its hook has. `None`: the reboot will not happen.
    RebootPending(Option<(Fence, BootId)>),
    /// Takes the place of [`Self::OldInstanceGone`] in a step that does not stop the service.
    ProcessKept,
    /// Outside a step, this release has become the current one. It differs from the last only in its hooks.
    HooksSwapped(ReleaseIdent),
}

/// A `drain` that may have taken effect, and that no `undrain` has reversed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Drain {
    /// What the service was drained for.
    pub reason: Reason,
    /// The hook has succeeded. Nothing has stopped the service or begun to undrain it since.
    pub is_complete: bool,
    /// Identifies the processes of its hooks outside a step.
    pub token: Option<RunToken>,
}

impl Drain {
    /// A drain whose hook may have started.
    #[must_use]
    pub fn begun(reason: Reason) -> Self {
        Self { reason, is_complete: false, token: None }
    }
}

impl Event {
    /// Whether the event must be synced before the agent continues.
    #[must_use]
    pub fn is_synced(&self) -> bool {
        match self {
            Self::Baseline(_)
            | Self::StepOpened(_)
            | Self::PhaseBegun { .. }
            | Self::PhaseEnded { .. }
            | Self::OldInstanceGone { .. }
            | Self::RebootAsked { .. }
            | Self::Rebooted { .. }
            | Self::NewInstance(_)
            | Self::EndBegun { .. }
            | Self::StepClosed { .. }
            | Self::ReleaseRemoved { .. }
            | Self::EndOrdered { .. }
            | Self::LeftDown
            | Self::LeftDrained(_)
            | Self::Undrained
            | Self::ProcessKept
            | Self::HooksSwapped(_)
            | Self::RebootPending(_) => true,
            // These two hooks never run twice, so their records must survive a power cut.
            Self::HookStarted { hook, .. } => matches!(hook, Hook::PreStop | Hook::PostStop),
            Self::HookEnded { .. } | Self::Reported { .. } => false,
        }
    }
}

/// The state at the start of a compacted journal.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Baseline {
    /// The highest fence seen.
    pub fence: Fence,
    /// The release that runs, or would be started.
    pub current: Option<ReleaseIdent>,
    /// The previous release.
    pub previous: Option<ReleaseIdent>,
    /// Releases whose `install` has succeeded here.
    pub installed: BTreeSet<ReleaseIdent>,
}

/// A step as it was ordered.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct StepOpened {
    /// The fence of the grant.
    pub fence: Fence,
    /// The attempt number.
    pub attempt: u32,
    /// The step's rollout.
    pub rollout: RolloutId,
    /// The release that ran before, or `None` if the service was never provisioned.
    pub from: Option<ReleaseIdent>,
    /// The target.
    pub to: ReleaseIdent,
    /// The target's required digest, or `None` to accept any.
    pub digest: Option<Digest>,
    /// Why the step was ordered.
    pub reason: Reason,
    /// How often the machine may reboot in this step.
    pub max_reboots: u32,
    /// The reboots already counted when the step was opened.
    pub reboots: u32,
}

impl StepOpened {
    /// The fence and attempt number. They identify an attempt, and later attempts compare greater.
    #[must_use]
    pub fn key(&self) -> (Fence, u32) {
        (self.fence, self.attempt)
    }
}

/// How a phase ended.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Outcome {
    /// The phase succeeded.
    Done {
        /// False if there is no hook, or it already succeeded on this node.
        hook_ran: bool,
    },
    /// The phase failed.
    Failed(Failure),
    /// The cluster stopped waiting (`ready_timeout_action` or `drain_timeout_action` is `force`), and the hook was
    /// killed.
    Forced,
}

/// Why a phase failed.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Failure {
    /// The kind of failure.
    pub reason: FailureReason,
    /// The failure in words.
    pub detail: String,
    /// The last 4 KiB of what the hook printed, or of the service's logs.
    pub output: String,
}

impl Failure {
    /// The failure with its last line of output.
    #[must_use]
    pub fn summary(&self) -> String {
        let line = self.output.lines().map(str::trim).rfind(|line| !line.is_empty());
        line.map_or_else(|| self.detail.clone(), |line| format!("{}: {line}", self.detail))
    }
}

/// Why a step of a rollout has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum FailureReason {
    /// A hook exited with a failure code or was ended by a signal. Remedy: Read `rollcall logs GROUP NODE --hook NAME`.
    HookFailed,
    /// A hook timed out, and its process group was killed.
    HookTimeout,
    /// A hook is not executable or could not be started.
    HookNotExecutable,
    /// The old process could not be stopped.
    StopFailed,
    /// The new process has exited five times, or has put itself in the background. Remedy: Read `rollcall logs GROUP NODE`.
    CrashLoop,
    /// The machine rebooted too often in this step.
    MaxReboots,
    /// The target is missing from the source or failed verification.
    PackageUnavailable,
    /// A hook's outcome is unknown, and its re-run policy or probe treats that as a failure.
    OutcomeUnknown,
    /// The agent's own files couldn't be written. Remedy: Free space on the node.
    Io,
    /// The agent's data folder is older than the cluster's state, or was damaged. No part of the step was repeated. Remedy:
    /// Check the node, and retry.
    JournalBehind,
    /// `reboot_command` did not reboot the machine. Remedy: Fix the command and retry, or reboot by hand. If it exited with 0,
    /// the node keeps its turn until it reboots or you revoke its token.
    RebootFailed,
    /// The cluster refused the reboot because another group needs the machine.
    RebootRefused,
    /// The systemd unit is unusable, has failed, or was restarted by somebody else.
    UnitFailed,
    /// The health check says that the new process or its package is not what the release asks for.
    WrongVersion,
    /// Something might not come back from the restart or the reboot, and nobody has accepted that.
    Risk,
}

impl FailureReason {
    /// The name used in reports and by `explain`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::HookFailed => "hook_failed",
            Self::HookTimeout => "hook_timeout",
            Self::HookNotExecutable => "hook_not_executable",
            Self::StopFailed => "stop_failed",
            Self::CrashLoop => "crash_loop",
            Self::MaxReboots => "max_reboots",
            Self::PackageUnavailable => "package_unavailable",
            Self::OutcomeUnknown => "outcome_unknown",
            Self::Io => "io",
            Self::JournalBehind => "journal_behind",
            Self::RebootFailed => "reboot_failed",
            Self::RebootRefused => "reboot_refused",
            Self::UnitFailed => "unit_failed",
            Self::WrongVersion => "wrong_version",
            Self::Risk => "risk",
        }
    }
}

/// Uniquely identifies one process of a service.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Instance {
    /// The process id, which is also its process group id.
    pub pid: u32,
    /// Clock ticks after boot: field 22 of `/proc/PID/stat`.
    pub start_time: u64,
    /// The boot in which it started.
    pub boot_id: BootId,
    /// The release it was started from.
    pub release: ReleaseIdent,
}

/// A random value in the environment of a started process. It identifies that process and its children.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode)]
pub struct RunToken(pub [u8; 16]);

impl std::fmt::Display for RunToken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// Where a step spent its time, in microseconds, since the agent last started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub struct Timings {
    /// From the order to the end.
    pub total_us: u64,
    /// In hooks.
    pub hooks_us: u64,
    /// Waiting for the old process to exit, and for the new one's first good sample.
    pub service_us: u64,
    /// From the first good sample to the order to finish.
    pub soak_us: u64,
}
