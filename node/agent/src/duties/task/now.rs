//! Runs the commands that take no turn, side by side. Each goes through the same actions as the command of a run.

use std::collections::BTreeSet;

use rollcall_steps::{Sequence, TaskAction};
use tokio::task::JoinSet;

use super::TaskRunner;

impl TaskRunner {
    /// The next action of each command.
    pub(super) fn actions_now(&self, sequence: &Sequence) -> Vec<TaskAction> {
        // The node's fences matter only as evidence that the data folder is an older one.
        let doubted = self.fences().lost().min(self.fence_at_start);
        sequence.tasks.actions_now(sequence.boot_id, doubted)
    }

    /// BOUND: one action at a time for each try that is ordered or still runs.
    pub(super) async fn act_side_by_side(&self) {
        self.node.confirmed().await;
        let mut busy = BTreeSet::new();
        let mut running = JoinSet::new();
        loop {
            let next = |sequence: &Sequence| {
                self.actions_now(sequence).into_iter().find(|action| !busy.contains(&action.id()))
            };
            tokio::select! {
                action = self.node.sequencer.until(next) => {
                    busy.insert(action.id());
                    let runner = self.clone();
                    running.spawn(async move {
                        // The orders may have changed since the spawn.
                        if runner.node.sequencer.read(|sequence| runner.is_due(&action, sequence)) {
                            runner.perform(&action).await;
                        }
                        action.id()
                    });
                }
                Some(ended) = running.join_next() => match ended.map_err(|error| error.try_into_panic()) {
                    Ok(id) => _ = busy.remove(&id),
                    Err(Ok(panic)) => std::panic::resume_unwind(panic),
                    // The runtime is shutting down.
                    Err(Err(_)) => return,
                },
            }
        }
    }
}
