//! The installing phase of a restart or a reboot, which installs nothing.

use rollcall_steps::{Event, Outcome, Phase, Reason};

use super::engine::Engine;
use crate::host::disk::JournalError;

impl Engine {
    /// Ends the phase, or asks for the step's reboot.
    pub(super) async fn skip_install(&mut self) -> Result<(), JournalError> {
        let (step, phase, boot_id) = (self.step(), Phase::Installing, self.context.node.boot_id);
        let outcome = if step.opened.reason == Reason::Reboot && step.reboots == 0 {
            Event::RebootAsked { boot_id }
        } else {
            Event::PhaseEnded { phase, outcome: Outcome::Done { hook_ran: false } }
        };
        // CRASH: one append, so that a power cut does not look like an interrupted `install`.
        self.append(&[Event::PhaseBegun { phase, boot_id }, outcome]).await
    }
}
