//! Cancels the shutdowns that a hook or a package's script schedules. They would come after the machine's turn.
//!
//! systemd does not say who has scheduled one, so each that appears during the work counts as the work's. An earlier one
//! stays. The watch cancels at once, because an installation can take longer than the minute of `shutdown -r +1`.

use std::path::PathBuf;
use std::time::Duration;

use rollcall_ident::BootId;
use rollcall_packages::CANCELLED_REBOOT_FILE;
use rollcall_steps::{Shutdown, ShutdownKind};
use serde::{Deserialize, Serialize};

use crate::host::disk::write_volatile;
use crate::host::systemd::{ScheduledShutdown, has_shutdown_begun, is_running};

/// systemd announces no scheduled shutdown, so the watch polls.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The watch over one piece of work. Without systemd it does nothing.
#[derive(Debug)]
pub(crate) struct ShutdownWatch {
    file: PathBuf,
    record: Record,
}

/// Lets the next agent continue the watch. A boot drops every schedule, so it need not survive one.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Record {
    /// Names the boot and the work.
    work: String,
    /// The shutdowns that were scheduled before.
    earlier: Vec<String>,
    has_reboot: bool,
    has_power_off: bool,
}

impl ShutdownWatch {
    /// Call it before the work starts. What an earlier run of the same `work` has scheduled still counts.
    pub fn begin(file: PathBuf, boot_id: BootId, work: &str) -> Self {
        let mut watch = Self::resume(file, boot_id, work);
        watch.record.earlier = scheduled_names();
        watch.store();
        watch
    }

    /// Continues the watch over work that has started, perhaps under another agent.
    pub fn resume(file: PathBuf, boot_id: BootId, work: &str) -> Self {
        let work = format!("{boot_id} {work}");
        let stored = std::fs::read(&file).ok().and_then(|bytes| serde_json::from_slice::<Record>(&bytes).ok());
        let record = stored.filter(|record| record.work == work);
        Self {
            file,
            record: record.unwrap_or_else(|| Record { work, earlier: scheduled_names(), ..Record::default() }),
        }
    }

    /// Awaits the work, and returns the shutdown that was ordered meanwhile.
    pub async fn during<T>(mut self, work: impl Future<Output = T>) -> (T, Shutdown) {
        if !is_running() {
            return (work.await, Shutdown::None);
        }
        let watching = async {
            loop {
                tokio::time::sleep(POLL_INTERVAL).await;
                let _ = self.cancel_new().await;
            }
        };
        let done = tokio::select! {
            done = work => done,
            never = watching => never,
        };
        let cancelled = self.cancel_new().await;
        let Record { has_reboot, has_power_off, .. } = self.record;
        let kind = has_power_off.then_some(ShutdownKind::PowerOff).or(has_reboot.then_some(ShutdownKind::Reboot));
        // ORDER: a shutdown may begin just before its cancellation.
        let shutdown = match (kind, cancelled) {
            _ if has_shutdown_begun().await => Shutdown::Begun,
            (None, _) => Shutdown::None,
            (Some(kind), Ok(())) => Shutdown::Cancelled(kind),
            (Some(kind), Err(error)) => {
                tracing::error!(%error, "can't cancel a scheduled shutdown; the node keeps its turn until then");
                Shutdown::Scheduled(kind)
            }
        };
        (done, shutdown)
    }

    async fn cancel_new(&mut self) -> Result<(), String> {
        let mut outcome = Ok(());
        for scheduled in ScheduledShutdown::all() {
            if self.record.earlier.contains(&scheduled.name) {
                continue;
            }
            // CRASH: the request is stored before the cancellation removes its only trace.
            self.note(scheduled.kind);
            let cancelled = scheduled.cancel().await;
            if cancelled.is_ok() {
                tracing::warn!("cancelled a shutdown that was scheduled during the turn: {}", scheduled.name);
            }
            outcome = outcome.and(cancelled);
        }
        outcome
    }

    fn note(&mut self, kind: ShutdownKind) {
        match kind {
            ShutdownKind::PowerOff => self.record.has_power_off = true,
            ShutdownKind::Reboot => {
                self.record.has_reboot = true;
                // If this turn does not reboot, a later patch does.
                if let Err(error) = std::fs::write(CANCELLED_REBOOT_FILE, "") {
                    tracing::debug!(%error, "can't note that a reboot is due");
                }
            }
        }
        self.store();
    }

    fn store(&self) {
        let bytes = serde_json::to_vec(&self.record).expect("strings and booleans always serialise");
        if is_running()
            && let Err(error) = write_volatile(&self.file, &bytes)
        {
            tracing::warn!(%error, "a restarted agent would not know which shutdown this work has scheduled");
        }
    }
}

fn scheduled_names() -> Vec<String> {
    let scheduled = is_running().then(ScheduledShutdown::all).unwrap_or_default();
    scheduled.into_iter().map(|scheduled| scheduled.name).collect()
}
