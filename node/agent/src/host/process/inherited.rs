//! Keeps children from inheriting signals that the agent's parent ignored (`nohup`, a script's `&`) or blocked.
//!
//! Few programs reset these, so a service could ignore its stop signal. The agent installs an empty handler for each.
//! That has the same effect on the agent as ignoring the signal, but is not inherited.

use std::fs;
use std::sync::Once;

use tokio::signal::unix::{SignalKind, signal};

/// Signals that get no handler:
///
/// - ILL, FPE and SEGV cannot be handled this way, and KILL and STOP not at all.
/// - 32 and 33 belong to the C library.
/// - Rust ignores PIPE and resets it for children.
/// - With a handler for TTIN or TTOU, the agent would retry a forbidden terminal access forever.
const EXCLUDED: [i32; 10] = [4, 8, 9, 11, 13, 19, 21, 22, 32, 33];

/// Installs the handlers, so that later children ignore no signal. Must be called within a runtime.
pub(super) fn stop_ignoring_signals() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let status = fs::read_to_string("/proc/thread-self/status").unwrap_or_default();
        for number in inherited(&status) {
            if let Err(error) = signal(SignalKind::from_raw(number)) {
                tracing::warn!(signal = number, %error, "the service and its hooks will ignore this signal, as the agent does");
            }
        }
    });
}

/// The signals that are ignored or blocked, from a `/proc/PID/status`.
fn inherited(status: &str) -> Vec<i32> {
    let mask = |name: &str| {
        let line = status.lines().find_map(|line| line.strip_prefix(name));
        line.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or_default()
    };
    let signals = mask("SigIgn:") | mask("SigBlk:");
    (1..=64).filter(|number| signals >> (number - 1) & 1 == 1 && !EXCLUDED.contains(number)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignored_and_blocked_signals_are_read() {
        // HUP and PIPE are ignored, TERM is blocked.
        let status = "Name:\tx\nSigBlk:\t0000000000004000\nSigIgn:\t0000000000001001\nSigCgt:\t0000000000000440\n";
        assert_eq!(inherited(status), [1, 15]);
        assert!(inherited("").is_empty());
    }
}
