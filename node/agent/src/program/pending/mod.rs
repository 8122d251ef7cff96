//! Tells the cluster what waits for a patch on this machine.
//!
//! The agent looks once, and again when a package, a list or an updater's setting has changed, or a stale process has ended.
//! A worker does the looking, so the idle agent holds only descriptors and the last summary.

mod changes;
mod summary;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rollcall_packages::{Folders, Pending};
use rollcall_steps::{PendingUpdates, Report};
use tokio::sync::watch;

use self::changes::Changes;
use crate::context::node::NodeContext;
use crate::tools::package_worker::{Question, ask};

/// BOUND: the time for one look, which has the lowest priority.
const LIMIT: Duration = Duration::from_secs(600);

/// Reports each changed summary, and the last one again in each session. It never returns.
pub async fn report_pending(node: Arc<NodeContext>, mut is_wanted: watch::Receiver<bool>, folders: Folders) {
    if is_system_service() && is_wanted.wait_for(|is_wanted| *is_wanted).await.is_ok() {
        let (latest, mut summaries) = watch::channel(None);
        let report = async {
            loop {
                tokio::select! {
                    _ = summaries.changed() => {}
                    Ok(()) = is_wanted.changed() => {}
                }
                let summary = summaries.borrow_and_update().clone();
                if let Some(summary) = summary.filter(|_| *is_wanted.borrow_and_update()) {
                    node.outbox.push(Report::Pending(Box::new(summary)), None);
                }
            }
        };
        tokio::select! {
            () = keep_looking(&folders, &node.spared_units, &latest) => {}
            () = report => {}
        }
    }
    std::future::pending().await
}

/// Whether systemd has started this process as root. An agent that somebody tries out leaves the package manager alone.
fn is_system_service() -> bool {
    rustix::process::geteuid().is_root()
        && rustix::process::getppid().is_some_and(rustix::process::Pid::is_init)
        && std::env::var_os("INVOCATION_ID").is_some()
        && Path::new("/run/systemd/system").exists()
}

/// Returns only on a machine without apt and dnf.
async fn keep_looking(folders: &Folders, spared: &[String], latest: &watch::Sender<Option<PendingUpdates>>) {
    let inputs: Vec<PathBuf> = match ask(Question::PendingInputs, LIMIT).await {
        Ok(inputs) => inputs,
        Err(error) => return tracing::info!(%error, "pending updates are not reported"),
    };
    loop {
        // ORDER: watch first, so that a change during the look causes another.
        let changes = Changes::watch(&inputs);
        let found: Result<Pending, String> = match &changes {
            Ok(_) => ask(Question::Pending(folders.clone(), spared.to_vec()), LIMIT).await,
            Err(error) => Err(format!("can't watch the packages: {error}. Restart the agent")),
        };
        let summary = Some(summary::summarize(&found));
        latest.send_if_modified(|last| std::mem::replace(last, summary.clone()) != summary);
        match changes {
            Ok(changes) => changes.settled(&found.unwrap_or_default().processes).await,
            Err(_) => std::future::pending().await,
        }
    }
}
