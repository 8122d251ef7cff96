//! Notifications for a unit with `Type=notify` and `WatchdogSec`. Elsewhere they do nothing.

use sd_notify::NotifyState;

/// Tells systemd that the program has started, and feeds the watchdog from a task of the current runtime.
///
/// The watchdog detects a runtime that no longer runs its tasks. It ignores the cluster's state, because a restart
/// can't restore a quorum or a network.
pub fn notify_ready() {
    notify(NotifyState::Ready);
    let Some(timeout) = sd_notify::watchdog_enabled() else { return };
    tokio::spawn(async move {
        loop {
            notify(NotifyState::Watchdog);
            tokio::time::sleep(timeout / 3).await;
        }
    });
}

fn notify(state: NotifyState) {
    if let Err(error) = sd_notify::notify(&[state]) {
        tracing::warn!(%error, "can't notify systemd at NOTIFY_SOCKET");
    }
}
