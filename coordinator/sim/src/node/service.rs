//! The agent's state and background tasks for one service: journal, supervision, health sampling and prefetching.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use rollcall_ident::{BootId, Digest, Fence, GroupName, ReleaseIdent};
use rollcall_steps::{
    CheckedSwap, Event, FailureReason, GroupOrders, Health, Hook, Member, Milestone, PrefetchFor, PrefetchOutcome,
    Report, ServicePlan, ServiceState, ServiceStatus, StepMilestone, StepOpened, StepState, UnfinishedHook,
};
use tokio::sync::{Mutex, Notify, watch};
use tokio::task::spawn_local;
use tokio::time::sleep;

use super::agent::{Agent, SentMilestone};
use super::model::Exit;
use super::{ServiceModel, engine};
use crate::groups::GROUPS;
use crate::judge::{HookStart, Judge};
use crate::nights::Noise;
use crate::planted::{Planted, is_planted};

/// The time between health samples, outside a step and during verification.
const IDLE_INTERVAL: Duration = Duration::from_millis(500);
const VERIFYING_INTERVAL: Duration = Duration::from_millis(100);

/// The delay before the supervisor restarts a service that exited.
const RESTART_AFTER_MS: u64 = 500;

/// The delay after a download that has failed.
const FETCH_AGAIN_AFTER: Duration = Duration::from_secs(5);

/// The agent's in-memory state for one service. Only `model` survives an agent crash.
pub(super) struct Service {
    pub agent: Rc<Agent>,
    /// The group's index in [`GROUPS`].
    pub index: usize,
    pub group: GroupName,
    /// The node's name.
    pub name: String,
    pub model: Rc<RefCell<ServiceModel>>,
    pub judge: Judge,
    pub boot_id: BootId,
    pub state: RefCell<ServiceState>,
    pub orders: watch::Sender<Option<GroupOrders>>,
    /// Incremented when the process changes.
    pub process: watch::Sender<u64>,
    /// How many of the step's milestones were put into the outbox.
    pub submitted_count: Cell<u32>,
    pub replied_count: watch::Sender<u32>,
    pub turned_back: Cell<Option<(Fence, u32)>>,
    pub exits_before: Cell<u64>,
    /// The grant under which this agent process has last reported a plan.
    pub plan_reported_under: Cell<Option<Fence>>,
    pub checked_swap: watch::Sender<Option<CheckedSwap>>,
    status_requested: Notify,
    prefetch_requested: Notify,
    /// The status as of the latest sample.
    pub status: RefCell<ServiceStatus>,
    writing: Mutex<()>,
}

impl Service {
    /// Recovers the service of group `index` from its journal, and spawns its tasks.
    pub fn start(agent: &Rc<Agent>, index: usize) -> Rc<Self> {
        let service = Rc::new(Self::recover(agent, index));
        agent.change(|sequence| {
            sequence.members.push(Member::new(service.group.clone(), service.state.borrow().clone()))
        });
        service.sample();
        spawn_local(supervise(service.clone()));
        spawn_local(watch_health(service.clone()));
        spawn_local(super::fresh_check::run(service.clone()));
        spawn_local(prefetch(service.clone()));
        spawn_local(engine::run(service.clone()));
        service
    }

    fn recover(agent: &Rc<Agent>, index: usize) -> Self {
        let (name, judge) = (agent.name.clone(), agent.judge.for_group(index));
        let group: GroupName = GROUPS[index].name.parse().expect("the name is well-formed");
        let model = agent.machine.borrow().services[index].clone();
        let boot_id = model.borrow().boot_id();
        let state = ServiceState::from_events(&model.borrow().journal)
            .unwrap_or_else(|impossible| panic!("the journal of {name}: {impossible}"));
        agent.fences.borrow_mut().raise(state.fence);
        state.current.iter().for_each(|release| judge.joins_with(&name, release));
        let reported = state.step.as_ref().map_or(0, |step| step.reported);
        if let Some(step) = &state.step {
            judge.witness(|witness, _| {
                witness.found_marked(&name, &step.opened, &step.hooks_started);
                if step.is_closed() {
                    witness.found_closed(&name, &step.opened);
                }
                None
            });
        }
        judge.note(&name, format_args!("recovers {group} with {:?}", state.step.as_ref().map(|step| &step.status)));
        Self {
            name,
            model,
            judge,
            boot_id,
            agent: agent.clone(),
            index,
            status: RefCell::new(ServiceStatus::unknown(group.clone())),
            group,
            state: RefCell::new(state),
            orders: agent.orders[index].clone(),
            process: watch::Sender::new(0),
            submitted_count: Cell::new(reported),
            replied_count: watch::Sender::new(reported),
            turned_back: Cell::new(None),
            exits_before: Cell::new(0),
            plan_reported_under: Cell::new(None),
            checked_swap: watch::Sender::new(None),
            status_requested: Notify::new(),
            prefetch_requested: Notify::new(),
            writing: Mutex::new(()),
        }
    }

    /// The step, if one is open.
    pub fn open_step(&self) -> Option<StepState> {
        self.state.borrow().open_step().cloned()
    }

    /// The open step. Panics if there is none.
    pub fn step(&self) -> StepState {
        self.open_step().expect("only called while a step is open")
    }

    /// Appends to the journal, and syncs if the event requires it. The event takes effect only after the sync.
    pub async fn append(&self, event: Event) {
        let _one_at_a_time = self.writing.lock().await;
        let is_mark = matches!(event, Event::HookStarted { .. });
        let is_synced = event.is_synced() && !(is_mark && is_planted(Planted::UnsyncedMark));
        let (end, pause_ms) = {
            let mut model = self.model.borrow_mut();
            model.journal.push(event.clone());
            let sync_ms = model.sync_ms;
            (model.journal.len(), 1 + model.draw(sync_ms))
        };
        if is_synced {
            // CRASH: the event is written but not synced. It survives an agent crash, and a power cut may lose it.
            sleep(Duration::from_millis(pause_ms)).await;
            self.model.borrow_mut().synced = end;
        }
        self.fold(&event);
    }

    /// Records the reply to the step's first `count` milestones. Skips the journal if a write is in progress.
    pub fn record_reply(&self, key: (Fence, u32), count: u32) {
        let is_of_step = |step: &StepState| step.opened.key() == key && step.reported < count;
        if !self.state.borrow().step.as_ref().is_some_and(is_of_step) {
            return;
        }
        if let Ok(_writing) = self.writing.try_lock() {
            let event = Event::Reported { count };
            self.model.borrow_mut().journal.push(event.clone());
            self.fold(&event);
        }
        self.replied_count.send_replace(count);
    }

    fn fold(&self, event: &Event) {
        let folded = self.state.borrow_mut().apply(event);
        folded.unwrap_or_else(|impossible| panic!("{}: {impossible}", self.name));
        if let Some(step) = self.open_step().filter(|step| step.installed) {
            self.judge.witness(|witness, _| {
                witness.installed(&self.name, &step.opened.to);
                None
            });
        }
        self.agent.change(|sequence| sequence.members[self.index].state = self.state.borrow().clone());
        if self.has_outdated_swap() {
            self.repeat_prefetch();
        }
        self.report_milestones();
    }

    /// Publishes how a hook that may be called again has ended.
    pub fn publish_setback(&self, hook: Hook, exit: Exit) {
        let failure = (exit != Exit::Again).then_some(FailureReason::HookFailed);
        let setback = (exit != Exit::Ok).then(|| UnfinishedHook { hook, text: format!("{exit:?}"), failure });
        self.agent.change(|sequence| sequence.members[self.index].setback = setback);
        let is_own = self.open_step().is_some_and(|step| !step.opened.reason.is_passive());
        let refuses = is_own && exit == Exit::Again && hook != Hook::Undrain;
        self.status.borrow_mut().hook_says = if refuses { "not yet".to_owned() } else { String::new() };
    }

    /// Applies the real effect of a hook that begins, or that ends with `exit`.
    pub fn note_hook(&self, hook: Hook, exit: Option<Exit>) {
        if exit == Some(Exit::Ok) {
            self.judge.hook_succeeded(&self.name, self.state.borrow().fence, hook);
        }
        let traffic = &mut self.model.borrow_mut().traffic;
        match (hook, exit) {
            (Hook::ReadyToUpdate, Some(exit)) => traffic.is_ready = exit == Exit::Ok || traffic.is_drained,
            (Hook::Drain, None) => {
                let fence = self.state.borrow().fence;
                traffic.drained_by = Some(fence);
                self.judge.drains(&self.name, fence);
            }
            (Hook::Drain, Some(exit)) => traffic.is_drained |= exit == Exit::Ok,
            (Hook::Undrain, None) => {
                (traffic.is_ready, traffic.is_drained) = (false, false);
                self.judge.undrains(&self.name);
            }
            (Hook::Undrain, Some(Exit::Ok)) => traffic.drained_by = None,
            (Hook::Undrain, Some(_)) => self.judge.undrain_failed(&self.name, self.state.borrow().fence),
            _ => {}
        }
    }

    /// Puts new milestones into the outbox.
    pub fn report_milestones(&self) {
        let state = self.state.borrow();
        let Some(step) = &state.step else { return };
        let key = step.opened.key();
        let reportable = step.reportable(self.orders.borrow().as_ref());
        for (index, milestone) in reportable.skip_while(|(index, _)| *index < self.submitted_count.get()) {
            self.judge.witness(|witness, _| {
                witness.milestone_reported(&self.name, step.opened.fence, milestone);
                None
            });
            self.report_milestone(
                &step.opened,
                milestone.clone(),
                Some(SentMilestone { group: self.index, key, count: index + 1 }),
            );
            self.submitted_count.set(index + 1);
        }
    }

    /// Puts one milestone into the outbox.
    pub fn report_milestone(&self, opened: &StepOpened, milestone: Milestone, sent: Option<SentMilestone>) {
        let report = Report::Step(Box::new(StepMilestone::new(&self.group, opened, milestone)));
        self.model.borrow_mut().remember_report(&report);
        self.agent.report(report, sent);
    }

    /// Reports the status again.
    pub fn resend_status(&self) {
        self.status_requested.notify_one();
    }

    /// Reports the ordered release again, as the agent does in each session. A restored cluster may have lost the report.
    pub fn repeat_prefetch(&self) {
        self.prefetch_requested.notify_one();
    }

    /// Reports that the release is fetched, with its plan, or that the disk is full.
    pub fn report_prefetch(&self, release: &ReleaseIdent, waiter: Option<PrefetchFor>) {
        let swap = self.check_swap(release);
        let ordered_digest = self.orders.borrow().as_ref().and_then(|orders| orders.prefetch.as_ref()?.digest);
        let is_full = self.agent.remaining_ms(Noise::FullDisk) > 0;
        let outcome = PrefetchOutcome {
            plan: if swap.is_some() { Default::default() } else { self.package_plan(release) },
            group: self.group.clone(),
            release: release.clone(),
            failure: if is_full { "io".to_owned() } else { String::new() },
            detail: String::new(),
            digest: ordered_digest.or(Some(Digest([0xab; 32]))),
            rollback: true,
            reboots: self.model.borrow().announced_reboot.as_ref() == Some(release),
            rollout: waiter.map(|waiter| waiter.rollout),
            contents: Some(Digest([0xcd; 32])),
            no_way_back: String::new(),
            is_before_approval: waiter.is_some_and(|waiter| waiter.awaits_approval),
            is_swap: swap.is_some(),
        };
        self.agent.report(Report::Prefetch(Box::new(outcome)), None);
        self.set_checked_swap(swap);
    }

    fn set_checked_swap(&self, swap: Option<CheckedSwap>) {
        self.checked_swap.send_if_modified(|checked| std::mem::replace(checked, swap.clone()) != swap);
    }

    /// Tells the witness that a hook starts. Returns the value to pass when it ends.
    pub fn witness_begin(&self, hook: Hook) -> HookStart {
        let opened = self.step().opened;
        let begin = HookStart {
            node: self.name.clone(),
            rollout: opened.rollout,
            fence: opened.fence,
            attempt: opened.attempt,
            hook,
            release: opened.to.bare(),
            boot_id: self.boot_id,
        };
        let what = format!("begins {} {} fence {} attempt {}", hook.name(), begin.rollout, begin.fence, begin.attempt);
        self.judge.note(&self.name, what);
        self.judge.count("hooks begun");
        self.judge.witness(|witness, _| witness.begin(&begin));
        begin
    }

    /// Takes a health sample, updates `status`, and tells the judge.
    pub fn sample(&self) {
        let (mut model, mut status, state) = (self.model.borrow_mut(), self.status.borrow_mut(), self.state.borrow());
        let health = model.check(self.judge.now_ms());
        let is_good = health == Health::Healthy;
        let instance = model.process.as_ref().map(|process| process.instance.clone());
        if is_good && status.health == Some(Health::Healthy) && status.instance == instance {
            let orders = self.orders.borrow();
            let request = orders.as_ref().map_or(0, GroupOrders::soak_request);
            status.confirmed = status.confirmed.max(request);
        }
        if is_good {
            self.judge.passed_check(&self.name);
        }
        let own = state.step.as_ref().filter(|step| step.switched).map(|step| step.opened.fence);
        let is_work_over = self.agent.machine.borrow().taken_by().is_none();
        for fence in own.into_iter().chain(model.traffic.must_soak.filter(|_| is_work_over)) {
            self.judge.sampled(&self.name, fence, instance.as_ref().filter(|_| is_good).map(|instance| instance.pid));
        }
        if (status.health, status.instance.is_some()) != (Some(health), instance.is_some()) {
            let condition = (instance.is_some(), health);
            self.agent.change(|sequence| {
                (sequence.members[self.index].is_up, sequence.members[self.index].health) = condition
            });
        }
        status.release.clone_from(&state.current);
        status.instance = instance;
        status.health = Some(health);
        status.prefetched = model.prefetched.clone().filter(|release| Some(release) != state.current.as_ref());
        status.is_pending = false;
        status.primary = model.is_primary;
        status.facts = model.sampled_facts(health);
    }

    /// The service whose unit stops and starts with this one.
    fn dependent(&self) -> Option<Rc<RefCell<ServiceModel>>> {
        let has_dependent = !self.model.borrow().facts.dependent_groups.is_empty();
        has_dependent.then(|| self.agent.machine.borrow().services[1].clone())
    }

    /// Stops the dependent service, as systemd does before it stops this one.
    pub fn stop_dependent(&self) {
        let Some(dependent) = self.dependent() else { return };
        if dependent.borrow().process.is_some() {
            self.agent.takes_machine(self.step().opened.fence, Some(self.index), false);
            self.judge.count("dependents stopped");
        }
        let dependent = &mut *dependent.borrow_mut();
        (dependent.process, dependent.awaits_dependency) = (None, true);
    }

    /// Starts a process of `release`.
    pub fn start_process(&self, release: &ReleaseIdent) -> rollcall_steps::Instance {
        let now_ms = self.judge.now_ms();
        let instance = self.model.borrow_mut().start(release, now_ms);
        self.dependent().into_iter().for_each(|dependent| dependent.borrow_mut().awaits_dependency = false);
        self.judge.note(&self.name, format_args!("starts {release} as {}", instance.pid));
        let step = self.state.borrow().step.as_ref().map(|step| (step.opened.rollout, step.opened.fence));
        self.judge.starts(&self.name, release, step);
        self.suffer_bad_release(release);
        self.process.send_modify(|count| *count += 1);
        instance
    }
}

/// Detects exits, and restarts the service if the journal calls for it.
async fn supervise(service: Rc<Service>) {
    let mut last = service.model.borrow().process.as_ref().map(|process| process.instance.clone());
    let mut gone_at_ms = 0;
    // The model's time advances only between ticks.
    let pause = Duration::from_millis(service.agent.machine.borrow().tick_ms.max(50));
    loop {
        let now_ms = service.judge.now_ms();
        let instance = {
            let mut model = service.model.borrow_mut();
            model.is_well(now_ms);
            model.process.as_ref().map(|process| process.instance.clone())
        };
        if instance != last {
            gone_at_ms = now_ms;
            last.clone_from(&instance);
            service.process.send_modify(|count| *count += 1);
        }
        let is_wanted = ServicePlan::of(&service.state.borrow()) == ServicePlan::KeepUp
            && !service.model.borrow().awaits_dependency;
        if is_wanted && instance.is_none() && now_ms >= gone_at_ms + RESTART_AFTER_MS {
            let current = service.state.borrow().current.clone();
            last = current.map(|release| service.start_process(&release));
        }
        sleep(pause).await;
    }
}

/// Samples the service and reports each change. A start, an exit or another node's turn triggers a sample at once.
async fn watch_health(service: Rc<Service>) {
    let (mut process, mut orders) = (service.process.subscribe(), service.orders.subscribe());
    let (mut reported, mut sampled_for) = (None, 0);
    loop {
        let status = service.status.borrow().clone();
        let is_good = status.health == Some(Health::Healthy);
        if reported.as_ref() != Some(&status) {
            reported = Some(status.clone());
            service.agent.report(Report::Status(Box::new(status)), None);
        }
        let duplicates = service.model.borrow_mut().take_repeated();
        for report in duplicates {
            service.judge.count("reports repeated");
            service.agent.report(report, None);
        }
        let is_passive = service.orders.borrow().as_ref().is_some_and(GroupOrders::verify_passive);
        let delay = match is_passive || service.state.borrow().open_step().is_some_and(|step| step.switched) {
            true if is_good => VERIFYING_INTERVAL + Duration::from_millis(service.model.borrow_mut().check_delay_ms()),
            true => VERIFYING_INTERVAL,
            false => IDLE_INTERVAL,
        };
        tokio::select! {
            biased;
            () = service.status_requested.notified() => reported = None,
            _ = process.changed() => {}
            _ = orders.wait_for(|orders| recheck_request(orders) > sampled_for) => {}
            () = sleep(delay) => {}
        }
        sampled_for = recheck_request(&service.orders.borrow());
        service.sample();
    }
}

fn recheck_request(orders: &Option<GroupOrders>) -> u64 {
    orders.as_ref().map_or(0, |orders| orders.recheck_request)
}

/// Fetches the release named in the orders.
async fn prefetch(service: Rc<Service>) {
    let mut orders = service.orders.subscribe();
    let mut reported = None;
    loop {
        let wanted_by = |orders: &GroupOrders| Some((orders.prefetch.clone()?.release, orders.prefetch_for));
        let wanted = orders.borrow_and_update().as_ref().and_then(wanted_by);
        if wanted != reported {
            service.set_checked_swap(None);
        }
        if let Some((release, waiter)) = wanted.filter(|wanted| reported.as_ref() != Some(wanted)) {
            let takes_ms = 50 + service.model.borrow_mut().draw(1_000);
            sleep(Duration::from_millis(takes_ms + service.agent.remaining_ms(Noise::SlowMirror))).await;
            if service.agent.remaining_ms(Noise::FullDisk) > 0 {
                service.report_prefetch(&release, waiter);
                sleep(FETCH_AGAIN_AFTER).await;
                continue;
            }
            service.model.borrow_mut().prefetched = Some(release.clone());
            service.report_prefetch(&release, waiter);
            reported = Some((release, waiter));
            continue;
        }
        tokio::select! {
            biased;
            () = service.prefetch_requested.notified() => reported = None,
            changed = orders.changed() => if changed.is_err() { return },
        }
    }
}
