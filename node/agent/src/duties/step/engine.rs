//! The step loop: reads the journal and the orders, calls `decide`, and executes the action.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rollcall_ident::{Fence, ReleaseIdent};
use rollcall_steps::{
    Action, Ending, Event, Facts, Failure, FailureReason, Go, GroupOrders, Hook, Milestone, OpenRefusal, OrderedStep,
    Outcome, Phase, ReportReply, StepMilestone, StepState, Wanted, abandons_hook, check_open, decide, end_to_record,
    wanted,
};
use tokio::sync::watch;

use super::clock::StepClock;
use super::install::REBOOT_ADVICE;
use crate::context::process_view::ProcessView;
use crate::context::service::ServiceContext;
use crate::host::backoff::Backoff;
use crate::host::disk::{Journal, JournalError, seal_text, write_volatile};
use crate::service::driver::Supervisor;
use crate::service::error::ServiceError;
use crate::service::health::{HealthSettings, HealthView, SamplingMode};
use crate::service::logs::Subject;

/// The longest delay between retries on a full or read-only disk. The step waits meanwhile.
const DISK_RETRY_LIMIT: Duration = Duration::from_secs(10);

/// Executes the steps of one service, one at a time.
#[derive(Debug)]
pub struct Engine {
    pub(super) context: Arc<ServiceContext>,
    pub(super) journal: Arc<Mutex<Journal>>,
    pub(super) orders: watch::Receiver<Option<GroupOrders>>,
    pub(super) supervisor: Arc<Supervisor>,
    pub(super) process: watch::Receiver<ProcessView>,
    pub(super) health: watch::Receiver<HealthView>,
    pub(super) settings: watch::Sender<HealthSettings>,
    current: watch::Sender<Option<ReleaseIdent>>,
    status_requests: watch::Sender<u64>,
    pub(super) hook_says: watch::Sender<String>,
    pub(super) still_drained: watch::Sender<String>,
    /// How many of the step's milestones the coordinator has replied to.
    pub(super) replied_count: watch::Sender<u32>,
    pub(super) clock: StepClock,
    /// How many of the step's milestones were put into the outbox.
    submitted_count: u32,
    /// The last step reported as turned back. The orders keep asking for it until the report arrives.
    pub(super) turned_back: Option<(Fence, u32)>,
    /// The service's exit count before this step started it.
    pub(super) exits_before: u64,
    /// The count of restarts by others before this step drained or started the unit.
    pub(super) foreign_starts_before: u64,
    /// The package manager's lock, from just before the stop until the installation has ended.
    pub(super) package_lock: Option<std::fs::File>,
}

/// The channels between the engine and the service's other tasks.
#[derive(Debug)]
pub struct EngineChannels {
    /// The latest orders, or `None` until the first ones arrive.
    pub orders: watch::Receiver<Option<GroupOrders>>,
    /// The service's health.
    pub health: watch::Receiver<HealthView>,
    /// The settings of the health sampler.
    pub settings: watch::Sender<HealthSettings>,
    /// The release that runs, or would be started.
    pub current: watch::Sender<Option<ReleaseIdent>>,
    /// Incremented to have the status reported again.
    pub status_requests: watch::Sender<u64>,
    /// The last output line of a hook that asked to be retried.
    pub hook_says: watch::Sender<String>,
    /// Why `undrain` has not succeeded between steps.
    pub still_drained: watch::Sender<String>,
}

impl Engine {
    /// Creates an engine for a recovered journal.
    #[must_use]
    pub fn new(
        context: Arc<ServiceContext>,
        journal: Arc<Mutex<Journal>>,
        supervisor: Arc<Supervisor>,
        channels: EngineChannels,
    ) -> Self {
        let EngineChannels { orders, health, settings, current, status_requests, hook_says, still_drained } = channels;
        let process = supervisor.view();
        let exits_before = process.borrow().exit_count;
        let submitted_count = lock(&journal).state().step.as_ref().map_or(0, |step| step.reported);
        Self {
            context,
            journal,
            orders,
            supervisor,
            process,
            health,
            settings,
            current,
            status_requests,
            hook_says,
            still_drained,
            replied_count: watch::Sender::new(submitted_count),
            clock: StepClock::start(),
            submitted_count,
            turned_back: None,
            exits_before,
            foreign_starts_before: 0,
            package_lock: None,
        }
    }

    /// Executes steps until an error occurs.
    ///
    /// # Errors
    /// [`ServiceError`] if the journal rejects an event as impossible.
    pub async fn run(mut self) -> Result<(), ServiceError> {
        self.publish_current_release();
        self.report_milestones();
        self.start_up().await;
        loop {
            self.update_sampling();
            if self.open_step().is_some() {
                self.await_own_shutdown().await?;
            }
            let orders = self.orders.borrow_and_update().clone();
            self.report_milestones();
            let Some(step) = self.open_step() else {
                let mut checked_swap = self.context.packages.checked_swap.subscribe();
                let has_opened = self.open_if_ordered(orders.and_then(|orders| orders.step)).await?;
                if !has_opened && !self.undrain_if_due().await? && !self.swap_if_due().await? {
                    tokio::select! {
                        () = self.rest() => {}
                        _ = checked_swap.changed() => {}
                    }
                }
                continue;
            };
            let wanted = self.wanted(&step);
            if self.is_behind(&step, orders.as_ref()) && self.fail_as_behind(&step).await? {
                continue;
            }
            if let Some(ending) = end_to_record(&step, wanted) {
                self.append(&[Event::EndOrdered { ending }]).await?;
                self.log_ordered_end(ending);
                continue;
            }
            let facts = Facts { boot_id: self.context.node.boot_id };
            let action = decide(&step, &facts, wanted);
            tracing::debug!(group = %self.context.group, status = ?step.status, ?action, "step");
            match action {
                Action::Rest | Action::AwaitOrders => self.orders_changed().await,
                Action::Run(phase) => self.run_phase(phase).await?,
                Action::Settle(hook) => self.settle(hook).await?,
                Action::Reboot => self.reboot().await?,
                Action::RecordReboot { from, asked_for } => {
                    let to = self.context.node.boot_id;
                    self.append(&[Event::Rebooted { from, to, asked_for }]).await?;
                }
                Action::Fail(phase, reason) => {
                    let detail = format!(
                        "the machine has rebooted {} times before `install` had ended; {REBOOT_ADVICE}",
                        step.reboots
                    );
                    self.fail(phase, Failure { reason, detail, output: String::new() }).await?;
                }
                Action::Verify => self.verify(&step).await?,
                Action::AwaitHook(hook) => self.await_hook(hook).await?,
                Action::End(ending) => self.end(ending).await?,
            }
        }
    }

    async fn run_phase(&mut self, phase: Phase) -> Result<(), JournalError> {
        match phase {
            Phase::Preparing => self.prepare().await,
            Phase::Draining => self.drain().await,
            Phase::Stopping => self.stop().await,
            Phase::Installing => self.install().await,
            Phase::Starting => self.start(true).await,
            Phase::Rebooting | Phase::Verifying => unreachable!("decide never runs {phase:?}"),
        }
    }

    /// The step, if one is open.
    pub(super) fn open_step(&self) -> Option<StepState> {
        lock(&self.journal).state().open_step().cloned()
    }

    /// The open step. Panics if there is none.
    pub(super) fn step(&self) -> StepState {
        self.open_step().expect("only called while a step is open")
    }

    /// What the latest orders want for `step`.
    pub(super) fn wanted(&mut self, step: &StepState) -> Wanted {
        wanted(step, self.orders.borrow_and_update().as_ref(), self.context.node.fence.get())
    }

    /// Whether current or journalled orders end the step at its next phase boundary after commit point B.
    pub(super) fn is_end_ordered(&mut self) -> bool {
        let step = self.step();
        step.end_ordered.is_some() || end_to_record(&step, self.wanted(&step)).is_some()
    }

    /// Awaits `work`. If an order to end the step arrives meanwhile, journals it at once so that it survives a crash.
    pub(super) async fn while_watching_orders<T>(&mut self, work: impl Future<Output = T>) -> Result<T, JournalError> {
        let mut work = std::pin::pin!(work);
        loop {
            let step = self.step();
            if let Some(ending) = end_to_record(&step, self.wanted(&step)) {
                match lock(&self.journal).append(&[Event::EndOrdered { ending }]) {
                    Ok(()) => self.log_ordered_end(ending),
                    // `work` must not wait for the disk. The main loop journals the order before the next phase.
                    Err(JournalError::Disk(error)) => {
                        tracing::warn!(group = %self.context.group, %error, "cannot journal the end order yet")
                    }
                    Err(error) => return Err(error),
                }
            }
            tokio::select! {
                done = &mut work => return Ok(done),
                () = self.orders_changed() => {}
            }
        }
    }

    fn log_ordered_end(&self, ending: Ending) {
        tracing::warn!(group = %self.context.group, "the step ends at its next boundary, by order ending={ending:?}");
    }

    /// Opens the ordered step, if there is one and its fence is valid. Returns whether it did.
    async fn open_if_ordered(&mut self, ordered: Option<OrderedStep>) -> Result<bool, JournalError> {
        let Some(ordered) = ordered else { return Ok(false) };
        let highest = self.context.node.fence.get();
        let checked = check_open(lock(&self.journal).state(), highest, ordered.opened.fence, ordered.opened.attempt);
        if let Err(refusal) = checked {
            self.refuse_to_open(&ordered, refusal);
            return Ok(false);
        }
        let fence = ordered.opened.fence;
        self.submitted_count = 0;
        self.replied_count.send_replace(0);
        self.clock = StepClock::start();
        let is_lost = self.is_lost(&ordered);
        let logged = ordered.logged;
        self.append(&[Event::StepOpened(ordered.opened)]).await?;
        self.context.node.fence.raise(fence);
        self.publish_setback(None);
        if is_lost {
            self.fail_as_lost(logged).await?;
        }
        Ok(true)
    }

    /// Handles an order that cannot be opened. An order to turn back a closed step is reported as done.
    fn refuse_to_open(&mut self, ordered: &OrderedStep, refusal: OpenRefusal) {
        let is_over = matches!(refusal, OpenRefusal::AlreadyClosed { .. });
        if is_over && ordered.turns_back() && self.turned_back != Some(ordered.key()) {
            self.turned_back = Some(ordered.key());
            let report = StepMilestone::new(&self.context.group, &ordered.opened, Milestone::TurnedBack);
            self.context.node.outbox.push_step(report, |_| {});
        } else if is_over {
            // Usually the report of the step's end has not reached the coordinator yet.
            tracing::debug!(group = %self.context.group, %refusal, "not opening a step");
        } else {
            tracing::warn!(group = %self.context.group, rollout = %ordered.opened.rollout, %refusal, "not opening a step");
        }
    }

    /// Appends to the journal and queues new milestones. Retries disk errors without limit, because the step must not
    /// continue without the record.
    pub(super) async fn append(&mut self, events: &[Event]) -> Result<(), JournalError> {
        let mut backoff = Backoff::new(Duration::from_millis(250), DISK_RETRY_LIMIT);
        let mut waited_for = None;
        loop {
            let appended = lock(&self.journal).append(events);
            match appended {
                Ok(()) => break,
                Err(JournalError::Disk(error)) => {
                    if waited_for.is_none() {
                        tracing::error!(group = %self.context.group, %error, "the step waits for the disk");
                        self.hook_says.send_replace(format!("the step waits for the disk: {error}"));
                        waited_for = Some(error);
                    }
                    tokio::time::sleep(backoff.next_delay()).await;
                }
                Err(error) => return Err(error),
            }
        }
        // The wait has used up part of `healthy_deadline`, so its cause stays known until the step ends.
        let is_verifying = lock(&self.journal).state().open_step().is_some_and(|step| step.switched);
        match waited_for {
            Some(error) if is_verifying => {
                self.publish_hook_says(&format!("the step had to wait for the disk: {error}"))
            }
            Some(_) => self.publish_hook_says(""),
            None if events.iter().any(|event| matches!(event, Event::StepClosed { .. })) => self.publish_hook_says(""),
            None => {}
        }
        self.publish_current_release();
        self.report_milestones();
        Ok(())
    }

    pub(super) fn publish_current_release(&mut self) {
        let state = lock(&self.journal).state().clone();
        let in_use = [&state.current, &state.previous].into_iter().flatten().cloned().collect();
        self.context.node.note_in_use(&self.context.group, in_use);
        let current = state.current.clone();
        self.context.node.sequencer.change_member(&self.context.group, |member| member.state = state);
        if let Some(Err(error)) = current.as_ref().map(|current| self.context.link_release(current)) {
            tracing::warn!(%error, "the unit's link leads to an earlier release");
        }
        if *self.current.borrow() != current {
            let text = current.as_ref().map_or_else(String::new, |release| format!("{release}\n"));
            if let Err(error) = write_volatile(&self.context.layout.current(), seal_text(&text).as_bytes()) {
                tracing::warn!(%error, "cannot update the second copy of the current release");
            }
            self.current.send_replace(current);
        }
    }

    /// Journals that the phase failed. `decide` then ends the step.
    pub(super) async fn fail(&mut self, phase: Phase, mut failure: Failure) -> Result<(), JournalError> {
        if failure.output.is_empty() && is_failure_of_service(phase, failure.reason) {
            failure.output = self.context.log_tail(Subject::Service).await;
        }
        let group = &self.context.group;
        tracing::error!(%group, phase = phase.name(), reason = failure.reason.name(), "{}", failure.detail);
        self.context.node.metrics.note_failure(group, failure.reason.name());
        self.append(&[Event::PhaseEnded { phase, outcome: Outcome::Failed(failure) }]).await
    }

    /// Journals that the phase succeeded.
    pub(super) async fn done(&mut self, phase: Phase, hook_ran: bool) -> Result<(), JournalError> {
        self.append(&[Event::PhaseEnded { phase, outcome: Outcome::Done { hook_ran } }]).await
    }

    /// Journals that the cluster stopped waiting for the phase's hook.
    pub(super) async fn forced(&mut self, phase: Phase) -> Result<(), JournalError> {
        tracing::warn!(group = %self.context.group, phase = phase.name(), "forced: continuing without the hook");
        self.append(&[Event::PhaseEnded { phase, outcome: Outcome::Forced }]).await
    }

    /// Journals that the phase begins, or begins again after a crash.
    pub(super) async fn begin(&mut self, phase: Phase) -> Result<(), JournalError> {
        let boot_id = self.context.node.boot_id;
        self.append(&[Event::PhaseBegun { phase, boot_id }]).await
    }

    /// Puts new milestones into the outbox.
    fn report_milestones(&mut self) {
        let journal = lock(&self.journal);
        let Some(step) = &journal.state().step else { return };
        let key = step.opened.key();
        let reportable = step.reportable(self.orders.borrow().as_ref());
        let fresh: Vec<_> = reportable.skip_while(|(index, _)| *index < self.submitted_count).collect();
        for (index, milestone) in fresh {
            let report = StepMilestone::new(&self.context.group, &step.opened, milestone.clone());
            let on_reply = record_reply(Arc::clone(&self.journal), self.replied_count.clone(), key, index + 1);
            self.context.node.outbox.push_step(report, on_reply);
            self.submitted_count = index + 1;
        }
    }

    /// Reports the status again, after a milestone that the coordinator checks against it.
    pub(super) fn resend_status(&self) {
        self.status_requests.send_modify(|count| *count += 1);
    }

    pub(super) fn update_sampling(&self) {
        let of = |orders: &GroupOrders| (orders.health, orders.soak_request(), orders.verify_passive());
        let (rules, soak_request, is_verified) = self.orders.borrow().as_ref().map(of).unwrap_or_default();
        let is_starting = self.open_step().is_some_and(|step| step.switched);
        let mode = if is_starting || is_verified { SamplingMode::Verifying } else { SamplingMode::Idle };
        self.settings.send_if_modified(|settings| {
            let next = HealthSettings { rules, mode, soak_request };
            let is_new = *settings != next;
            *settings = next;
            is_new
        });
    }

    pub(super) async fn orders_changed(&mut self) {
        if self.orders.changed().await.is_err() {
            // The agent is shutting down.
            std::future::pending::<()>().await;
        }
    }
}

pub(super) fn lock(journal: &Mutex<Journal>) -> MutexGuard<'_, Journal> {
    journal.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns a callback that journals the reply to the step's first `count` milestones. If the record is lost, the agent
/// only reports them again.
fn record_reply(
    journal: Arc<Mutex<Journal>>,
    replied_count: watch::Sender<u32>,
    key: (Fence, u32),
    count: u32,
) -> impl FnOnce(&ReportReply) + Send + 'static {
    move |reply| {
        tracing::debug!(fence = %key.0, milestone = count, "answered");
        if !reply.refusal.is_empty() {
            tracing::warn!(fence = %key.0, milestone = count, refusal = reply.refusal, "{}", reply.message);
        }
        let mut journal = lock(&journal);
        let step = journal.state().step.as_ref();
        if step.is_some_and(|step| step.opened.key() == key && step.reported < count) {
            if let Err(error) = journal.append(&[Event::Reported { count }]) {
                tracing::debug!(%error, "cannot journal the reply");
            }
            replied_count.send_replace(count);
        }
    }
}

/// Completes when the orders no longer wait for `hook`. See [`abandons_hook`].
pub(super) async fn until_abandoned(
    mut orders: watch::Receiver<Option<GroupOrders>>,
    step: StepState,
    hook: Hook,
    go: Go,
) {
    if orders.wait_for(|orders| abandons_hook(&step, orders.as_ref(), hook, go)).await.is_err() {
        // The agent is shutting down.
        std::future::pending::<()>().await;
    }
}

/// Whether the service's logs may explain a failure. Messages show their last line as its cause.
fn is_failure_of_service(phase: Phase, reason: FailureReason) -> bool {
    use FailureReason::{CrashLoop, StopFailed, UnitFailed};
    matches!((phase, reason), (_, CrashLoop | StopFailed) | (Phase::Starting | Phase::Verifying, UnitFailed))
}

/// Builds a failure that has no hook output.
pub(super) fn failure(reason: FailureReason, detail: impl ToString) -> Failure {
    Failure { reason, detail: detail.to_string(), output: String::new() }
}
