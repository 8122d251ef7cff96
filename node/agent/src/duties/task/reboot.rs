//! Reboots the machine for a patch, waits for a command's reboot, and ends the job afterwards.

use std::time::Duration;

use rollcall_steps::{Job, JobKind, Progress, TaskEvent, TaskFailure, TaskFault, TaskId, TaskOrder, TaskOutcome};

use super::TaskRunner;
use crate::duties::step::{REBOOT_TRIES, run_reboot_command};
use crate::host::backoff::Backoff;
use crate::host::systemd::{is_shutdown_pending_since, shutdown_schedule, until_shutdown_is_cancelled};

impl TaskRunner {
    /// Returns only if the machine stays up.
    pub(super) async fn reboot(&self) -> TaskFailure {
        let command = &self.node.reboot_command;
        let patience = Duration::from_millis(self.node.reboot_patience.0);
        let mut backoff = Backoff::standard();
        let mut last = String::new();
        // Somebody else's shutdown may be hours away.
        let earlier = shutdown_schedule();
        for _ in 0..REBOOT_TRIES {
            if is_shutdown_pending_since(&earlier).await {
                break;
            }
            let outcome = run_reboot_command(command).await;
            tokio::time::sleep(if outcome.is_ok() { patience } else { backoff.next_delay() }).await;
            last = outcome.err().unwrap_or_else(|| format!("it is still up {patience:?} after the command succeeded"));
        }
        let detail = if is_shutdown_pending_since(&earlier).await {
            until_shutdown_is_cancelled().await;
            "the scheduled reboot was cancelled".to_owned()
        } else {
            format!("reboot_command {command:?} was run {REBOOT_TRIES} times and the machine wasn't rebooted: {last}")
        };
        TaskFailure::new(TaskFault::RebootFailed, detail)
    }

    /// Returns only if the machine stays up. A reboot that `lock --reboot` has announced counts until the turn is revoked.
    pub(super) async fn await_reboot(&self, id: TaskId) -> TaskEvent {
        if self.await_keeper().await {
            let granted = self.record_of(id).fence;
            let revoked = self.node.sequencer.until(|sequence| {
                let has_turn = sequence.tasks.turn().is_some_and(|(order, _)| order.id == id);
                (sequence.tasks.has_heard_of(granted) && !has_turn).then_some(())
            });
            revoked.await;
        }
        until_shutdown_is_cancelled().await;
        let record = self.record_of(id);
        if record.kind == JobKind::Run && matches!(record.progress, Progress::Rebooting { failure: None, .. }) {
            return TaskEvent::Worked(self.restarts_of_run(id).await);
        }
        TaskEvent::RebootCancelled
    }

    pub(super) async fn confirm_reboot(&self, order: &TaskOrder) -> Result<TaskEvent, TaskFailure> {
        let record = self.record_of(order.id);
        let Progress::Rebooting { kernel, failure, .. } = record.progress else {
            unreachable!("only a reboot is confirmed")
        };
        failure.map_or(Ok(()), Err)?;
        if let Job::Patch(job) = &order.job {
            self.check_after_reboot(job, kernel.as_deref()).await?;
        }
        Ok(TaskEvent::Ended(TaskOutcome::Done(record.plan)))
    }
}
