//! The handle through which steps start and stop a service.
//!
//! Each driver is an actor that takes the same requests and publishes a [`ProcessView`]. The service outlives the agent.

mod stop;

use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::ReleaseIdent;
use rollcall_steps::Instance;
pub(crate) use stop::{StopCaller, stop_service};
use tokio::sync::{mpsc, oneshot, watch};

use super::actor::{Actor, Request};
use super::record::Found;
use super::unit::UnitActor;
use crate::context::process_view::ProcessView;
use crate::context::service::ServiceContext;
use crate::host::process::SpawnError;
use crate::host::systemd::UnitName;
use crate::host::task::spawn;
use crate::tools::hooks::{HookReason, StepFacts};
use crate::tools::releases::Release;

/// How long to wait after SIGKILL. Only a process blocked in the kernel, as on a dead disk or mount, takes this long.
pub(super) const KILL_LIMIT: Duration = Duration::from_secs(60);

/// The result of a completed stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stopped {
    /// The process ended uncleanly, or was killed after `stop_timeout` or on an operator's order.
    pub killed: bool,
}

/// Runs before the agent sends SIGKILL, so that a record of the kill survives a crash. systemd gives no such warning.
pub(crate) type BeforeKill = Box<dyn FnOnce() + Send>;

/// Why the service did not stop.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StopFailed {
    /// This process did not exit after SIGKILL.
    #[error("process {0} is still there {KILL_LIMIT:?} after it was killed")]
    Unkillable(u32),
    /// The caller has given up waiting.
    #[error("it has taken longer than {0:?}")]
    Overdue(Duration),
    /// systemd did not stop the unit.
    #[error("{0}")]
    Unit(String),
}

/// Why the service did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartFailed {
    /// The `run` hook can't be executed.
    #[error(transparent)]
    Spawn(#[from] SpawnError),
    /// The unit did not become active.
    #[error("{0}")]
    Unit(String),
}

/// A handle to the actor that owns the process.
#[derive(Debug, Clone)]
pub struct Supervisor {
    commands: mpsc::Sender<Request>,
    view: watch::Receiver<ProcessView>,
    /// Incremented by each call of [`Self::kill_now`].
    kills: Arc<watch::Sender<u64>>,
}

impl Supervisor {
    /// Starts the actor. `running` is the process adopted from a previous agent run, if any.
    #[must_use]
    pub fn spawn(context: Arc<ServiceContext>, running: Option<Found>) -> Self {
        // BOUND: the step engine and a task are the only callers, and wait for each answer.
        let (commands, inbox) = mpsc::channel(4);
        let view = context.process.subscribe();
        let actor = Actor::new(context, running);
        spawn(actor.run(inbox));
        Self { commands, view, kills: Arc::default() }
    }

    /// Starts the actor for a systemd unit. If the unit is active, it counts as running `release`.
    pub async fn for_unit(context: Arc<ServiceContext>, unit: UnitName, release: ReleaseIdent) -> Self {
        let (commands, inbox) = mpsc::channel(4);
        let view = context.process.subscribe();
        spawn(UnitActor::new(context, unit, release).await.run(inbox));
        Self { commands, view, kills: Arc::default() }
    }

    /// Subscribes to the state of the process.
    #[must_use]
    pub fn view(&self) -> watch::Receiver<ProcessView> {
        self.view.clone()
    }

    /// Keeps the service running: starts `release` unless a process already runs. The view is up to date on return.
    pub async fn keep_up(&self, release: Arc<Release>, reason: HookReason) {
        let (reply, answer) = oneshot::channel();
        self.send(Request::KeepUp { release, reason, reply }).await;
        wait_for_reply(answer).await;
    }

    /// Starts `release` for a step and keeps it running. The caller has already run `init`.
    ///
    /// # Errors
    /// [`StartFailed`]
    pub async fn start(
        &self,
        release: Arc<Release>,
        reason: HookReason,
        step: StepFacts,
    ) -> Result<Instance, StartFailed> {
        let (reply, answer) = oneshot::channel();
        self.send(Request::Start { release, step: Box::new(step), reason, reply }).await;
        wait_for_reply(answer).await
    }

    /// Makes the running process that of `release`, and returns it. `None` if there is no such process.
    ///
    /// # Errors
    /// The unit can't be read, or its starts can't be allowed again.
    pub async fn relabel(&self, release: ReleaseIdent) -> Result<Option<Instance>, String> {
        let (reply, answer) = oneshot::channel();
        self.send(Request::Relabel { release, reply }).await;
        wait_for_reply(answer).await
    }

    /// Stops the process, if any, and disables restarts.
    async fn stop(&self, before_kill: BeforeKill) -> Result<Stopped, StopFailed> {
        // Subscribe first, so that any later `kill_now` applies to this stop, even before the stop signal is sent.
        let kill = self.kills.subscribe();
        let (reply, answer) = oneshot::channel();
        self.send(Request::Stop { kill, before_kill, reply }).await;
        wait_for_reply(answer).await
    }

    /// Kills the process that a [`stop`](Self::stop) is waiting for; that stop then reports `killed`. Has no effect if
    /// no stop is in progress, and does not affect later stops.
    fn kill_now(&self) {
        self.kills.send_modify(|count| *count += 1);
    }

    async fn send(&self, command: Request) {
        // The actor only ends with the runtime.
        let _ = self.commands.send(command).await;
    }
}

async fn wait_for_reply<T>(answer: oneshot::Receiver<T>) -> T {
    match answer.await {
        Ok(answer) => answer,
        Err(_) => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests;
