//! Drains the machine's other services before a step reboots it, and undrains them when they are healthy again.
//!
//! # Invariants
//! - A marker is on disk before `drain` starts, so `undrain` runs after any crash or reboot.

use std::collections::BTreeSet;
use std::fs;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rollcall_ident::GroupName;
use rollcall_steps::Hook;
use tokio::sync::{RwLock, watch};

use super::context::{ServiceContext, new_token};
use super::health::{HealthSettings, HealthView};
use crate::disk::write_atomic;
use crate::driver::{Backoff, ProcessView};
use crate::hooks::{Exit, HookReason};

/// BOUND: how long a reboot waits for the drains. The cluster has already agreed that these services go down.
const DRAIN_LIMIT: Duration = Duration::from_secs(600);

/// BOUND: how long `undrain` may keep asking to be retried.
const UNDRAIN_LIMIT: Duration = Duration::from_secs(3600);

const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// Tells the services of a node that one of them is about to reboot the machine.
#[derive(Debug, Default)]
pub struct RebootNotice {
    /// The group whose step reboots the machine, if any.
    by: watch::Sender<Option<GroupName>>,
    /// The services that still take traffic.
    undrained: watch::Sender<BTreeSet<GroupName>>,
    /// Each running hook holds this for reading.
    running_hooks: RwLock<()>,
}

impl RebootNotice {
    /// Asks every service except `group` to drain, and waits for them.
    pub async fn drain_others(&self, group: &GroupName) {
        self.by.send_replace(Some(group.clone()));
        let mut undrained = self.undrained.subscribe();
        let are_drained = undrained.wait_for(|undrained| undrained.iter().all(|other| other == group));
        if tokio::time::timeout(DRAIN_LIMIT, are_drained).await.is_err() {
            tracing::warn!(%group, "not every service of this machine is drained; rebooting anyway");
        }
    }

    /// Withdraws the notice of `group`, if it gave one, because the machine did not reboot.
    pub fn cancel(&self, group: &GroupName) {
        self.by.send_if_modified(|by| by.take_if(|by| by == group).is_some());
    }

    /// Makes each service look for its drain marker again.
    pub fn check_markers(&self) {
        self.by.send_modify(|_| {});
    }

    /// Waits for the `drain` and `undrain` hooks that run because of a reboot.
    pub async fn wait_for_hooks(&self) {
        drop(self.running_hooks.write().await);
    }

    fn note_undrained(&self, group: &GroupName, is_undrained: bool) {
        self.undrained.send_modify(|undrained| {
            if is_undrained {
                undrained.insert(group.clone())
            } else {
                undrained.remove(group)
            };
        });
    }
}

/// Drains this service before another service reboots the machine, and undrains it when it is healthy again.
pub(super) async fn drain_for_reboots(
    context: Arc<ServiceContext>,
    process: watch::Receiver<ProcessView>,
    mut health: watch::Receiver<HealthView>,
    mut settings: watch::Receiver<HealthSettings>,
) {
    let notice = &context.node.reboot;
    let mut by = notice.by.subscribe();
    notice.note_undrained(&context.group, true);
    let is_drained = || context.layout.drained().exists();
    loop {
        let is_to_drain = by.borrow_and_update().as_ref().is_some_and(|by| *by != context.group);
        if is_to_drain {
            if !is_drained() && process.borrow().instance.is_some() {
                if let Err(error) = write_atomic(&context.layout.drained(), b"") {
                    tracing::error!(group = %context.group, %error, "cannot write the drain marker");
                }
                tracing::warn!(group = %context.group, "draining: a step of another service reboots the machine");
                run_until_done(&context, &process, Hook::Drain, DRAIN_LIMIT).await;
            }
            notice.note_undrained(&context.group, false);
        } else if is_drained() {
            let rules = settings.borrow_and_update().rules;
            let is_healthy = |view: &HealthView| view.instance.is_some() && view.health.is_good(rules);
            tokio::select! {
                _ = by.changed() => continue,
                Ok(()) = settings.changed() => continue,
                Ok(_) = health.wait_for(is_healthy) => {}
            }
            notice.note_undrained(&context.group, true);
            run_until_done(&context, &process, Hook::Undrain, UNDRAIN_LIMIT).await;
            let _ = fs::remove_file(context.layout.drained());
        } else {
            notice.note_undrained(&context.group, true);
        }
        if by.changed().await.is_err() {
            // The agent is shutting down.
            std::future::pending::<()>().await;
        }
    }
}

/// Runs a hook of the running release, and retries for up to `limit` while it exits with 75.
async fn run_until_done(context: &ServiceContext, process: &watch::Receiver<ProcessView>, hook: Hook, limit: Duration) {
    let Some(instance) = process.borrow().instance.clone() else { return };
    let Ok(release) = context.load(&instance.release) else { return };
    let (begun, mut backoff) = (Instant::now(), Backoff::new(FIRST_PAUSE, LONGEST_PAUSE));
    while let Some(run) = context.hook_run(&release, hook, HookReason::Reboot, None, new_token()) {
        let running = context.node.reboot.running_hooks.read().await;
        // A lock removes the marker before it drains the service again.
        if hook == Hook::Undrain && !context.layout.drained().exists() {
            return;
        }
        let end = run.run().await;
        drop(running);
        match end.exit {
            Exit::Code(0) => return,
            Exit::Code(75) if begun.elapsed() < limit => tokio::time::sleep(backoff.next_delay()).await,
            exit => return tracing::error!(group = %context.group, hook = hook.name(), %exit, "{}", end.output.tail),
        }
    }
}
