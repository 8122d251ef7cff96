//! What follows when a hook reboots its machine, or schedules that, instead of asking for it by its exit code.
//!
//! | `install` | no shutdown | reboot scheduled | power-off scheduled | shutdown begun |
//! | --- | --- | --- | --- | --- |
//! | succeeds | done | reboot | fail | reboot |
//! | asks for a reboot | reboot | reboot | fail | reboot |
//! | fails, or is killed | fail | fail | fail | no outcome |
//!
//! INVARIANT I-90: no shutdown that a hook has ordered outlasts its turn. The agent cancels it, or the node keeps the turn.

use rollcall_ident::BootId;

use crate::{Event, StepState};

/// Whether the machine comes back by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ShutdownKind {
    /// It does.
    Reboot,
    /// It stays off or halted.
    PowerOff,
}

impl ShutdownKind {
    /// The kind of a verb of `systemctl`. logind names its modes alike.
    #[must_use]
    pub fn of_verb(verb: &str) -> Option<Self> {
        match verb {
            "reboot" | "kexec" | "soft-reboot" => Some(Self::Reboot),
            "poweroff" | "halt" => Some(Self::PowerOff),
            _ => None,
        }
    }
}

/// The shutdown that was ordered while a hook ran. One that was scheduled before does not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shutdown {
    /// There is none.
    None,
    /// It was scheduled, and the agent has cancelled it.
    Cancelled(ShutdownKind),
    /// It is scheduled, and the agent can't cancel it.
    Scheduled(ShutdownKind),
    /// The machine is going down.
    Begun,
}

/// What the exit of `install` says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InstallExit {
    /// The code is 0.
    Succeeded,
    /// The code is one of `reboot_exit_codes`.
    AsksForReboot,
    /// Any other end.
    Failed,
}

/// The outcome of one run of `install`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InstallVerdict {
    /// The release can start.
    Done,
    /// The release is installed, and starts after a reboot.
    Reboot,
    /// The hook has failed, and may be retried.
    Failed,
    /// The step fails without a retry, because nothing would switch the machine on again.
    PowerOff,
}

impl Shutdown {
    /// Whether the machine goes down, whatever the agent does next.
    #[must_use]
    pub fn is_pending(self) -> bool {
        matches!(self, Self::Scheduled(_) | Self::Begun)
    }

    /// The record by which the node keeps the step's turn until this shutdown has happened. Journal it before the outcome.
    #[must_use]
    pub fn event(self, step: &StepState, boot_id: BootId) -> Option<Event> {
        self.is_pending().then_some(Event::RebootPending(Some((step.opened.fence, boot_id))))
    }

    /// Whether the shutdown may have ended the hook. The agent then journals no outcome, and settles the hook after the boot.
    #[must_use]
    pub fn interrupts(self, has_succeeded: bool) -> bool {
        self == Self::Begun && !has_succeeded
    }
}

/// The outcome of an `install` that the shutdown has not [interrupted](Shutdown::interrupts).
#[must_use]
pub fn judge_install(exit: InstallExit, shutdown: Shutdown) -> InstallVerdict {
    use ShutdownKind::{PowerOff, Reboot};
    match (exit, shutdown) {
        (_, Shutdown::Cancelled(PowerOff) | Shutdown::Scheduled(PowerOff)) => InstallVerdict::PowerOff,
        (InstallExit::Failed, _) => InstallVerdict::Failed,
        (InstallExit::Succeeded, Shutdown::None) => InstallVerdict::Done,
        (InstallExit::AsksForReboot, _)
        | (InstallExit::Succeeded, Shutdown::Cancelled(Reboot) | Shutdown::Scheduled(Reboot) | Shutdown::Begun) => {
            InstallVerdict::Reboot
        }
    }
}
