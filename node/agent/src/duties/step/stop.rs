//! The stopping phase: runs `pre-stop`, signals the process, waits for its exit, and runs `post-stop`.
//!
//! `pre-stop` runs only if there is a process. `post-stop` also cleans up after a process that had crashed. It is skipped
//! if an earlier step left the service down, because that step already ran it.

use std::sync::Arc;
use std::time::Instant;

use rollcall_steps::{Event, FailureReason, GroupOrders, Hook, Phase, StepState, order_for};
use tokio::sync::watch;

use super::engine::{Engine, failure, lock};
use crate::host::disk::JournalError;
use crate::host::process::Exit;
use crate::service::driver::{StopCaller, StopFailed, Stopped, stop_service};
use crate::tools::releases::Release;

impl Engine {
    /// Stops the service. After a crash, skips the parts that are already done.
    pub(super) async fn stop(&mut self) -> Result<(), JournalError> {
        self.begin(Phase::Stopping).await?;
        if let Some(failure) = self.secure_package_plan().await {
            return self.fail(Phase::Stopping, failure).await;
        }
        if let Some(failure) = self.target_left_unused().await.or(self.obstacle_to_stop().await) {
            return self.fail(Phase::Stopping, failure).await;
        }
        if !self.is_unit_blocked()
            && let Ok(target) = self.context.load(&self.step().opened.to)
            && let Err(failure) = self.note_served(&target, self.plans_reboot(&target)).await
        {
            return self.fail(Phase::Stopping, failure).await;
        }
        if self.keeps_process() {
            return self.keep_process().await;
        }
        let supervisor = Arc::clone(&self.supervisor);
        let kill_order = until_kill_ordered(self.orders.clone(), self.step());
        let old = self.current_release();
        match stop_service(&supervisor, &mut StepStop { engine: self, old }, kill_order).await {
            // The journal has the result.
            Ok(_) => self.done(Phase::Stopping, true).await,
            Err(StepStopError::Driver(error)) => {
                self.fail(Phase::Stopping, failure(FailureReason::StopFailed, error)).await
            }
            Err(StepStopError::Journal(error)) => Err(error),
        }
    }

    /// Runs a hook at most once per attempt. A failure is only logged.
    async fn run_once(&mut self, release: &Release, hook: Hook) -> Result<(), JournalError> {
        if self.step().hooks_started.contains(&hook) {
            return Ok(());
        }
        if let Some(end) = self.run_hook(release, hook, Phase::Stopping).await? {
            if end.exit != Exit::Code(0) {
                tracing::warn!(group = %self.context.group, hook = hook.name(), exit = %end.exit, "{}", end.output.tail);
            }
            self.append(&[Event::HookEnded { hook }]).await?;
        }
        Ok(())
    }
}

/// Journals each part of a step's stop.
struct StepStop<'a> {
    engine: &'a mut Engine,
    old: Option<Arc<Release>>,
}

#[derive(Debug, thiserror::Error)]
enum StepStopError {
    #[error(transparent)]
    Driver(#[from] StopFailed),
    #[error(transparent)]
    Journal(#[from] JournalError),
}

impl StopCaller for StepStop<'_> {
    type Error = StepStopError;

    async fn run_stop_hook(&mut self, hook: Hook) -> Result<(), StepStopError> {
        let Some(release) = &self.old else { return Ok(()) };
        Ok(self.engine.run_once(release, hook).await?)
    }

    async fn await_stop(
        &mut self,
        stop: impl Future<Output = Result<Stopped, StopFailed>>,
    ) -> Result<Stopped, StepStopError> {
        let begun = Instant::now();
        let stopped = self.engine.while_watching_orders(stop).await?;
        self.engine.clock.add_stop(begun.elapsed());
        // Keep a kill that was journalled before a crash.
        let killed = stopped?.killed || self.engine.step().old_gone == Some(true);
        self.engine.append(&[Event::OldInstanceGone { killed }]).await?;
        Ok(Stopped { killed })
    }

    fn owes_post_stop(&self, was_running: bool) -> bool {
        lock(&self.engine.journal).state().owes_post_stop(was_running)
    }
}

/// Completes when an operator orders the kill with `rollcall rollout retry --kill`.
async fn until_kill_ordered(mut orders: watch::Receiver<Option<GroupOrders>>, step: StepState) {
    let is_kill_ordered =
        |orders: &Option<GroupOrders>| order_for(&step, orders.as_ref()).is_some_and(|order| order.kill);
    if orders.wait_for(is_kill_ordered).await.is_err() {
        // The agent is shutting down.
        std::future::pending::<()>().await;
    }
}
