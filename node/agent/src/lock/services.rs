//! Runs the hooks of one service for a lock.

use std::sync::Arc;

use rollcall_steps::{Hook, RunToken};
use tokio::sync::watch;

use crate::disk::write_atomic;
use crate::driver::ProcessView;
use crate::hooks::{Exit, HookReason, wait_for_survivor};
use crate::service::ServiceContext;

/// One service of the node.
#[derive(Debug, Clone)]
pub struct LockedService {
    /// The service's context.
    pub context: Arc<ServiceContext>,
    /// The service's process.
    pub process: watch::Receiver<ProcessView>,
}

/// The result of one call of a hook.
pub(super) enum Called {
    /// The hook succeeded, or the release has none.
    Done,
    NotRunning,
    /// The hook asks to be called again, or was cancelled.
    NotYet(String),
    Failed(String),
}

impl LockedService {
    pub(super) fn group(&self) -> &str {
        self.context.group.as_str()
    }

    pub(super) fn is_up(&self) -> bool {
        let process = self.process.borrow();
        process.instance.is_some() || process.is_starting
    }

    /// Calls a hook of the running release once, and kills it if `cancel` completes.
    pub(super) async fn call(&self, hook: Hook, token: RunToken, cancel: impl Future<Output = ()>) -> Called {
        let subject = format!("hook {} of {}", hook.name(), self.group());
        let instance = self.process.borrow().instance.clone();
        let release = match instance.map(|instance| self.context.load(&instance.release)) {
            None if self.is_up() => return Called::NotYet(format!("{} is starting", self.group())),
            None => return Called::NotRunning,
            Some(Err(error)) => return Called::Failed(format!("{subject} can't run: {error}")),
            Some(Ok(release)) => release,
        };
        let Some(run) = self.context.hook_run(&release, hook, HookReason::Lock, None, token) else {
            return Called::Done;
        };
        let end = run.run_unless(cancel).await;
        let last_line = end.output.tail.lines().map(str::trim).rfind(|line| !line.is_empty());
        let output = last_line.map(|line| format!(": {line}")).unwrap_or_default();
        match (end.exit, hook) {
            (Exit::Code(0), _) => Called::Done,
            (Exit::Code(75) | Exit::CutOff, _) | (Exit::Code(21), Hook::ReadyToUpdate) => {
                Called::NotYet(format!("{subject} waits{output}"))
            }
            (exit, _) => Called::Failed(format!("{subject} {exit}{output}")),
        }
    }

    /// Waits for a hook that an earlier agent started, for as long as this service's `drain` may take.
    pub(super) async fn wait_for_survivor(&self, token: RunToken, cancel: impl Future<Output = ()>) {
        let instance = self.process.borrow().instance.clone();
        let release = instance.and_then(|instance| self.context.load(&instance.release).ok());
        let limit = release.map(|release| release.manifest.timeout(Hook::Drain)).unwrap_or_default();
        wait_for_survivor(token, limit, &self.context.layout.log(Hook::Drain.name()), cancel).await;
    }

    /// Cancels an `undrain` that is due from an earlier reboot. It must not run during the command.
    pub(super) async fn cancel_later_undrain(&self) {
        if std::fs::remove_file(self.context.layout.drained()).is_ok() {
            self.context.node.reboot.check_markers();
            self.context.node.reboot.wait_for_hooks().await;
        }
    }

    /// Has `undrain` run once the service is healthy, as after another service's reboot.
    pub(super) fn undrain_later(&self) {
        if let Err(error) = write_atomic(&self.context.layout.drained(), b"") {
            tracing::error!(group = self.group(), %error, "the service stays drained");
        }
        self.context.node.reboot.check_markers();
    }
}
