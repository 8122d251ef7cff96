//! Tells the cluster what waits for a patch on this machine.
//!
//! The agent scans once, and again when a package, a list or an updater's setting has changed, or a stale process has ended.
//! A worker does the scanning, so the idle agent holds only descriptors and the last result.

mod changes;
mod list;
mod sources;
mod summary;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rollcall_packages::{Folders, Pending};
use rollcall_steps::Report;
use tokio::sync::{Notify, oneshot, watch};

use self::changes::Changes;
pub use self::list::Scans;
pub(super) use self::list::update_row;
use crate::context::node::NodeContext;
use crate::duties::roster::Services;
use crate::host::backoff::Backoff;
use crate::host::systemd::is_system_service;
use crate::tools::package_worker::{Question, ask};

/// BOUND: the time for one scan, which has the lowest priority.
const LIMIT: Duration = Duration::from_secs(600);

const OVERDUE: &str = "the agent's scan for updates has not ended yet";

/// The result of the last scan. `None` from a change of the machine until the next scan has ended.
type LatestScan = Option<Arc<Result<Pending, String>>>;

/// Scans the machine, and reports each changed summary.
pub struct PendingReporter {
    node: Arc<NodeContext>,
    services: watch::Receiver<Services>,
    folders: Folders,
    latest: watch::Sender<LatestScan>,
    /// Says that the last scan is outdated, although no watched file has changed.
    outdated: Arc<Notify>,
}

impl PendingReporter {
    /// `folders` are those of the machine's patches.
    pub fn new(node: Arc<NodeContext>, services: watch::Receiver<Services>, folders: Folders) -> Self {
        Self { node, services, folders, latest: watch::Sender::new(None), outdated: Arc::default() }
    }

    pub fn scans(&self) -> Scans {
        Scans {
            latest: self.latest.subscribe(),
            node: Arc::clone(&self.node),
            folders: self.folders.clone(),
            outdated: Arc::clone(&self.outdated),
        }
    }

    /// `is_wanted` changes with each session. It never returns.
    pub async fn run(self, mut is_wanted: watch::Receiver<bool>) {
        if is_system_service() && is_wanted.wait_for(|is_wanted| *is_wanted).await.is_ok() {
            tokio::select! {
                () = keep_scanning(&self.folders, &self.node, &self.latest, &self.outdated) => {}
                () = self.report(is_wanted) => {}
            }
        }
        self.node.scan_timing.set_report_outdated(false);
        // Queries then get their refusal at once.
        drop(self);
        std::future::pending().await
    }

    async fn report(&self, mut is_wanted: watch::Receiver<bool>) {
        let (mut scans, mut progress, mut sent) = (self.latest.subscribe(), self.node.outbox.progress(), None);
        let mut awaited_reply: Option<oneshot::Receiver<()>> = None;
        let mut is_overdue = false;
        let mut last_found = Arc::new(Err(OVERDUE.to_owned()));
        loop {
            let is_outdated = (scans.borrow().is_none() && !is_overdue) || awaited_reply.is_some();
            self.node.scan_timing.set_report_outdated(is_outdated && *is_wanted.borrow());
            tokio::select! {
                Some(_) = async { Some(awaited_reply.as_mut()?.await) } => awaited_reply = None,
                _ = scans.changed() => {}
                () = self.node.scan_timing.until_scan_is_overdue() => is_overdue = true,
                // A service may have adopted packages.
                _ = progress.changed() => {}
                Ok(()) = is_wanted.changed() => sent = None,
            }
            let scan = scans.borrow_and_update().clone();
            is_overdue &= scan.is_none();
            let is_reportable = scan.is_some() || is_overdue;
            last_found = scan.unwrap_or(last_found);
            if !is_reportable || !*is_wanted.borrow() {
                continue;
            }
            let mut summary = summary::summarize(&last_found, &summary::packages_of_groups(&self.services.borrow()));
            if is_overdue {
                // The earlier fields stay, so that no concern begins or ends with a slow scan.
                OVERDUE.clone_into(&mut summary.problem);
            }
            if sent.replace(summary.clone()).as_ref() != Some(&summary) {
                let (replied, reply) = oneshot::channel();
                self.node.outbox.push(Report::Pending(Box::new(summary)), Some(Box::new(|_| drop(replied))));
                awaited_reply = Some(reply);
            }
        }
    }
}

/// The paths to watch, or `None` without apt and dnf. A failure counts as a failed scan.
async fn first_inputs(latest: &watch::Sender<LatestScan>) -> Option<Vec<PathBuf>> {
    // Without the paths, no event tells of a repair.
    let mut backoff = Backoff::standard();
    loop {
        match ask(Question::PendingInputs, LIMIT).await {
            Ok(inputs) => return inputs,
            Err(problem) => drop(latest.send_replace(Some(Arc::new(Err(problem))))),
        }
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

/// Returns only on a machine without apt and dnf.
async fn keep_scanning(folders: &Folders, node: &NodeContext, latest: &watch::Sender<LatestScan>, outdated: &Notify) {
    let Some(mut inputs) = first_inputs(latest).await else {
        return tracing::info!("pending updates are not reported: this machine has neither apt nor dnf");
    };
    loop {
        // ORDER: watch first, so that a change during the scan causes another.
        let changes = Changes::watch(&inputs);
        let found: Result<Pending, String> = match &changes {
            Ok(_) => ask(Question::Pending(folders.clone(), node.spared_units.clone()), LIMIT).await,
            Err(error) => Err(format!("can't watch the packages: {error}. Restart the agent")),
        };
        let processes = found.as_ref().map(|found| found.processes.clone()).unwrap_or_default();
        latest.send_replace(Some(Arc::new(found)));
        match changes {
            Ok(changes) => changes.settled(&processes, outdated.notified(), || drop(latest.send_replace(None))).await,
            Err(_) => std::future::pending().await,
        }
        node.scan_timing.until_scan_is_due().await;
        // A refresh may have added the folder of a repository.
        inputs = ask(Question::PendingInputs, LIMIT).await.ok().flatten().unwrap_or(inputs);
    }
}
