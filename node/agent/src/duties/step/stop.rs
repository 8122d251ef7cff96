//! The stopping phase: runs `pre-stop`, signals the process, waits for its exit, and runs `post-stop`.
//!
//! `pre-stop` runs only if there is a process. `post-stop` also cleans up after a process that had crashed. It is skipped
//! if an earlier step left the service down, because that step already ran it.

use std::pin::pin;
use std::time::Instant;

use rollcall_steps::{Event, FailureReason, GroupOrders, Hook, Phase, StepState, order_for};
use tokio::sync::watch;

use super::engine::{Engine, failure, lock};
use crate::host::disk::JournalError;
use crate::host::process::Exit;
use crate::service::driver::{StopFailed, Stopped, Supervisor};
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
        let old = self.current_release();
        let is_running = self.process.borrow().instance.is_some();
        if let (Some(release), true) = (&old, is_running) {
            self.run_once(release, Hook::PreStop).await?;
        }
        let begun = Instant::now();
        let stop =
            stop_or_kill(Supervisor::clone(&self.supervisor), until_kill_ordered(self.orders.clone(), self.step()));
        let stopped = self.while_watching_orders(stop).await?;
        self.clock.add_stop(begun.elapsed());
        match stopped {
            Ok(stopped) => {
                // Keep a kill that was journalled before a crash.
                let killed = stopped.killed || self.step().old_gone == Some(true);
                self.append(&[Event::OldInstanceGone { killed }]).await?;
            }
            Err(error) => return self.fail(Phase::Stopping, failure(FailureReason::StopFailed, error)).await,
        }
        let owes_post_stop = lock(&self.journal).state().owes_post_stop(is_running);
        if let (Some(release), true) = (&old, owes_post_stop) {
            self.run_once(release, Hook::PostStop).await?;
        }
        self.done(Phase::Stopping, true).await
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

/// Stops the service, and kills it if `to_kill` completes first.
async fn stop_or_kill(supervisor: Supervisor, to_kill: impl Future<Output = ()>) -> Result<Stopped, StopFailed> {
    let mut stop = pin!(supervisor.stop());
    tokio::select! {
        // ORDER: poll the stop first. The kill only affects a stop that is already waiting.
        biased;
        stopped = &mut stop => return stopped,
        () = to_kill => supervisor.kill_now(),
    }
    stop.await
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
