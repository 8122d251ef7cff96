//! Reads a unit's last lines from systemd's journal. They are empty if the journal is unavailable.

use std::time::Duration;

use rollcall_ident::mask_secrets;

use super::tool::run;

/// BOUND: a large or damaged journal must not delay the report of a failure for long.
const READ_LIMIT: Duration = Duration::from_secs(3);

/// The last lines that the unit's own processes wrote. Secrets are masked.
pub async fn last_output(unit: &str, line_count: u32) -> String {
    sync_journal().await;
    let lines = format!("--lines={line_count}");
    mask_secrets(
        &journalctl(&["--quiet", "--no-pager", "--output=cat", &lines, &format!("_SYSTEMD_UNIT={unit}")]).await,
    )
}

/// Waits for the lines that are still queued, such as the last ones of a process that has just exited.
pub async fn sync_journal() {
    journalctl(&["--sync"]).await;
}

async fn journalctl(arguments: &[&str]) -> String {
    run("journalctl", arguments, READ_LIMIT).await.text
}
