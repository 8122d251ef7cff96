//! The step loop, as in `node/agent/src/duties/step/engine.rs`: reads the journal and the orders, decides, and executes.

use std::rc::Rc;
use std::time::Duration;

use rollcall_steps::{
    Action, Ending, Event, Facts, Failure, FailureReason, Go, GroupOrders, Hook, Milestone, OpenRefusal, OrderedStep,
    Outcome, Phase, RebootPermission, StepState, Wanted, abandons_hook, check_open, decide, end_to_record,
    journal_is_behind, lost_step_events, order_for, resumes_without_orders, wanted,
};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::model::Exit;
use super::service::Service;

/// How long a step past commit point B waits for the first orders.
const FIRST_ORDERS_LIMIT: Duration = Duration::from_secs(5);

/// How long to wait for the coordinator to acknowledge a reboot.
const REPORT_LIMIT: Duration = Duration::from_secs(5);

/// The agent's `reboot_patience`.
const REBOOT_PATIENCE: Duration = Duration::from_secs(2);

/// Executes the steps of one service.
pub(super) struct Engine {
    pub service: Rc<Service>,
    pub orders: watch::Receiver<Option<GroupOrders>>,
}

/// Executes steps until the agent crashes.
pub(super) async fn run(service: Rc<Service>) {
    service.report_milestones();
    let orders = service.orders.subscribe();
    let mut engine = Engine { service, orders };
    engine.start_up().await;
    loop {
        engine.turn().await;
    }
}

impl Engine {
    /// Decides and executes one action.
    async fn turn(&mut self) {
        let orders = self.orders.borrow_and_update().clone();
        self.service.report_milestones();
        let Some(step) = self.service.open_step() else {
            let mut checked_swap = self.service.checked_swap.subscribe();
            let has_opened = self.open_if_ordered(orders.and_then(|orders| orders.step)).await;
            if !has_opened && !self.undrain_if_due().await && !self.swap_if_due().await {
                tokio::select! {
                    biased;
                    () = self.orders_changed() => {}
                    _ = checked_swap.changed() => {}
                }
            }
            return;
        };
        let wanted = self.wanted(&step);
        if self.is_behind(&step, orders.as_ref()) && self.fail_as_behind(&step).await {
            return;
        }
        if let Some(ending) = end_to_record(&step, wanted) {
            return self.append(Event::EndOrdered { ending }).await;
        }
        let facts = Facts { boot_id: self.service.boot_id };
        match decide(&step, &facts, wanted) {
            Action::Rest | Action::AwaitOrders => self.orders_changed().await,
            Action::Run(phase) => self.run_phase(phase).await,
            Action::Settle(hook) => self.settle(hook).await,
            Action::Reboot => self.reboot().await,
            Action::RecordReboot { from, asked_for } => {
                self.append(Event::Rebooted { from, to: self.service.boot_id, asked_for }).await;
            }
            Action::Fail(phase, reason) => self.fail(phase, reason).await,
            Action::Verify => self.verify(&step).await,
            Action::AwaitHook(hook) => self.await_hook(hook).await,
            Action::End(ending) => self.end(ending).await,
        }
    }

    /// Waits for orders before resuming a step past commit point B.
    async fn start_up(&mut self) {
        let facts = Facts { boot_id: self.service.boot_id };
        let Some(step) = self.service.open_step() else { return };
        if resumes_without_orders(&step, &facts) {
            let _ = timeout(FIRST_ORDERS_LIMIT, self.orders.wait_for(Option::is_some)).await;
        }
    }

    /// What the latest orders want for `step`.
    pub fn wanted(&mut self, step: &StepState) -> Wanted {
        wanted(step, self.orders.borrow_and_update().as_ref(), self.service.agent.highest_fence())
    }

    /// Whether the orders want the step ended at its next boundary after commit point B.
    pub fn is_end_ordered(&mut self) -> bool {
        let step = self.service.step();
        step.end_ordered.is_some() || end_to_record(&step, self.wanted(&step)).is_some()
    }

    /// Awaits `work`, and journals any order to end the step that arrives meanwhile.
    pub async fn while_watching_orders<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        loop {
            let step = self.service.step();
            if let Some(ending) = end_to_record(&step, self.wanted(&step)) {
                self.append(Event::EndOrdered { ending }).await;
            }
            tokio::select! {
                biased;
                done = &mut work => return done,
                () = self.orders_changed() => {}
            }
        }
    }

    async fn open_if_ordered(&mut self, ordered: Option<OrderedStep>) -> bool {
        let Some(ordered) = ordered else { return false };
        let highest = self.service.agent.highest_fence();
        let (fence, attempt) = ordered.key();
        let checked = check_open(&self.service.state.borrow(), highest, fence, attempt);
        if let Err(refusal) = checked {
            self.refuse_to_open(&ordered, refusal);
            return false;
        }
        self.service.submitted_count.set(0);
        self.service.replied_count.send_replace(0);
        let is_passive = ordered.opened.reason.is_passive();
        let is_lost = fence <= self.service.agent.fences.borrow().lost() && !is_passive;
        let logged = ordered.logged;
        self.append(Event::StepOpened(ordered.opened)).await;
        self.service.agent.fences.borrow_mut().raise(fence);
        self.service.publish_setback(Hook::Undrain, Exit::Ok);
        self.service.judge.count(if is_passive { "passive steps" } else { "steps opened" });
        // The step's own soak replaces that of earlier work.
        self.service.model.borrow_mut().traffic.must_soak.take_if(|_| !is_passive);
        if is_lost {
            self.fail_as_lost(logged).await;
        }
        true
    }

    fn refuse_to_open(&mut self, ordered: &OrderedStep, refusal: OpenRefusal) {
        let is_over = matches!(refusal, OpenRefusal::AlreadyClosed { .. });
        if is_over && ordered.turns_back() && self.service.turned_back.get() != Some(ordered.key()) {
            self.service.turned_back.set(Some(ordered.key()));
            self.service.report_milestone(&ordered.opened, Milestone::TurnedBack, None);
        }
    }

    fn is_behind(&self, step: &StepState, orders: Option<&GroupOrders>) -> bool {
        let model = self.service.model.borrow();
        journal_is_behind(step, orders, model.process.as_ref().map(|process| &process.instance))
    }

    async fn fail_as_behind(&mut self, step: &StepState) -> bool {
        let events = step.failed_where_it_stands(failure(FailureReason::JournalBehind), self.service.boot_id);
        let is_failing = !events.is_empty();
        for event in events {
            self.append(event).await;
        }
        is_failing
    }

    async fn fail_as_lost(&mut self, logged: Option<Phase>) {
        for event in lost_step_events(logged, self.service.boot_id) {
            self.append(event).await;
        }
        let step = self.service.step();
        self.fail_as_behind(&step).await;
    }

    /// Appends to the journal.
    pub async fn append(&self, event: Event) {
        self.service.append(event).await;
    }

    /// Journals that the phase begins, or begins again after a crash.
    pub async fn begin(&self, phase: Phase) {
        self.append(Event::PhaseBegun { phase, boot_id: self.service.boot_id }).await;
    }

    /// Journals that the phase succeeded.
    pub async fn done(&self, phase: Phase, hook_ran: bool) {
        self.append(Event::PhaseEnded { phase, outcome: Outcome::Done { hook_ran } }).await;
    }

    /// Journals that the phase failed. `decide` then ends the step.
    pub async fn fail(&self, phase: Phase, reason: FailureReason) {
        self.service.judge.count("phases failed");
        self.append(Event::PhaseEnded { phase, outcome: Outcome::Failed(failure(reason)) }).await;
    }

    async fn reboot(&mut self) {
        if !self.may_reboot().await {
            return;
        }
        let reached = u32::try_from(self.service.step().milestones.len()).unwrap_or(u32::MAX);
        let mut replied_count = self.service.replied_count.subscribe();
        let reported = async move { replied_count.wait_for(|count| *count >= reached).await.map(|_| ()) };
        let _ = self.while_watching_orders(timeout(REPORT_LIMIT, reported)).await;
        if self.is_end_ordered() {
            return;
        }
        let (agent, fence) = (self.service.agent.clone(), self.service.step().opened.fence);
        self.append(Event::RebootPending(Some((fence, self.service.boot_id)))).await;
        agent.judge.note(&agent.name, "asks for a reboot");
        agent.takes_machine(fence, Some(self.service.index), false);
        agent.machine.borrow_mut().order_reboot(fence, agent.judge.now_ms());
        self.while_watching_orders(sleep(REBOOT_PATIENCE)).await;
        if !self.is_end_ordered() {
            agent.judge.count("reboots that outlast their step");
            self.fail(Phase::Rebooting, FailureReason::RebootFailed).await;
        }
    }

    /// Waits for the cluster's decision on the reboot.
    async fn may_reboot(&mut self) -> bool {
        loop {
            if self.is_end_ordered() {
                return false;
            }
            let step = self.service.step();
            let permission = order_for(&step, self.orders.borrow_and_update().as_ref()).map(|order| order.reboot);
            match permission {
                Some(RebootPermission::Granted | RebootPermission::NotNeeded) => return true,
                Some(RebootPermission::Refused) => {
                    self.service.judge.count("reboots refused");
                    self.fail(Phase::Rebooting, FailureReason::RebootRefused).await;
                    return false;
                }
                Some(RebootPermission::Awaited) | None => self.orders_changed().await,
            }
        }
    }

    /// Ends the step.
    pub async fn close(&mut self, ending: Ending) {
        if ending == Ending::TurnedBack {
            let opened = self.service.step().opened;
            self.service.turned_back.set(Some((opened.fence, opened.attempt)));
        }
        let step = self.service.step();
        self.append(Event::StepClosed { ending, timings: Default::default() }).await;
        self.service.judge.note(&self.service.name, format_args!("closes {} as {ending:?}", step.opened.rollout));
        let runs = self.service.model.borrow().process.as_ref().map(|process| process.instance.release.clone());
        self.service.judge.witness(|witness, _| {
            witness.closed(&self.service.name, ending == Ending::Finished, &step.opened, runs.as_ref())
        });
        self.service.resend_status();
    }

    /// Waits until the orders change.
    pub async fn orders_changed(&mut self) {
        if self.orders.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

/// Completes when the orders no longer wait for `hook`.
pub(super) async fn until_abandoned(
    mut orders: watch::Receiver<Option<GroupOrders>>,
    step: StepState,
    hook: Hook,
    go: Go,
) {
    if orders.wait_for(|orders| abandons_hook(&step, orders.as_ref(), hook, go)).await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// A failure whose detail is the name of its reason.
pub(super) fn failure(reason: FailureReason) -> Failure {
    Failure { reason, detail: reason.name().to_owned(), output: String::new() }
}
