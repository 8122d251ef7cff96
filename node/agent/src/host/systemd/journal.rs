//! Reads a unit's last records from systemd's journal. They are empty if the journal is unavailable.

use std::time::Duration;

use super::tool::run;

/// BOUND: a large or damaged journal must not delay the report of a failure for long.
const READ_LIMIT: Duration = Duration::from_secs(3);

/// The last records that the unit's own processes wrote, each as one line of JSON.
pub async fn last_records(unit: &str, count: u32) -> String {
    sync_journal().await;
    let lines = format!("--lines={count}");
    journalctl(&["--quiet", "--no-pager", "--all", "--output=json", &lines, &format!("_SYSTEMD_UNIT={unit}")]).await
}

/// Waits for the lines that are still queued, such as the last ones of a process that has just exited.
pub async fn sync_journal() {
    journalctl(&["--sync"]).await;
}

async fn journalctl(arguments: &[&str]) -> String {
    run("journalctl", arguments, READ_LIMIT).await.text
}
