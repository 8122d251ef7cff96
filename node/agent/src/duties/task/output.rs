//! Finds the output of a task for the log reader, and tells when it is complete.

use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::RolloutId;
use rollcall_steps::{Progress, Sequence, TaskId, TaskOutcome};
use tokio::time::timeout;

use super::TaskFolder;
use crate::context::node::NodeContext;
use crate::tools::logs::Source;

/// BOUND: how long a reader that follows waits for the task's order. It may ask right after the task's start.
const ORDER_LIMIT: Duration = Duration::from_secs(5);

/// The logs of the task's last try on this node, and a future that completes when its job has ended.
pub(crate) async fn task_output(
    node: Arc<NodeContext>,
    folder: &TaskFolder,
    rollout: RolloutId,
    follows: bool,
) -> (Vec<Source>, impl Future<Output = ()> + use<>) {
    let ordered = |sequence: &Sequence| sequence.tasks.orders().iter().map(|it| it.id).find(|id| id.rollout == rollout);
    let mut id = folder.last_try(rollout);
    if follows {
        let is_known = |sequence: &Sequence| sequence.tasks.journal.records.iter().any(|it| it.id.rollout == rollout);
        let latest = node.sequencer.until(|it| ordered(it).map(Some).or_else(|| is_known(it).then_some(None)));
        id = timeout(ORDER_LIMIT, latest).await.ok().flatten().or(id);
        // The reader watches this folder for that of the try.
        let _ = folder.create();
    }
    let logs = id.map(|id| folder.of_try(id)).into_iter().flat_map(|it| [it.package_log(), it.output()]);
    let end = async move { node.sequencer.until(|it| id.is_none_or(|id| has_ended(it, id)).then_some(())).await };
    (logs.map(Source::Own).collect(), end)
}

fn has_ended(sequence: &Sequence, id: TaskId) -> bool {
    match sequence.tasks.journal.get(id).map(|record| &record.progress) {
        Some(Progress::Ended(TaskOutcome::Done(_) | TaskOutcome::Failed(_))) => true,
        Some(Progress::Working { .. }) => false,
        _ => sequence.machine.is_some() && sequence.tasks.orders().iter().all(|order| order.id != id),
    }
}
