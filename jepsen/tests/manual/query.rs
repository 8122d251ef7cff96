//! The commands of a page that a reader repeats until they show a state.

use std::time::Duration;

/// BOUND: how long the cluster may take to reach the state that a page shows.
pub const STATE_TIMEOUT: Duration = Duration::from_secs(60);
pub const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Whether the command only looks at a state that changes with time, so that a reader would repeat it.
pub fn is_query(command: &str) -> bool {
    let words: Vec<&str> = command.split_whitespace().collect();
    !words.contains(&"--watch")
        && matches!(
            words[..],
            ["curl" | "tail", ..]
                | ["rollcall", "status" | "doctor" | "explain" | "events", ..]
                | ["rollcall", _, "status" | "list" | "get", ..]
        )
}
