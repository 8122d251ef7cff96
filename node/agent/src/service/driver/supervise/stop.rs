//! Stops a service, for a step, a task and `retire` alike.
//!
//! The driver's stop is private to the parent module, so nothing else can skip the hooks or overlook a kill.

use std::pin::pin;

use rollcall_steps::Hook;

use super::{BeforeKill, StopFailed, Stopped, Supervisor};

/// What differs between the callers of [`stop_service`]: how they run a hook, and what they record.
pub(crate) trait StopCaller {
    /// Ends the stop early.
    type Error: From<StopFailed>;

    /// Runs `pre-stop` or `post-stop`. A failure of the hook is only logged.
    async fn run_stop_hook(&mut self, hook: Hook) -> Result<(), Self::Error>;

    /// What the caller does ahead of a kill.
    fn before_kill(&self) -> BeforeKill {
        Box::new(|| ())
    }

    /// Waits for the driver, and records its result before `post-stop` runs.
    async fn await_stop(
        &mut self,
        stop: impl Future<Output = Result<Stopped, StopFailed>>,
    ) -> Result<Stopped, Self::Error> {
        Ok(stop.await?)
    }

    /// Whether `post-stop` runs.
    fn owes_post_stop(&self, was_running: bool) -> bool;
}

/// Runs `pre-stop` if there is a process, stops the service and what it has left behind, and runs `post-stop`. The service
/// is killed after its `stop_timeout`, or once `kill_order` completes. It stays down until somebody starts it.
pub(crate) async fn stop_service<C: StopCaller>(
    supervisor: &Supervisor,
    caller: &mut C,
    kill_order: impl Future<Output = ()>,
) -> Result<Stopped, C::Error> {
    let was_running = supervisor.view.borrow().instance.is_some();
    if was_running {
        caller.run_stop_hook(Hook::PreStop).await?;
    }
    let stop = stop_or_kill(supervisor, kill_order, caller.before_kill());
    let stopped = caller.await_stop(stop).await?;
    if caller.owes_post_stop(was_running) {
        caller.run_stop_hook(Hook::PostStop).await?;
    }
    Ok(stopped)
}

async fn stop_or_kill(
    supervisor: &Supervisor,
    kill_order: impl Future<Output = ()>,
    before_kill: BeforeKill,
) -> Result<Stopped, StopFailed> {
    let mut stop = pin!(supervisor.stop(before_kill));
    tokio::select! {
        // ORDER: poll the stop first. The kill only affects a stop that is already waiting.
        biased;
        stopped = &mut stop => return stopped,
        () = kill_order => supervisor.kill_now(),
    }
    stop.await
}
