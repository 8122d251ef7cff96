//! The outbox: the node's [`ReportQueue`], shared between the services that fill it and the session that sends it.

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rollcall_steps::{DownloadReport, PrefetchOutcome, Report, ReportQueue, ReportReply, ServiceStatus, StepMilestone};
use tokio::sync::{Notify, watch};

type OnReply = Box<dyn FnOnce(&ReportReply) + Send>;

/// Holds reports until the coordinator has replied to them.
#[derive(Default)]
pub struct Outbox {
    queue: Mutex<ReportQueue<OnReply>>,
    has_unsent: Notify,
    repeat_requests: watch::Sender<u64>,
    progress: watch::Sender<()>,
}

impl fmt::Debug for Outbox {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Outbox").finish_non_exhaustive()
    }
}

impl Outbox {
    fn lock(&self) -> MutexGuard<'_, ReportQueue<OnReply>> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn push(&self, report: Report, on_reply: Option<OnReply>) {
        if matches!(report, Report::Status(_) | Report::Step(_) | Report::Task(_)) {
            self.progress.send_replace(());
        }
        self.lock().push(report, on_reply);
        self.has_unsent.notify_one();
    }

    /// Adds a service's status.
    pub fn push_status(&self, status: ServiceStatus) {
        self.push(Report::Status(Box::new(status)), None);
    }

    /// Adds the result of a prefetch.
    pub fn push_prefetch(&self, outcome: PrefetchOutcome) {
        self.push(Report::Prefetch(Box::new(outcome)), None);
    }

    /// Adds the progress of a download.
    pub fn push_download(&self, progress: DownloadReport) {
        self.push(Report::Download(Box::new(progress)), None);
    }

    /// Adds a milestone. `on_reply` is called with the coordinator's reply.
    pub fn push_step(&self, milestone: StepMilestone, on_reply: impl FnOnce(&ReportReply) + Send + 'static) {
        self.push(Report::Step(Box::new(milestone)), Some(Box::new(on_reply)));
    }

    /// Completes when there may be reports to send.
    pub async fn wait_for_unsent(&self) {
        self.has_unsent.notified().await;
    }

    /// Returns the reports not yet sent in this session, and marks them as sent.
    pub fn take_unsent(&self) -> Vec<(u64, Report)> {
        self.lock().take_unsent()
    }

    /// Starts a session, in which every report without a reply is sent again.
    pub fn begin_session(&self) {
        self.lock().begin_session();
        self.request_repeats();
        self.has_unsent.notify_one();
    }

    /// Has the latest reports made again, because the cluster may lack them or a part of them.
    pub fn request_repeats(&self) {
        self.repeat_requests.send_modify(|count| *count += 1);
    }

    /// The number of these requests. There is one for each session, and one when the cluster's feature level rises.
    pub fn repeat_requests(&self) -> watch::Receiver<u64> {
        self.repeat_requests.subscribe()
    }

    /// Changes with each report on a service, a step or a task. One follows each installation and each new release.
    pub fn progress(&self) -> watch::Receiver<()> {
        self.progress.subscribe()
    }

    /// Handles the reply to report `number`.
    pub fn receive_reply(&self, number: u64, reply: &ReportReply) {
        // ORDER: release the queue first. The callback locks the journal, and the engine pushes with the journal locked.
        let on_reply = self.lock().receive_reply(number, reply);
        if let Some(on_reply) = on_reply {
            on_reply(reply);
        }
    }
}
