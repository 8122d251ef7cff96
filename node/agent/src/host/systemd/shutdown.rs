//! Detects a shutdown that a command has asked for. `systemctl reboot` returns while the services still run.

use std::time::Duration;

use super::is_running;
use super::tool::{ask_logind, run};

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
    is_running()
        && (!["", earlier].contains(&shutdown_schedule().as_str())
            || ask_logind("get-property", "PreparingForShutdown", QUERY_LIMIT)
                .await
                .is_ok_and(|text| text.trim() == "b true")
            || run("systemctl", &["is-system-running"], QUERY_LIMIT).await.text.trim() == "stopping")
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

    #[tokio::test]
    async fn boot_is_awaited_although_systemctl_answers_at_once() {
        let states = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&states, "initializing\nstarting\ndegraded\nstopping\n").unwrap();
        let script = r#"head -n 1 "$0"; sed -i 1d "$0"; exit 1"#;
        until_past_boot("sh", &["-c", script, states.path().to_str().unwrap()], Duration::ZERO).await;
        assert_eq!(std::fs::read_to_string(&states).unwrap(), "stopping\n");
    }
}
