//! What a download is doing, for reports to the cluster.

use rollcall_ident::ReleaseIdent;
use tokio::sync::watch;

/// The state of one call of [`Downloader::stage`](super::Downloader::stage).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum DownloadProgress {
    /// No download waits, and no byte of one has arrived.
    #[default]
    Idle,
    /// Another download runs first. The value is sent again whenever that one receives bytes.
    Queued {
        /// The release of the other download.
        behind: ReleaseIdent,
    },
    /// Bytes arrive.
    Receiving {
        /// The archive's bytes on this disk, including those of earlier attempts. A repeated transfer begins at zero.
        received: u64,
        /// The archive's size, if the server states it.
        total: Option<u64>,
    },
}

/// The download that runs on a node, or ran last.
#[derive(Debug, Clone, Default)]
pub(super) struct Active {
    pub release: Option<ReleaseIdent>,
    pub progress: DownloadProgress,
}

/// Publishes the progress of one call, and returns it to idle when it is dropped.
pub(super) struct Publisher<'a>(pub &'a watch::Sender<DownloadProgress>);

impl Publisher<'_> {
    /// Awaits `work`. Meanwhile it publishes a `view` of the active download, now and after each change.
    pub async fn during<T>(
        &self,
        work: impl Future<Output = T>,
        active: &watch::Sender<Active>,
        view: impl Fn(&Active) -> DownloadProgress,
    ) -> T {
        let mut active = active.subscribe();
        active.mark_changed();
        tokio::pin!(work);
        loop {
            tokio::select! {
                biased;
                outcome = &mut work => return outcome,
                Ok(()) = active.changed() => {
                    let progress = view(&active.borrow_and_update());
                    self.publish(progress);
                }
            }
        }
    }

    fn publish(&self, progress: DownloadProgress) {
        self.0.send_if_modified(|published| {
            let stays_idle = *published == DownloadProgress::Idle && progress == DownloadProgress::Idle;
            *published = progress;
            !stays_idle
        });
    }
}

impl Drop for Publisher<'_> {
    fn drop(&mut self) {
        self.publish(DownloadProgress::Idle);
    }
}
