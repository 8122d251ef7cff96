//! Detects a shutdown that a command has asked for. `systemctl reboot` returns while the services still run.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;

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
    let manager = "org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager";
    // ORDER: a shutdown is scheduled, then delayed by inhibitors, then carried out.
    is_running()
        && (!["", earlier].contains(&shutdown_schedule().as_str())
            || prints("busctl", &format!("get-property {manager} PreparingForShutdown"), "b true").await
            || prints("systemctl", "is-system-running", "stopping").await)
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
    let mut command = Command::new("systemctl");
    command.args(["is-system-running", "--wait"]).stdin(Stdio::null()).kill_on_drop(true);
    let _ = tokio::time::timeout(BOOT_LIMIT, until_past_boot(command, POLL_INTERVAL)).await;
}

/// Before version 240, as in RHEL 8, systemctl ignores `--wait` and prints the present state. The question is then repeated.
async fn until_past_boot(mut question: Command, interval: Duration) {
    let is_booting = |state: &[u8]| matches!(state.trim_ascii(), b"initializing" | b"starting");
    while question.output().await.is_ok_and(|output| is_booting(&output.stdout)) {
        tokio::time::sleep(interval).await;
    }
}

/// Whether systemd manages this machine.
#[must_use]
pub fn is_running() -> bool {
    Path::new("/run/systemd/system").exists()
}

async fn prints(program: &str, arguments: &str, expected: &str) -> bool {
    let output = Command::new(program).args(arguments.split(' ')).stdin(Stdio::null()).kill_on_drop(true).output();
    let output = tokio::time::timeout(QUERY_LIMIT, output).await;
    matches!(output, Ok(Ok(output)) if output.stdout.trim_ascii() == expected.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn boot_is_awaited_although_systemctl_answers_at_once() {
        let states = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&states, "initializing\nstarting\ndegraded\nstopping\n").unwrap();
        let mut question = Command::new("sh");
        question.args(["-c", r#"head -n 1 "$0"; sed -i 1d "$0"; exit 1"#]).arg(states.path());
        until_past_boot(question, Duration::ZERO).await;
        assert_eq!(std::fs::read_to_string(&states).unwrap(), "stopping\n");
    }
}
