//! The progress reports of a step. They are derived from the journal, so they can be sent again after a crash.

use rollcall_ident::BootId;

use crate::{Failure, Instance, Phase, Timings};

/// A point in a step that the agent reports to the coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Milestone {
    /// The step is opened and its fence is journalled.
    Accepted,
    /// Asks for commit point A.
    Prepared,
    /// Asks for commit point B.
    Drained,
    /// The old instance is gone.
    Stopped {
        /// Whether the process had to be killed.
        killed: bool,
    },
    /// The target is installed.
    Installed {
        /// The hook ran for this attempt.
        hook_ran: bool,
    },
    /// The machine is about to reboot, or has rebooted.
    RebootBegun {
        /// The boot that ends.
        boot_id: BootId,
        /// Whether the `install` hook requested the reboot.
        asked_for: bool,
    },
    /// A process of the target runs.
    Started(Instance),
    /// The step has succeeded.
    Finished(Timings),
    /// The step was turned back.
    TurnedBack,
    /// A phase failed.
    Failed {
        /// The phase.
        phase: Phase,
        /// The cause.
        failure: Failure,
    },
}
