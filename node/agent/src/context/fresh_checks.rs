//! Health checks on request, for decisions that must not rest on an old one.

use tokio::sync::watch;

/// The requests for a health check, which are numbered from 1.
#[derive(Debug, Default)]
pub struct FreshChecks {
    pub(crate) requests: watch::Sender<CheckRequests>,
    /// The last request for which the cluster has the status, or gets it before any later report.
    pub(crate) reported: watch::Sender<u64>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct CheckRequests {
    pub last: u64,
    /// The last one after which the service has other hooks. Earlier results then say nothing.
    pub last_with_new_hooks: u64,
}

impl FreshChecks {
    /// Begins a check, and completes once its status is in the outbox. A service that does not run needs no check.
    pub(crate) async fn take(&self) {
        self.requests.send_modify(|requests| requests.last += 1);
        let request = self.requests.borrow().last;
        // `self` owns the sender.
        let _ = self.reported.subscribe().wait_for(|reported| *reported >= request).await;
    }

    /// Like [`Self::take`]. A bad result counts at once, whatever `failure_threshold` says.
    pub(crate) async fn take_with_new_hooks(&self) {
        self.requests.send_modify(|requests| requests.last_with_new_hooks = requests.last + 1);
        self.take().await;
    }
}
