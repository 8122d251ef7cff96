//! Does the node's part of patches, runs and drains. [`rollcall_steps::Sequence::task_action`] chooses each action, and this
//! module performs and journals it.
//!
//! A command or an installation runs below a `keeper`, which outlives the agent and stores the outcome.
//!
//! # Invariants
//! - The journal is on disk before the sequence sees a change, and thus before any action or report that follows from it.
//! - One action runs at a time in turns, and one for each command without a turn.

mod folder;
mod keeper;
mod kill;
mod now;
mod output;
mod patch_job;
mod planner;
mod reboot;
mod restarts;
mod risks;
mod run;
mod run_guards;
mod work;

use std::sync::Arc;
use std::time::Duration;

pub(crate) use folder::TaskFolder;
pub use keeper::run_keeper_if_called;
pub(crate) use output::task_output;
pub(crate) use planner::{Planner, class_of};
use rollcall_ident::Fence;
use rollcall_steps::{
    Fences, Job, JobKind, Progress, Report, Sequence, TaskAction, TaskEvent, TaskFailure, TaskId, TaskLane, TaskOrder,
    TaskOutcome, TaskRecord,
};
use tokio::sync::watch;

use crate::context::node::NodeContext;
use crate::duties::roster::Services;
use crate::host::backoff::Backoff;
use crate::host::disk::{DiskError, Layout};
use crate::service::sites::store_first_answers;

/// The longest delay between retries on a full or read-only disk. The task waits meanwhile.
const DISK_RETRY_LIMIT: Duration = Duration::from_secs(10);

/// Performs the actions of the node's tasks.
#[derive(Debug)]
pub struct TaskRunners {
    in_turn: TaskRunner,
    now: TaskRunner,
}

/// Performs the actions of one lane.
#[derive(Debug, Clone)]
struct TaskRunner {
    lane: TaskLane,
    node: Arc<NodeContext>,
    folder: TaskFolder,
    services: watch::Receiver<Services>,
    /// The journal may lack what the node has done under the grants up to this one.
    doubted: Fence,
    /// That of the journal when the agent started.
    fence_at_start: Fence,
}

impl TaskRunners {
    /// Puts the task journals into the node's sequence. Call it before the first session.
    ///
    /// # Errors
    /// [`DiskError`] if one can't be read.
    pub fn open(
        node: &Arc<NodeContext>,
        layout: &Layout,
        services: watch::Receiver<Services>,
    ) -> Result<Self, DiskError> {
        let in_turn = TaskRunner::open(TaskLane::InTurn, node, layout, services.clone())?;
        in_turn.restore_blame();
        let now = TaskRunner::open(TaskLane::Now, node, layout, services)?;
        let kills = in_turn.folder.load_kills()?;
        node.sequencer.change(|sequence| sequence.tasks.kills = kills);
        Ok(Self { in_turn, now })
    }

    /// Runs until the agent ends.
    pub async fn run(self) {
        tokio::join!(self.report(), self.in_turn.act(), self.in_turn.answer_unit_checks(), self.now.act_side_by_side());
    }

    /// Sends each report when it becomes due, and again in each session.
    async fn report(&self) {
        let node = &self.in_turn.node;
        let mut repeat_requests = node.outbox.repeat_requests();
        let mut reported = Vec::new();
        loop {
            let changed = node
                .sequencer
                .until(|sequence| Some(sequence.tasks.reports(sequence.boot_id)).filter(|due| *due != reported));
            let due = tokio::select! {
                due = changed => due,
                _ = repeat_requests.changed() => Vec::new(),
            };
            for report in due.iter().filter(|report| !reported.contains(*report)) {
                node.outbox.push(Report::Task(Box::new(report.clone())), None);
            }
            reported = due;
        }
    }
}

impl TaskRunner {
    fn open(
        lane: TaskLane,
        node: &Arc<NodeContext>,
        layout: &Layout,
        services: watch::Receiver<Services>,
    ) -> Result<Self, DiskError> {
        let folder = TaskFolder::of_lane(layout, lane);
        let journal = folder.load_journal()?;
        let fence_at_start = journal.fence;
        node.sequencer.change(|sequence| sequence.tasks.set_journal(lane, journal));
        let doubted = if *node.is_confirmed.borrow() { Fence::default() } else { node.fence.get().max(fence_at_start) };
        Ok(Self { lane, node: Arc::clone(node), folder, services, doubted, fence_at_start })
    }

    async fn act(&self) {
        self.node.confirmed().await;
        let mut may_have_downloads = true;
        loop {
            let next = self.node.sequencer.until(|sequence| match sequence.task_action(self.fences()) {
                None => (may_have_downloads && has_no_patch(sequence)).then_some(None),
                action => Some(action),
            });
            let action = next.await;
            may_have_downloads = action.is_some();
            let order = action.as_ref().and_then(|action| self.order(action.id()));
            self.node.scan_timing.set_patching(order.is_some_and(|order| order.job.kind() == JobKind::Patch));
            match action {
                Some(action) => self.perform(&action).await,
                None => self.planner().discard().await,
            }
            self.node.scan_timing.set_patching(false);
        }
    }

    async fn perform(&self, action: &TaskAction) {
        tracing::debug!(?action, "task");
        let id = action.id();
        if self.lane == TaskLane::InTurn && matches!(action, TaskAction::Start(_)) {
            // A turn that drains no service has had no check before commit point B.
            let asking = store_first_answers(&self.node, self.record_of(id).fence);
            if self.unless_outdated(action, asking).await.is_none() {
                return;
            }
        }
        let order = self.order(id);
        let event = match (action, &order) {
            (TaskAction::Await(_), _) => Some(self.await_work(id).await),
            (TaskAction::Resume(_), _) => self.start_prepared_work(action, None, None).await,
            (TaskAction::AwaitReboot(_), _) => self.unless_outdated(action, self.await_reboot(id)).await,
            (_, None) => unreachable!("{action:?} follows from an order"),
            (TaskAction::Plan(_), Some(order)) => {
                if let Some(result) = self.unless_outdated(action, self.prepare_patch(order)).await {
                    self.node.sequencer.change(|sequence| sequence.tasks.note_plan(id, result));
                }
                None
            }
            (TaskAction::Accept(_, fence), Some(order)) => {
                self.unless_outdated(action, self.check_before_grant(order)).await.map(|result| match result {
                    Ok(()) => TaskEvent::Accepted(order.job.kind(), *fence, None),
                    Err(failure) => TaskEvent::Refused(order.job.kind(), *fence, failure),
                })
            }
            (TaskAction::Replan(_, fence), Some(order)) => {
                self.unless_outdated(action, self.prepare_turn(order)).await.map(|result| match result {
                    Ok(plan) => TaskEvent::Accepted(JobKind::Patch, *fence, Some(plan)),
                    Err(failure) => TaskEvent::Refused(JobKind::Patch, *fence, failure),
                })
            }
            (TaskAction::Refuse(_, fence, failure), Some(order)) => {
                Some(TaskEvent::Refused(order.job.kind(), *fence, failure.clone()))
            }
            (TaskAction::Reboot(_), Some(order)) => self.unless_outdated(action, self.reboot(order)).await,
            (TaskAction::Start(_), Some(order)) => match &order.job {
                Job::Patch(job) => self.start_patch(action, order, job).await,
                Job::Run(job) | Job::RunNow(job) => self.start_run(action, order, job).await,
                Job::Drain => unreachable!("a drain starts nothing"),
            },
            (TaskAction::Finish(_), Some(order)) => Some(match &order.job {
                Job::Patch(job) => self.finish_patch(order, job).await.unwrap_or_else(failed),
                Job::Run(_) | Job::RunNow(_) | Job::Drain => self.finish_run(order).await.unwrap_or_else(failed),
            }),
            (TaskAction::Confirm(_), Some(order)) => Some(self.confirm_reboot(order).await.unwrap_or_else(failed)),
        };
        if let Some(event) = event {
            self.record(id, event).await;
        }
    }

    /// A command that has run under an earlier grant only repeats its outcome.
    async fn check_before_grant(&self, order: &TaskOrder) -> Result<(), TaskFailure> {
        let progress = |sequence: &Sequence| Some(sequence.tasks.journal.get(order.id)?.progress.clone());
        let has_begun = self.node.sequencer.read(progress).is_some_and(|progress| progress != Progress::Open);
        if has_begun { Ok(()) } else { self.check_risks_of_run(order).await }
    }

    fn fences(&self) -> Fences {
        self.node.fence.fences().doubting(self.doubted)
    }

    fn is_due(&self, action: &TaskAction, sequence: &Sequence) -> bool {
        match self.lane {
            TaskLane::InTurn => sequence.task_action(self.fences()).as_ref() == Some(action),
            TaskLane::Now => self.actions_now(sequence).contains(action),
        }
    }

    /// Completes `work`, unless another action becomes due first.
    async fn unless_outdated<T>(&self, action: &TaskAction, work: impl Future<Output = T>) -> Option<T> {
        let is_outdated = |sequence: &Sequence| !self.is_due(action, sequence);
        tokio::select! {
            biased;
            () = self.node.sequencer.until(|sequence| is_outdated(sequence).then_some(())) => None,
            done = work => Some(done),
        }
    }

    /// Journals an event.
    async fn record(&self, id: TaskId, event: TaskEvent) {
        if let TaskEvent::Ended(TaskOutcome::Failed(failure)) | TaskEvent::Refused(_, _, failure) = &event {
            tracing::error!(rollout = %id.rollout, reason = failure.fault.name(), "{}", rollcall_ident::mask_secrets(&failure.detail));
        }
        let store = || {
            let journal = self.node.sequencer.read(|sequence| sequence.tasks.record_in(self.lane, id, event.clone()));
            self.folder.store_journal(&journal).map(|()| journal)
        };
        let journal = until_stored(id, store).await;
        if self.lane == TaskLane::InTurn {
            self.node.fence.raise(journal.fence);
        }
        // ORDER: no wait since the store, or another command's event would build on the old journal.
        self.node.sequencer.change(|sequence| sequence.tasks.set_journal(self.lane, journal));
    }

    fn order(&self, id: TaskId) -> Option<TaskOrder> {
        self.node.sequencer.read(|sequence| sequence.tasks.orders().iter().find(|order| order.id == id).cloned())
    }

    fn record_of(&self, id: TaskId) -> TaskRecord {
        let record = self.node.sequencer.read(|sequence| sequence.tasks.journal_of(self.lane).get(id).cloned());
        record.expect("a job acts only after its grant is journalled")
    }

    fn planner(&self) -> Planner {
        Planner::new(Arc::clone(&self.node), self.services.borrow().clone(), &self.folder)
    }

    /// Tells the cluster and the logs what the job waits for. An empty text ends the wait.
    fn show_wait(&self, id: TaskId, text: &str) {
        if !text.is_empty() {
            self.say(id, text);
        }
        self.node.sequencer.change(|sequence| sequence.tasks.note_wait(text));
    }

    /// Tells the agent's log and the task's output what the agent does, or leaves undone.
    fn say(&self, id: TaskId, text: &str) {
        tracing::info!(rollout = %id.rollout, "{text}");
        self.folder.of_try(id).append_remark(text);
    }
}

/// Retries disk errors without limit, because the task must not continue without the record.
async fn until_stored<T>(id: TaskId, store: impl Fn() -> Result<T, DiskError>) -> T {
    let mut backoff = Backoff::new(Duration::from_millis(250), DISK_RETRY_LIMIT);
    loop {
        match store() {
            Ok(stored) => return stored,
            Err(error) => tracing::error!(rollout = %id.rollout, %error, "the task waits for the disk"),
        }
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

fn has_no_patch(sequence: &Sequence) -> bool {
    sequence.machine.is_some() && sequence.tasks.orders().iter().all(|order| order.job.kind() != JobKind::Patch)
}

fn failed(failure: TaskFailure) -> TaskEvent {
    TaskEvent::Ended(TaskOutcome::Failed(failure))
}
