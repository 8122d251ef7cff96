//! The starting and verifying phases: starts the target and watches it until the orders finish the step.

use std::sync::Arc;

use rollcall_ident::ReleaseIdent;
use rollcall_steps::{
    Action, Event, Facts, Failure, FailureReason, Hook, Instance, Milestone, Phase, Reason, StepState, decide,
};

use super::engine::{Engine, failure};
use super::hooks::failure_of;
use super::install::installs;
use crate::host::disk::JournalError;
use crate::host::process::Exit;
use crate::service::driver::StartFailed;
use crate::tools::hooks::{HookReason, StepFacts};

/// The number of exits after which a new release counts as crash-looping.
const CRASH_LOOP_EXITS: u64 = 5;

impl Engine {
    /// Runs `init`, then `run`. The target becomes the current release when this phase is journalled.
    pub(super) async fn start(&mut self, with_init: bool) -> Result<(), JournalError> {
        if self.step().is_in_place && !self.step().switched {
            self.context.mark_log_start().await;
        }
        self.begin(Phase::Starting).await?;
        let step = self.step();
        let has_installed = step.milestones.contains(&Milestone::Installed { hook_ran: true });
        self.end_installation(has_installed.then_some(&step.opened.to));
        if step.is_in_place && (step.opened.reason == Reason::Finalize || self.process.borrow().instance.is_some()) {
            return self.go_on_in_place(&step).await;
        }
        if let Some(instance) = self.instance_of(&step.opened.to).filter(|_| !self.is_unit_blocked()) {
            // The agent started this process and crashed before journalling it.
            return self.record_instance(instance).await;
        }
        let release = match self.target().await {
            Ok(release) => Arc::new(release),
            Err(failure) => return self.fail(Phase::Starting, failure).await,
        };
        if let Err(error) = self.context.link_release(&release.ident) {
            return self.fail(Phase::Starting, failure(FailureReason::Io, error)).await;
        }
        self.context.open_link_to_unit().await;
        self.context.hand_over(&release);
        self.context.set_readers(&release).await;
        if with_init
            && !release.ident.is_placeholder()
            && !self.is_end_ordered()
            && let Some(end) = self.run_hook(&release, Hook::Init, Phase::Starting).await?
        {
            if end.exit != Exit::Code(0) {
                return self.fail(Phase::Starting, failure_of(Hook::Init, end)).await;
            }
            if self.is_end_ordered() {
                self.append(&[Event::HookEnded { hook: Hook::Init }]).await?;
            }
        }
        // INVARIANT: a node that has lost its grant starts nothing.
        if self.is_end_ordered() {
            return Ok(());
        }
        let facts = StepFacts::of(&step, Phase::Starting);
        self.exits_before = self.process.borrow().exit_count;
        self.foreign_starts_before = self.process.borrow().foreign_start_count;
        match self.supervisor.start(release, HookReason::Step(step.opened.reason), facts).await {
            Ok(instance) => self.record_instance(instance).await,
            Err(StartFailed::Unit(detail)) => {
                self.fail(Phase::Starting, failure(FailureReason::UnitFailed, detail)).await
            }
            Err(StartFailed::Spawn(error)) => {
                self.fail(Phase::Starting, failure(FailureReason::HookNotExecutable, error)).await
            }
        }
    }

    fn instance_of(&self, release: &ReleaseIdent) -> Option<Instance> {
        self.process.borrow().instance.clone().filter(|instance| instance.release == *release)
    }

    pub(super) async fn record_instance(&mut self, instance: Instance) -> Result<(), JournalError> {
        self.clock.note_started();
        self.append(&[Event::NewInstance(instance)]).await?;
        self.resend_status();
        Ok(())
    }

    /// Waits until the orders end verification, the service restarts, or it crash-loops.
    pub(super) async fn verify(&mut self, step: &StepState) -> Result<(), JournalError> {
        let recorded = step.last_instance();
        loop {
            self.update_sampling();
            let seen = self.process.borrow_and_update().clone();
            if seen.exit_count.saturating_sub(self.exits_before) >= CRASH_LOOP_EXITS {
                return self.fail(Phase::Verifying, crash_loop(seen.last_exit.as_deref())).await;
            }
            if seen.stays_down {
                let failure = failure(FailureReason::UnitFailed, seen.last_exit.unwrap_or_default());
                return self.fail(Phase::Verifying, failure).await;
            }
            if let Some(failure) = self.foreign_restart().await {
                return self.fail(Phase::Verifying, failure).await;
            }
            if let Some(instance) =
                seen.instance.filter(|instance| instance.release == step.opened.to && Some(instance) != recorded)
            {
                return self.record_instance(instance).await;
            }
            if let Some(drift) = self.drift().filter(|_| installs(step) && !self.restores_other_versions()) {
                return self.fail(Phase::Verifying, failure(FailureReason::WrongVersion, drift)).await;
            }
            let facts = Facts { boot_id: self.context.node.boot_id };
            if decide(step, &facts, self.wanted(step)) != Action::Verify {
                self.clock.note_finish();
                return Ok(());
            }
            self.note_if_good();
            tokio::select! {
                _ = self.orders.changed() => {}
                _ = self.process.changed() => {}
                _ = self.health.changed() => {}
            }
        }
    }

    /// How the machine differs from the release of the running process, by the last check of that process.
    pub(super) fn drift(&self) -> Option<String> {
        let health = self.health.borrow();
        let is_current = health.instance == self.process.borrow().instance;
        Some(health.facts.drift.clone()).filter(|drift| is_current && !drift.is_empty())
    }

    fn note_if_good(&mut self) {
        let rules = self.orders.borrow().as_ref().map(|orders| orders.health).unwrap_or_default();
        let health = self.health.borrow_and_update().clone();
        if health.instance.is_some() && health.health.is_good(rules) {
            self.clock.note_good();
        }
    }
}

fn crash_loop(last_exit: Option<&str>) -> Failure {
    let last = last_exit.unwrap_or("it has exited");
    let detail = format!("the service has ended {CRASH_LOOP_EXITS} times since its start; most recently, {last}");
    failure(FailureReason::CrashLoop, detail)
}
