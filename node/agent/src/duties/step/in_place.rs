//! Steps that don't stop the service: an update with the hook `switch-over`, a reload and a finalization.
//!
//! They pass the same phases as any other. A service that is down at the start of a phase is started as usual.

use rollcall_steps::{Event, Failure, FailureReason, Hook, Phase, Reason, StepState};
use tokio::time::sleep;

use super::engine::{Engine, failure};
use super::hooks::{NOT_YET, failure_of, hook_backoff};
use super::install::installs;
use crate::host::disk::JournalError;
use crate::host::process::Exit;
use crate::service::driver::StartBlock;
use crate::tools::hooks::wait_for_survivor;

impl Engine {
    /// Whether the stopping phase leaves the service running.
    pub(super) fn keeps_process(&self) -> bool {
        let step = self.step();
        let is_running = !self.is_unit_blocked() && self.process.borrow().instance.is_some();
        step.keeps_process(is_running, || self.context.load(&step.opened.to).is_ok_and(|it| it.switches_in_place()))
    }

    /// Ends the stopping phase of such a step.
    pub(super) async fn keep_process(&mut self) -> Result<(), JournalError> {
        let step = self.step();
        if !step.is_in_place {
            self.append(&[Event::ProcessKept]).await?;
        }
        // CRASH: after a power cut, the unit must not start on half of its files.
        if let Some(Err(error)) =
            self.context.unit.as_ref().filter(|_| installs(&step)).map(|it| StartBlock::of(it).set())
        {
            return self.fail(Phase::Stopping, failure(FailureReason::Io, error)).await;
        }
        self.done(Phase::Stopping, false).await
    }

    /// Does the work of the starting phase. CRASH: all of it may be repeated.
    pub(super) async fn go_on_in_place(&mut self, step: &StepState) -> Result<(), JournalError> {
        self.exits_before = self.process.borrow().exit_count;
        self.foreign_starts_before = self.process.borrow().foreign_start_count;
        let of_unit = |problem| failure(FailureReason::UnitFailed, problem);
        let is_gone = || of_unit("the service does not run".to_owned());
        let worked = match step.opened.reason {
            _ if self.process.borrow().instance.is_none() => Err(is_gone()),
            Reason::Reload => {
                let switches_in_place = self.context.load(&step.opened.to).is_ok_and(|it| it.switches_in_place());
                self.context.reload_unit(switches_in_place).await.map_err(of_unit)
            }
            Reason::Finalize => self.repeat_hook(Hook::Finalize).await?,
            _ => match self.repeat_hook(Hook::SwitchOver).await? {
                Ok(()) => match self.context.load(&step.opened.to) {
                    Ok(release) => self.context.await_switch(&release).await.map_err(of_unit),
                    Err(error) => Err(of_unit(error.to_string())),
                },
                failed => failed,
            },
        };
        let running = match worked {
            Ok(()) => self.supervisor.relabel(step.opened.to.clone()).await.map_err(of_unit),
            Err(failure) => Err(failure),
        };
        match running.and_then(|instance| instance.ok_or_else(is_gone)) {
            Ok(instance) => {
                // The process may be the same as before, so no earlier sample may begin its soak.
                self.context.fresh_checks.take_with_new_hooks().await;
                self.record_instance(instance).await
            }
            Err(failure) => self.fail(Phase::Starting, failure).await,
        }
    }

    /// Calls a hook of the target until it succeeds or fails.
    async fn repeat_hook(&mut self, hook: Hook) -> Result<Result<(), Failure>, JournalError> {
        let release = match self.target().await {
            Ok(release) => release,
            Err(failure) => return Ok(Err(failure)),
        };
        self.context.hand_over(&release);
        self.context.set_readers(&release).await;
        if let Some(mark) = self.step().hook.filter(|mark| mark.hook == hook && !mark.ended) {
            let (limit, log) = (release.manifest.timeout(hook), self.context.layout.log(hook.name()));
            wait_for_survivor(mark.token, limit, &log, std::future::pending()).await;
        }
        let (mut backoff, begun) = (hook_backoff(), std::time::Instant::now());
        let outcome = loop {
            let Some(end) = self.run_hook(&release, hook, Phase::Starting).await? else {
                break Err(failure(
                    FailureReason::HookNotExecutable,
                    format!("the release has no hook {}", hook.name()),
                ));
            };
            self.append(&[Event::HookEnded { hook }]).await?;
            let may_repeat = begun.elapsed() < release.manifest.timeout(hook) && !self.is_end_ordered();
            match end.exit {
                Exit::Code(0) => break Ok(()),
                Exit::Code(NOT_YET) if may_repeat => self.publish_setback(Some((hook, &end))),
                _ => break Err(failure_of(hook, end)),
            }
            sleep(backoff.next_delay()).await;
        };
        self.publish_setback(None);
        Ok(outcome)
    }
}
