//! Follows the shutdowns that a step's hooks order themselves. [`rollcall_steps::Shutdown`] has the rules.

use std::path::PathBuf;

use rollcall_ident::BootId;
use rollcall_steps::{Hook, Shutdown};

use super::engine::{Engine, lock};
use crate::host::disk::JournalError;
use crate::host::systemd::{has_shutdown_begun, until_shutdown_is_cancelled};
use crate::tools::shutdown_watch::ShutdownWatch;

/// [`ShutdownWatch::begin`] or [`ShutdownWatch::resume`].
type Open = fn(PathBuf, BootId, &str) -> ShutdownWatch;

impl Engine {
    /// The watch over a run of `hook`. The hooks before commit point B have none: they can wait for hours, and a
    /// shutdown that is scheduled meanwhile is a person's.
    pub(super) fn watch_shutdowns(&self, hook: Hook, open: Open) -> Option<ShutdownWatch> {
        (!matches!(hook, Hook::ReadyToUpdate | Hook::Drain)).then(|| self.open_watch(hook.name(), open))
    }

    fn open_watch(&self, work: &str, open: Open) -> ShutdownWatch {
        let (fence, attempt) = self.step().opened.key();
        open(self.context.layout.shutdown_watch(), self.context.node.boot_id, &format!("{fence} {attempt} {work}"))
    }

    /// Awaits a hook, and returns the shutdown that was ordered meanwhile. It does not return on a machine whose shutdown
    /// may have ended the hook.
    pub(super) async fn await_watched<T>(
        &mut self,
        watch: Option<ShutdownWatch>,
        run: impl Future<Output = T>,
        has_succeeded: impl Fn(&T) -> bool,
    ) -> Result<(T, Shutdown), JournalError> {
        let (end, shutdown) = match watch {
            Some(watch) => self.while_watching_orders(watch.during(run)).await?,
            None => {
                let end = self.while_watching_orders(run).await?;
                let is_killed = !has_succeeded(&end) && has_shutdown_begun().await;
                (end, if is_killed { Shutdown::Begun } else { Shutdown::None })
            }
        };
        if shutdown.interrupts(has_succeeded(&end)) {
            self.await_shutdown().await?;
            return Ok((end, Shutdown::None));
        }
        self.keep_turn_for(shutdown).await?;
        Ok((end, shutdown))
    }

    /// Awaits an installation that undoes the step's own. A reboot that it schedules stays due, because the step has failed.
    pub(super) async fn await_way_back<T>(&mut self, run: impl Future<Output = T>) -> T {
        let (end, shutdown) = self.open_watch("way back", ShutdownWatch::begin).during(run).await;
        self.keep_turn_for(shutdown).await.expect("a journal takes a pending reboot in any state");
        end
    }

    async fn keep_turn_for(&mut self, shutdown: Shutdown) -> Result<(), JournalError> {
        match shutdown.event(&self.step(), self.context.node.boot_id) {
            Some(event) => self.append(&[event]).await,
            None => Ok(()),
        }
    }

    /// INVARIANT I-90: a step that has ordered a shutdown starts nothing on the dying machine.
    pub(super) async fn await_own_shutdown(&mut self) -> Result<(), JournalError> {
        let own = Some((self.step().opened.fence, self.context.node.boot_id));
        let is_ordered = lock(&self.journal).state().pending_reboot == own;
        if is_ordered && has_shutdown_begun().await { self.await_shutdown().await } else { Ok(()) }
    }

    /// Returns only if somebody has stopped the shutdown.
    async fn await_shutdown(&mut self) -> Result<(), JournalError> {
        tracing::info!(group = %self.context.group, "the machine is shutting down; the step continues after the boot");
        self.while_watching_orders(until_shutdown_is_cancelled()).await
    }
}
