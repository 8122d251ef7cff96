//! Ends a step, whatever its outcome: starts the service if the journal calls for it, runs `undrain` if `drain` began,
//! and closes the step.

use std::sync::Arc;

use rollcall_steps::{Ending, Event, Hook, Phase, ServicePlan, Status};

use super::engine::{Engine, lock};
use crate::host::disk::JournalError;
use crate::service::kernel_trial::give_up_kernel;
use crate::tools::hooks::HookReason;
use crate::tools::releases::Release;

impl Engine {
    /// Ends the step.
    pub(super) async fn end(&mut self, ending: Ending) -> Result<(), JournalError> {
        self.set_needs_machine(false);
        if ending == Ending::Finished
            && self.step().status == Status::Verifying
            && let Err(failure) = self.compare_machine().await
        {
            return self.fail(Phase::Verifying, failure).await;
        }
        if !matches!(self.step().status, Status::Ending { .. }) {
            // Kill a leftover `ready-to-update`, so that it does not keep running for a closed step.
            self.kill_survivor(Hook::ReadyToUpdate).await;
            self.append(&[Event::EndBegun { ending, boot_id: self.context.node.boot_id }]).await?;
        }
        let step = self.step();
        if !step.opened.reason.is_passive() {
            if ending != Ending::Finished && step.reboots > 0 {
                give_up_kernel(&self.context.node).await;
            }
            if let Some(release) = self.release_to_keep_up() {
                self.restore_packages().await;
                self.supervisor.keep_up(release, HookReason::Step(step.opened.reason)).await;
            }
            self.end_installation(None);
        }
        if step.owes_undrain() {
            self.undrain_in_step(ending).await?;
        }
        if matches!(self.step().status, Status::Failed { .. }) { Ok(()) } else { self.close(ending).await }
    }

    /// The release to keep running, or `None` if the service stays down.
    fn release_to_keep_up(&self) -> Option<Arc<Release>> {
        let plan = ServicePlan::of(lock(&self.journal).state());
        match plan {
            ServicePlan::KeepUp => self.current_release(),
            ServicePlan::KeepIfUp => self.running_release(),
            ServicePlan::LeaveAsIs | ServicePlan::AwaitStart => None,
        }
    }

    async fn close(&mut self, ending: Ending) -> Result<(), JournalError> {
        let timings = self.clock.timings();
        if ending == Ending::TurnedBack {
            let opened = self.step().opened;
            self.turned_back = Some((opened.fence, opened.attempt));
        }
        self.append(&[Event::StepClosed { ending, timings }]).await?;
        tracing::info!(group = %self.context.group, ?ending, ?timings, "step closed");
        self.resend_status();
        if ending == Ending::Finished {
            // Let the session send the last report first: the next node waits for it, and the cleanup blocks this thread.
            tokio::task::yield_now().await;
            self.remove_old_releases().await?;
        }
        Ok(())
    }
}
