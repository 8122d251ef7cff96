//! Detects a shutdown that a command has asked for, and cancels a scheduled one. `systemctl reboot` returns while the services still run.

use std::path::Path;
use std::time::Duration;

use rollcall_release::bare_shutdown_in;
use rollcall_steps::ShutdownKind;

use super::tool::{ask_logind, run};
use super::{Bus, is_running};

const TRANSIENT_UNITS: &str = "/run/systemd/transient";

/// BOUND: one question to systemd.
const QUERY_LIMIT: Duration = Duration::from_secs(5);

/// BOUND: the wait for the end of a boot.
const BOOT_LIMIT: Duration = Duration::from_secs(300);

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// One look can miss a shutdown that is passing from one stage to the next.
const MISSES_FOR_CANCELLATION: u32 = 3;

/// Whether systemd has scheduled or begun a shutdown.
pub async fn is_shutdown_pending() -> bool {
    is_shutdown_pending_since("").await
}

/// The time and kind of the scheduled shutdown, in systemd's words. Empty if there is none.
#[must_use]
pub fn shutdown_schedule() -> String {
    let schedule = std::fs::read_to_string("/run/systemd/shutdown/scheduled");
    schedule.map(|text| format!("scheduled\n{text}")).unwrap_or_default()
}

/// Whether systemd has begun a shutdown, or has scheduled another one than `earlier`, a [`shutdown_schedule`].
pub async fn is_shutdown_pending_since(earlier: &str) -> bool {
    // ORDER: a shutdown is scheduled, then delayed by inhibitors, then carried out.
    is_running() && (!["", earlier].contains(&shutdown_schedule().as_str()) || has_shutdown_begun().await)
}

/// Whether the machine is going down, or waits only for the inhibitors that delay that.
pub async fn has_shutdown_begun() -> bool {
    // A shutdown may kill the programs below, and stops logind. Only root can use the bus.
    is_running()
        && (tokio::time::timeout(QUERY_LIMIT, Bus::default().is_shutting_down()).await.unwrap_or_default()
            || ask_logind("get-property", "PreparingForShutdown", QUERY_LIMIT)
                .await
                .is_ok_and(|text| text.trim() == "b true")
            || run("systemctl", &["is-system-running"], QUERY_LIMIT).await.text.trim() == "stopping")
}

/// A shutdown that systemd would begin later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScheduledShutdown {
    /// Tells it from the others of this boot.
    pub name: String,
    /// What it does.
    pub kind: ShutdownKind,
    /// The transient units that carry it out. Empty if logind does.
    units: Vec<String>,
}

impl ScheduledShutdown {
    /// That of logind, as from `shutdown -r +1`, and those of `systemd-run` that do nothing else.
    #[must_use]
    pub fn all() -> Vec<Self> {
        let files = std::fs::read_dir(TRANSIENT_UNITS).into_iter().flatten().flatten();
        let of_units = files.filter_map(|file| Self::of_transient_unit(&file.path()));
        Self::of_logind(&shutdown_schedule()).into_iter().chain(of_units).collect()
    }

    /// A restart of logind rewrites the other lines.
    fn of_logind(schedule: &str) -> Option<Self> {
        let value = |key| schedule.lines().find_map(|line| line.strip_prefix(key));
        let mode = value("MODE=")?;
        let name = format!("logind's {mode} at {}", value("USEC=")?);
        Some(Self { name, kind: ShutdownKind::of_verb(mode)?, units: Vec::new() })
    }

    fn of_transient_unit(file: &Path) -> Option<Self> {
        let name = file.file_name()?.to_str().filter(|name| name.ends_with(".service"))?.to_owned();
        let text = std::fs::read_to_string(file).ok()?;
        let commands: Vec<&str> = text.lines().filter_map(|line| line.strip_prefix("ExecStart=")).collect();
        let kind = bare_shutdown_in(&commands.join("\n"))?;
        // A stop of the timer unloads the idle service, which systemctl would then refuse to stop.
        let timer = file.with_extension("timer").exists().then(|| format!("{}timer", name.trim_end_matches("service")));
        Some(Self { units: [name.clone()].into_iter().chain(timer).collect(), name, kind })
    }

    /// Cancels it.
    ///
    /// # Errors
    /// What systemd says.
    pub async fn cancel(&self) -> Result<(), String> {
        if self.units.is_empty() {
            return ask_logind("call", "CancelScheduledShutdown", QUERY_LIMIT).await.map(drop);
        }
        let arguments: Vec<&str> = ["stop", "--"].into_iter().chain(self.units.iter().map(String::as_str)).collect();
        run("systemctl", &arguments, QUERY_LIMIT).await.unless_failed().map(drop)
    }
}

/// Completes when no shutdown is pending any more. systemd announces no cancellation, so this polls.
pub async fn until_shutdown_is_cancelled() {
    let mut misses = 0;
    while misses < MISSES_FOR_CANCELLATION {
        tokio::time::sleep(POLL_INTERVAL).await;
        misses = if is_shutdown_pending().await { 0 } else { misses + 1 };
    }
}

/// Completes when systemd has done the jobs of the boot, or after five minutes.
pub async fn until_booted() {
    static BOOTED: tokio::sync::OnceCell<()> = tokio::sync::OnceCell::const_new();
    BOOTED.get_or_init(ask_until_booted).await;
}

async fn ask_until_booted() {
    let booted = until_past_boot("systemctl", &["is-system-running", "--wait"], POLL_INTERVAL);
    let _ = tokio::time::timeout(BOOT_LIMIT, booted).await;
}

/// Before version 240, as in RHEL 8, systemctl ignores `--wait` and prints the present state. The question is then repeated.
async fn until_past_boot(program: &str, arguments: &[&str], interval: Duration) {
    while matches!(run(program, arguments, BOOT_LIMIT).await.text.trim(), "initializing" | "starting") {
        tokio::time::sleep(interval).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schedule_of_logind_is_known_by_its_time_and_mode() {
        let first = ScheduledShutdown::of_logind("USEC=7\nWARN_WALL=1\nMODE=reboot\nTTY=pts/0\n").unwrap();
        assert_eq!(first.kind, ShutdownKind::Reboot);
        assert_eq!(ScheduledShutdown::of_logind("USEC=7\nMODE=reboot\n").as_ref(), Some(&first));
        assert_ne!(ScheduledShutdown::of_logind("USEC=8\nMODE=reboot\n").as_ref(), Some(&first));
        assert_eq!(ScheduledShutdown::of_logind("USEC=7\nMODE=dry-reboot\n"), None);
    }

    #[tokio::test]
    async fn boot_is_awaited_although_systemctl_answers_at_once() {
        let states = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&states, "initializing\nstarting\ndegraded\nstopping\n").unwrap();
        let script = r#"head -n 1 "$0"; sed -i 1d "$0"; exit 1"#;
        until_past_boot("sh", &["-c", script, states.path().to_str().unwrap()], Duration::ZERO).await;
        assert_eq!(std::fs::read_to_string(&states).unwrap(), "stopping\n");
    }
}
