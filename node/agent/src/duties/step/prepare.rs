//! The phases before commit point B: preparing and draining. The service still runs.

use std::sync::Arc;

use rollcall_steps::{FailureReason, Go, Hook, Phase, Reason};

use super::engine::{Engine, failure};
use super::hooks::Polled;
use crate::host::disk::JournalError;
use crate::service::prefetch::fetch;
use crate::tools::reboot::{StillUp, obstacle_to_boot};

impl Engine {
    /// Fetches the target if needed, checks the unit, polls `preflight`, checks the risks, and then polls the running
    /// release's `ready-to-update` hook.
    pub(super) async fn prepare(&mut self) -> Result<(), JournalError> {
        self.begin(Phase::Preparing).await?;
        let opened = self.step().opened;
        if opened.reason.is_passive() {
            return self.run_polled_phase(Hook::ReadyToUpdate, Phase::Preparing, Go::Drain).await;
        }
        let reason = opened.reason;
        if reason == Reason::Reload
            && let Err(problem) = self.context.check_reload().await
        {
            return self.fail(Phase::Preparing, failure(FailureReason::UnitFailed, problem)).await;
        }
        let target = self.ordered_target(opened);
        let fetched = match fetch(&self.context, &target).await {
            Ok(fetched) => fetched,
            Err(error) => return self.fail(Phase::Preparing, failure(FailureReason::PackageUnavailable, error)).await,
        };
        if let Some(failure) = self.prepare_own_unit().await {
            return self.fail(Phase::Preparing, failure).await;
        }
        let release = match self.target().await {
            Ok(release) => release,
            Err(failure) => return self.fail(Phase::Preparing, failure).await,
        };
        if reason == Reason::Reboot
            && let Some(obstacle) = obstacle_to_boot().await
        {
            return self.fail(Phase::Preparing, failure(FailureReason::RebootFailed, obstacle)).await;
        }
        if self.plans_reboot(&release) {
            match Arc::clone(&self.context.node).rebooter.await_inhibitors(self).await? {
                None => {}
                Some(StillUp::Unwanted) => return Ok(()),
                Some(obstacle) => {
                    return self.fail(Phase::Preparing, failure(FailureReason::RebootFailed, obstacle)).await;
                }
            }
        }
        match self.poll_preflight(&release).await {
            Polled::Ready { .. } | Polled::Forced => {}
            Polled::Failed(failure) => return self.fail(Phase::Preparing, failure).await,
            Polled::Interrupted => return Ok(()),
        }
        if let Err(failure) = self.report_changed_plan(fetched).await {
            return self.fail(Phase::Preparing, failure).await;
        }
        if let Err(failure) = self.check_risks(&release, self.plans_reboot(&release)).await {
            return self.fail(Phase::Preparing, failure).await;
        }
        self.run_polled_phase(Hook::ReadyToUpdate, Phase::Preparing, Go::Drain).await
    }

    /// Polls the running release's `drain` hook.
    pub(super) async fn drain(&mut self) -> Result<(), JournalError> {
        self.begin(Phase::Draining).await?;
        self.foreign_starts_before = self.process.borrow().foreign_start_count;
        self.run_polled_phase(Hook::Drain, Phase::Draining, Go::Replace).await
    }

    async fn run_polled_phase(&mut self, hook: Hook, phase: Phase, next: Go) -> Result<(), JournalError> {
        match self.poll_hook(hook, phase, next).await? {
            Polled::Ready { hook_ran } => self.done(phase, hook_ran).await,
            Polled::Forced => self.forced(phase).await,
            Polled::Failed(failure) => self.fail(phase, failure).await,
            Polled::Interrupted => Ok(()),
        }
    }
}
