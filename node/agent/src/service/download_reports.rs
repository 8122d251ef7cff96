//! Tells the cluster that a download moves, so that its rollout does not miss the `progress_deadline`.

use std::time::Duration;

use rollcall_steps::{DownloadReport, PrefetchFor};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::context::service::ServiceContext;
use crate::tools::releases::DownloadProgress;

/// A shorter download is not reported. The delay then doubles, up to the interval that the orders name.
const FIRST_DELAY: Duration = Duration::from_secs(2);

/// The reports on all attempts to download one release.
pub(super) struct DownloadReports<'a> {
    context: &'a ServiceContext,
    waiter: PrefetchFor,
    delay: Duration,
    /// A transfer that begins again is no progress until it passes this mark.
    most_received: u64,
    /// Whether a report was sent since the caller last cleared this.
    pub has_reported: bool,
}

impl<'a> DownloadReports<'a> {
    pub fn new(context: &'a ServiceContext, waiter: PrefetchFor) -> Self {
        Self { context, waiter, delay: FIRST_DELAY, most_received: 0, has_reported: false }
    }

    /// Awaits `work`, and reports its `progress` meanwhile.
    pub async fn during<T>(&mut self, work: impl Future<Output = T>, progress: watch::Receiver<DownloadProgress>) -> T {
        tokio::select! {
            outcome = work => outcome,
            Some(never) = self.report(progress) => match never {},
        }
    }

    async fn report(&mut self, mut progress: watch::Receiver<DownloadProgress>) -> Option<std::convert::Infallible> {
        let PrefetchFor { rollout, progress_interval, .. } = self.waiter;
        loop {
            sleep(self.delay.min(Duration::from_millis(progress_interval.0))).await;
            let (received, total, behind) = loop {
                progress.changed().await.ok()?;
                match progress.borrow_and_update().clone() {
                    DownloadProgress::Queued { behind } => break (0, None, Some(behind)),
                    DownloadProgress::Receiving { received, total } if received > self.most_received => {
                        break (received, total, None);
                    }
                    DownloadProgress::Receiving { .. } | DownloadProgress::Idle => {}
                }
            };
            self.most_received = self.most_received.max(received);
            (self.delay, self.has_reported) = (self.delay.saturating_mul(2), true);
            let group = self.context.group.clone();
            self.context.node.outbox.push_download(DownloadReport { group, rollout, received, total, behind });
        }
    }
}
