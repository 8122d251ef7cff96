//! Keeps children from inheriting signals that the agent's parent ignored (`nohup`, a script's `&`) or blocked.
//!
//! Few programs reset these, so a service could ignore its stop signal. The agent installs an empty handler for each.
//! That has the same effect on the agent as ignoring the signal, but is not inherited.

use std::sync::Once;

use procfs::process::Status;
use rollcall_os::proc;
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
        let signals = proc::load::<Status>("thread-self/status").map_or(0, |status| status.sigign | status.sigblk);
        for number in inherited(signals) {
            if let Err(error) = signal(SignalKind::from_raw(number)) {
                tracing::warn!(signal = number, %error, "the service and its hooks will ignore this signal, as the agent does");
            }
        }
    });
}

/// The signals in this mask that get a handler.
fn inherited(signals: u64) -> Vec<i32> {
    (1..=64).filter(|number| signals >> (number - 1) & 1 == 1 && !EXCLUDED.contains(number)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inherited_signals_get_a_handler_unless_they_are_excluded() {
        // HUP, PIPE and TERM.
        assert_eq!(inherited(0x5001), [1, 15]);
        assert!(inherited(0).is_empty());
    }
}
