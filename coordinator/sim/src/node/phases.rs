//! Executes the phases of a step on the model, and settles hooks whose outcome was lost in a crash.

use std::time::Duration;

use rollcall_steps::{
    Action, Ending, Event, Facts, FailureReason, Go, Hook, InstallExit, InstallVerdict, Outcome, Phase, Reason,
    Settled, Shutdown, ShutdownKind, Status, StepState, Wanted, decide, judge_install, rerun_policy, settle,
    skips_hooks,
};
use tokio::time::sleep;

use super::engine::{Engine, until_abandoned};
use super::model::Exit;

/// The number of exits after which a new release counts as crash-looping.
const CRASH_LOOP_EXITS: u64 = 5;

/// The delay between calls of a waiting hook.
pub(super) const RETRY_DELAY: Duration = Duration::from_millis(300);

/// The result of polling a hook.
enum Polled {
    Ready { hook_ran: bool },
    Forced,
    Failed(FailureReason),
    Interrupted,
}

impl Engine {
    pub(super) async fn run_phase(&mut self, phase: Phase) {
        match phase {
            Phase::Preparing => {
                self.service.plan_again();
                self.run_polled_phase(Hook::ReadyToUpdate, Phase::Preparing, Go::Drain).await;
            }
            Phase::Draining => self.run_polled_phase(Hook::Drain, Phase::Draining, Go::Replace).await,
            Phase::Stopping => self.stop().await,
            Phase::Installing => self.install().await,
            Phase::Starting => self.start(true).await,
            Phase::Rebooting | Phase::Verifying => unreachable!("decide never runs {phase:?}"),
        }
    }

    /// Runs a hook to its end.
    pub(super) async fn run_hook(&mut self, hook: Hook) -> Exit {
        self.run_hook_unless(hook, std::future::pending()).await.expect("nothing cuts it off")
    }

    /// Like [`Self::run_hook`], but kills the hook and returns `None` when `cut` completes.
    async fn run_hook_unless(&mut self, hook: Hook, cut: impl Future<Output = ()>) -> Option<Exit> {
        let service = self.service.clone();
        let now_ms = service.judge.now_ms();
        let (token, running) = service.model.borrow_mut().start_hook(hook, &service.step().opened.to, now_ms);
        // The process exists only after its journal record is written.
        service.model.borrow_mut().hooks.remove(&token);
        let is_marked = hook == Hook::ReadyToUpdate && service.step().hook.is_some_and(|mark| mark.hook == hook);
        if !is_marked {
            self.append(Event::HookStarted { hook, token }).await;
        }
        let begin = service.witness_begin(hook);
        service.note_hook(hook, None);
        let takes_ms = running.ends_at_ms - now_ms;
        let ends_at_ms = service.judge.now_ms() + takes_ms;
        service.model.borrow_mut().hooks.insert(token, super::model::Running { ends_at_ms, ..running });
        let ended = async {
            tokio::select! {
                biased;
                () = sleep(Duration::from_millis(takes_ms)) => Some(running.exit),
                () = cut => None,
            }
        };
        let exit = self.while_watching_orders(ended).await;
        service.model.borrow_mut().hooks.remove(&token);
        service.judge.witness(|witness, _| {
            witness.end(&begin, exit != Some(Exit::Ok));
            None
        });
        service.note_hook(hook, Some(exit.unwrap_or(Exit::Failed)));
        service.judge.note(&service.name, format_args!("ended {} {exit:?}", hook.name()));
        exit
    }

    async fn run_polled_phase(&mut self, hook: Hook, phase: Phase, next: Go) {
        self.begin(phase).await;
        if self.service.model.borrow().process.is_none() {
            return self.done(phase, false).await;
        }
        let polled = self.poll_hook(hook, next).await;
        self.service.publish_setback(hook, Exit::Ok);
        match polled {
            Polled::Ready { hook_ran } => self.done(phase, hook_ran).await,
            Polled::Forced => self.append(Event::PhaseEnded { phase, outcome: Outcome::Forced }).await,
            Polled::Failed(reason) => self.fail(phase, reason).await,
            Polled::Interrupted => {}
        }
    }

    async fn poll_hook(&mut self, hook: Hook, next: Go) -> Polled {
        if let Some(mark) = self.service.step().hook.filter(|mark| mark.hook == hook && !mark.ended) {
            self.service.model.borrow_mut().hooks.remove(&mark.token);
        }
        loop {
            if let Some(polled) = self.override_by_orders(next) {
                return polled;
            }
            let cut = until_abandoned(self.orders.clone(), self.service.step(), hook, next);
            match self.run_hook_unless(hook, cut).await {
                Some(Exit::Ok) => return Polled::Ready { hook_ran: true },
                Some(Exit::Again) => {
                    if hook != Hook::ReadyToUpdate {
                        self.append(Event::HookEnded { hook }).await;
                    }
                }
                _ if matches!(self.override_by_orders(next), Some(Polled::Forced)) => return Polled::Forced,
                None => return Polled::Interrupted,
                exit => return Polled::Failed(reason_of(exit)),
            }
            self.service.publish_setback(hook, Exit::Again);
            let again = tokio::time::Instant::now() + RETRY_DELAY;
            loop {
                if let Some(polled) = self.override_by_orders(next) {
                    return polled;
                }
                tokio::select! {
                    biased;
                    () = tokio::time::sleep_until(again) => break,
                    () = self.orders_changed() => {}
                }
            }
        }
    }

    fn override_by_orders(&mut self, next: Go) -> Option<Polled> {
        let step = self.service.step();
        let is_skipped = skips_hooks(&step, self.orders.borrow().as_ref());
        match self.wanted(&step) {
            wanted if wanted.allows(next) => Some(Polled::Forced),
            Wanted::Proceed(_) if is_skipped => Some(Polled::Forced),
            Wanted::Proceed(_) | Wanted::NoOrders => None,
            Wanted::TurnBack | Wanted::Withdrawn | Wanted::Superseded => Some(Polled::Interrupted),
        }
    }

    async fn stop(&mut self) {
        self.begin(Phase::Stopping).await;
        let service = self.service.clone();
        service.judge.stops(&service.name, service.step().opened.fence);
        let is_running = service.model.borrow().process.is_some();
        let step = service.step();
        if step.keeps_process(is_running, || service.can_switch_over(&step.opened.to)) {
            if !step.is_in_place {
                self.append(Event::ProcessKept).await;
            }
            return self.done(Phase::Stopping, false).await;
        }
        if is_running {
            self.run_once(Hook::PreStop).await;
        }
        let takes_ms = service.model.borrow_mut().draw(1_500);
        let mut killed = service.step().old_gone == Some(true);
        service.stop_dependent();
        if service.model.borrow().process.is_some() {
            self.while_watching_orders(sleep(Duration::from_millis(takes_ms))).await;
            killed |= takes_ms > 1_300;
            service.model.borrow_mut().process = None;
            service.judge.note(&service.name, "is down");
            service.process.send_modify(|count| *count += 1);
        }
        self.append(Event::OldInstanceGone { killed }).await;
        if service.state.borrow().owes_post_stop(is_running) {
            self.run_once(Hook::PostStop).await;
        }
        self.done(Phase::Stopping, true).await;
    }

    async fn run_once(&mut self, hook: Hook) {
        if !self.service.step().hooks_started.contains(&hook) {
            self.run_hook(hook).await;
            self.append(Event::HookEnded { hook }).await;
        }
    }

    async fn install(&mut self) {
        self.begin(Phase::Installing).await;
        let step = self.service.step();
        if step.opened.reason == Reason::Reboot && step.reboots == 0 {
            return self.append(Event::RebootAsked { boot_id: self.service.boot_id }).await;
        }
        if self.service.state.borrow().installed.contains(&step.opened.to.bare()) {
            return self.done(Phase::Installing, false).await;
        }
        if self.is_end_ordered() {
            return;
        }
        if !self.service.may_install_packages() {
            return self.fail(Phase::Installing, FailureReason::HookFailed).await;
        }
        self.service.install_packages();
        let exit = self.run_hook(Hook::Install).await;
        let shutdown = if exit == Exit::Reboot { self.reboot_in_hook(&step).await } else { Shutdown::None };
        let install_exit = match exit {
            Exit::Reboot if shutdown == Shutdown::None => InstallExit::AsksForReboot,
            Exit::Ok | Exit::Reboot => InstallExit::Succeeded,
            Exit::Again | Exit::Failed | Exit::TimedOut => InstallExit::Failed,
        };
        match judge_install(install_exit, shutdown) {
            InstallVerdict::Done => self.done(Phase::Installing, true).await,
            InstallVerdict::Reboot if step.reboots >= step.opened.max_reboots => {
                self.fail(Phase::Installing, FailureReason::MaxReboots).await;
            }
            InstallVerdict::Reboot => self.append(Event::RebootAsked { boot_id: self.service.boot_id }).await,
            InstallVerdict::Failed | InstallVerdict::PowerOff => {
                self.fail(Phase::Installing, reason_of(Some(exit))).await;
            }
        }
    }

    /// On a machine whose reboots come late, the hook schedules its own, and exits with 0. The agent can't cancel that of
    /// a release with `reboots = true`. For any other release, that would be a known limit of the budget.
    async fn reboot_in_hook(&mut self, step: &StepState) -> Shutdown {
        let agent = self.service.agent.clone();
        if agent.machine.borrow().reboot_delay_ms == 0 {
            return Shutdown::None;
        }
        if self.service.model.borrow().announced_reboot.as_ref() != Some(&step.opened.to) {
            return Shutdown::Cancelled(ShutdownKind::Reboot);
        }
        let shutdown = Shutdown::Scheduled(ShutdownKind::Reboot);
        if let Some(event) = shutdown.event(step, self.service.boot_id) {
            self.append(event).await;
        }
        agent.judge.note(&agent.name, "has a reboot that its hook has scheduled");
        agent.judge.count("reboots that hooks schedule");
        agent.takes_machine(step.opened.fence, Some(self.service.index), false);
        agent.machine.borrow_mut().order_reboot(step.opened.fence, agent.judge.now_ms());
        shutdown
    }

    async fn start(&mut self, with_init: bool) {
        self.begin(Phase::Starting).await;
        let StepState { opened, is_in_place, .. } = self.service.step();
        let to = opened.to;
        let running = self.service.model.borrow().process.as_ref().map(|process| process.instance.clone());
        if is_in_place && opened.reason != Reason::Reload && (opened.reason == Reason::Finalize || running.is_some()) {
            return self.go_on_in_place().await;
        }
        if let Some(instance) = running.filter(|instance| instance.release == to) {
            return self.note_instance(instance).await;
        }
        if with_init && !self.is_end_ordered() {
            match self.run_hook(Hook::Init).await {
                Exit::Ok if self.is_end_ordered() => self.append(Event::HookEnded { hook: Hook::Init }).await,
                Exit::Ok => {}
                exit => return self.fail(Phase::Starting, reason_of(Some(exit))).await,
            }
        }
        if self.is_end_ordered() {
            return;
        }
        self.service.exits_before.set(self.service.model.borrow().exit_count);
        let instance = self.service.start_process(&to);
        self.note_instance(instance).await;
    }

    pub(super) async fn note_instance(&mut self, instance: rollcall_steps::Instance) {
        self.append(Event::NewInstance(instance)).await;
        self.service.resend_status();
    }

    pub(super) async fn verify(&mut self, step: &StepState) {
        let recorded = step.last_instance();
        let mut process = self.service.process.subscribe();
        loop {
            let (exits, instance) = {
                let model = self.service.model.borrow();
                (model.exit_count, model.process.as_ref().map(|process| process.instance.clone()))
            };
            if exits.saturating_sub(self.service.exits_before.get()) >= CRASH_LOOP_EXITS {
                return self.fail(Phase::Verifying, FailureReason::CrashLoop).await;
            }
            let is_new = |it: &rollcall_steps::Instance| it.release == step.opened.to && Some(it) != recorded;
            if let Some(instance) = instance.filter(is_new) {
                return self.note_instance(instance).await;
            }
            let facts = Facts { boot_id: self.service.boot_id };
            if decide(step, &facts, self.wanted(step)) != Action::Verify {
                return;
            }
            tokio::select! {
                biased;
                () = self.orders_changed() => {}
                _ = process.changed() => {}
            }
        }
    }

    /// Waits for the hook's leftover process, applies its re-run policy, and continues the phase.
    pub(super) async fn settle(&mut self, hook: Hook) {
        self.await_survivor(hook).await;
        if self.is_outcome_irrelevant(hook) {
            return;
        }
        match settle(rerun_policy(hook, None, false), None) {
            Settled::RunAgain | Settled::AskProbe => match hook {
                Hook::Drain => self.run_polled_phase(Hook::Drain, Phase::Draining, Go::Replace).await,
                Hook::Install => self.install().await,
                Hook::Init => self.start(true).await,
                _ => {
                    let Status::Ending { ending, .. } = self.service.step().status else { unreachable!("undrain") };
                    self.end(ending).await;
                }
            },
            Settled::Done | Settled::Fail => unreachable!("the default policies run these again"),
        }
    }

    pub(super) async fn await_survivor(&mut self, hook: Hook) {
        let Some(mark) = self.service.step().hook.filter(|mark| mark.hook == hook) else { return };
        let left_ms = {
            let model = self.service.model.borrow();
            model.hooks.get(&mark.token).map(|left| left.ends_at_ms.saturating_sub(self.service.judge.now_ms()))
        };
        if let Some(left_ms) = left_ms {
            self.while_watching_orders(sleep(Duration::from_millis(left_ms))).await;
            self.service.model.borrow_mut().hooks.remove(&mark.token);
        }
    }

    fn is_outcome_irrelevant(&mut self, hook: Hook) -> bool {
        match hook {
            Hook::Drain => {
                let step = self.service.step();
                let wanted = self.wanted(&step);
                wanted.allows(Go::Replace) || wanted.ends_step()
            }
            Hook::Install | Hook::Init => self.is_end_ordered(),
            _ => false,
        }
    }

    pub(super) async fn await_hook(&mut self, hook: Hook) {
        self.await_survivor(hook).await;
        self.append(Event::HookEnded { hook }).await;
    }

    /// Ends the step.
    pub(super) async fn end(&mut self, ending: Ending) {
        if !matches!(self.service.step().status, Status::Ending { .. }) {
            self.append(Event::EndBegun { ending, boot_id: self.service.boot_id }).await;
        }
        if self.service.step().owes_undrain() && self.service.state.borrow().current.is_some() {
            self.undrain_in_step(ending).await;
        }
        if !matches!(self.service.step().status, Status::Failed { .. }) {
            self.close(ending).await;
        }
    }
}

pub(super) fn reason_of(exit: Option<Exit>) -> FailureReason {
    match exit {
        Some(Exit::TimedOut) => FailureReason::HookTimeout,
        Some(Exit::Ok | Exit::Again | Exit::Reboot | Exit::Failed) | None => FailureReason::HookFailed,
    }
}
