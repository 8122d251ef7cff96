//! Tells the cluster what the steps have installed. A record stays on disk until the cluster has logged all of it.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rollcall_packages::{Change, Folders, Installation};
use rollcall_steps::{InstallationReport, PatchChange, Report, ReportReply};
use tokio::sync::oneshot;

use crate::context::node::NodeContext;
use crate::duties::task::class_of;

/// BOUND: the changes in one report, and so in one event.
const MAX_CHANGES: usize = 50;

/// Sends the records, oldest first, and looks for new ones after each report on a step. It never returns.
pub async fn report_installations(node: Arc<NodeContext>, folders: Folders) {
    let mut progress = node.outbox.progress();
    if let Some(folder) = &folders.installations {
        loop {
            if let Err(error) = report_all(&node, folder).await {
                tracing::warn!(%error, "can't report what a step has installed");
            }
            let _ = progress.changed().await;
        }
    }
    std::future::pending().await
}

async fn report_all(node: &NodeContext, folder: &Path) -> Result<(), String> {
    while let Some(record) = Installation::oldest_in(folder).map_err(|error| error.to_string())? {
        for (changes, part) in record.changes.chunks(MAX_CHANGES).zip(0..) {
            let (replied, reply) = oneshot::channel();
            let on_reply = Box::new(move |reply: &ReportReply| drop(replied.send(reply.clone())));
            node.outbox.push(Report::Installed(Box::new(report_of(&record, part, changes))), Some(on_reply));
            let reply = reply.await.map_err(|error| error.to_string())?;
            if !reply.refusal.is_empty() {
                return Err(reply.message);
            }
        }
        record.forget(folder).map_err(|error| error.to_string())?;
    }
    Ok(())
}

fn report_of(record: &Installation, part: u32, changes: &[Change]) -> InstallationReport {
    let offer_of = |change: &Change| record.offers.get(&change.name);
    let date = |change: &Change| Some((change.name.clone(), offer_of(change)?.since));
    let change = |change: &Change| PatchChange {
        name: change.name.clone(),
        from: change.from.clone().unwrap_or_default(),
        to: change.to.clone().unwrap_or_default(),
        class: offer_of(change).map_or("", |offer| class_of(Some(&offer.urgency))).to_owned(),
    };
    InstallationReport {
        id: record.id,
        part,
        rollout: record.rollout.clone(),
        group: record.group.clone().unwrap_or_default(),
        at: Duration::from_nanos(record.id),
        has_failed: record.has_failed,
        changes: changes.iter().map(change).collect(),
        offered_since: changes.iter().filter_map(date).collect(),
    }
}
