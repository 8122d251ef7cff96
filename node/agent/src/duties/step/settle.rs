//! Settles a hook whose outcome was lost in a crash: decides whether it runs again, counts as done or fails the step.

use std::time::Duration;

use rollcall_steps::{
    Ending, Event, FailureReason, Go, Hook, Phase, Rerun, RunToken, Settled, Shutdown, Status, settle, skips_hooks,
};

use super::engine::{Engine, failure, until_abandoned};
use super::install::REBOOT_ADVICE;
use crate::host::disk::JournalError;
use crate::tools::hooks::wait_for_survivor;
use crate::tools::releases::Release;
use crate::tools::shutdown_watch::ShutdownWatch;

impl Engine {
    /// Waits for the hook's leftover process, applies its re-run policy, and continues the phase.
    pub(super) async fn settle(&mut self, hook: Hook) -> Result<(), JournalError> {
        let step = self.step();
        let release = self.release_of(hook).await;
        let mut shutdown = Shutdown::None;
        if let (Some(release), Some(mark)) = (&release, step.hook.filter(|mark| mark.hook == hook)) {
            let limit = release.manifest.timeout(hook);
            shutdown = self.await_survivor(hook, mark.token, limit).await?;
        }
        if self.is_outcome_irrelevant(hook) {
            return Ok(());
        }
        if hook == Hook::Drain && skips_hooks(&step, self.orders.borrow().as_ref()) {
            return self.drain().await;
        }
        let settled = match &release {
            Some(release) => self.apply_policy(release, hook).await?,
            None => Settled::RunAgain,
        };
        tracing::info!(group = %self.context.group, hook = hook.name(), ?settled, "the outcome of an interrupted hook is unknown");
        match settled {
            Settled::RunAgain | Settled::AskProbe => self.run_again(hook).await,
            Settled::Done => self.continue_after(hook, shutdown).await,
            // An unknown `undrain` outcome fails only a step that would otherwise succeed.
            Settled::Fail if hook == Hook::Undrain && !self.would_finish() => self.continue_after(hook, shutdown).await,
            Settled::Fail => {
                let mut detail =
                    format!("hook {} was interrupted and its outcome is unknown; it isn't run again", hook.name());
                if hook == Hook::Install && step.reboots > 0 {
                    detail = format!("{detail}; {REBOOT_ADVICE}");
                }
                let phase = phase_of(hook);
                self.fail(phase, failure(FailureReason::OutcomeUnknown, detail)).await
            }
        }
    }

    /// Waits for the leftover hook of a step that the orders end, without running it again. Kills a timed-out drain.
    pub(super) async fn await_hook(&mut self, hook: Hook) -> Result<(), JournalError> {
        let step = self.step();
        let release = match hook {
            Hook::Install | Hook::Init => self.context.load(&step.opened.to).ok().map(std::sync::Arc::new),
            _ => self.current_release(),
        };
        if let Some(mark) = step.hook {
            // Without the release the hook's timeout is unknown, so do not wait.
            let limit = release.map_or(Duration::ZERO, |release| release.manifest.timeout(hook));
            self.await_survivor(hook, mark.token, limit).await?;
        }
        self.append(&[Event::HookEnded { hook }]).await
    }

    /// Waits up to `limit` for a hook's leftover process. Kills a drain earlier if the orders abandon it.
    async fn await_survivor(&mut self, hook: Hook, token: RunToken, limit: Duration) -> Result<Shutdown, JournalError> {
        let (orders, step) = (self.orders.clone(), self.step());
        let cut = async move {
            match hook {
                Hook::Drain => until_abandoned(orders, step, hook, Go::Replace).await,
                _ => std::future::pending().await,
            }
        };
        let log = self.context.layout.log(hook.name());
        let watch = self.watch_shutdowns(hook, ShutdownWatch::resume);
        // Its exit code is lost, so it counts as one that a shutdown may have ended.
        let ((), shutdown) = self.await_watched(watch, wait_for_survivor(token, limit, &log, cut), |()| false).await?;
        Ok(shutdown)
    }

    /// Whether the orders make the hook's outcome irrelevant. If so, `decide` chooses the next action.
    fn is_outcome_irrelevant(&mut self, hook: Hook) -> bool {
        match hook {
            Hook::Drain => {
                let step = self.step();
                let wanted = self.wanted(&step);
                wanted.allows(Go::Replace) || wanted.ends_step()
            }
            Hook::Install | Hook::Init => self.is_end_ordered(),
            _ => false,
        }
    }

    fn would_finish(&self) -> bool {
        matches!(self.step().status, Status::Ending { ending: Ending::Finished, .. })
    }

    async fn release_of(&mut self, hook: Hook) -> Option<std::sync::Arc<Release>> {
        match hook {
            Hook::Install | Hook::Init => self.target().await.ok().map(std::sync::Arc::new),
            _ => self.current_release(),
        }
    }

    async fn apply_policy(&mut self, release: &Release, hook: Hook) -> Result<Settled, JournalError> {
        let policy: Rerun = release.manifest.rerun(hook, release.hook(Hook::Probe).is_some());
        match settle(policy, None) {
            Settled::AskProbe => {
                let probe = self.run_probe(release, phase_of(hook)).await;
                Ok(settle(policy, Some(probe)))
            }
            settled => Ok(settled),
        }
    }

    /// Runs `probe` and returns its exit code. It changes nothing, so it is not journalled.
    async fn run_probe(&mut self, release: &Release, phase: Phase) -> Option<i32> {
        let step = self.step();
        let reason = crate::tools::hooks::HookReason::Step(step.opened.reason);
        let facts = Some(crate::tools::hooks::StepFacts::of(&step, phase));
        let token = crate::context::service::new_token();
        let run = self.context.hook_run(release, Hook::Probe, reason, facts, token)?;
        let end = run.run().await;
        self.clock.add_hook(end.took);
        end.exit.code()
    }

    async fn run_again(&mut self, hook: Hook) -> Result<(), JournalError> {
        match hook {
            Hook::Drain => self.drain().await,
            Hook::Install => self.install().await,
            Hook::Init => self.start(true).await,
            _ => {
                let Status::Ending { ending, .. } = self.step().status else {
                    unreachable!("only undrain is left, and it runs while a step ends")
                };
                self.end(ending).await
            }
        }
    }

    async fn continue_after(&mut self, hook: Hook, shutdown: Shutdown) -> Result<(), JournalError> {
        match hook {
            Hook::Drain => self.done(Phase::Draining, true).await,
            Hook::Install => self.record_settled_installation(shutdown).await,
            Hook::Init => self.start(false).await,
            _ => self.append(&[Event::HookEnded { hook }]).await,
        }
    }
}

fn phase_of(hook: Hook) -> Phase {
    match hook {
        Hook::Drain => Phase::Draining,
        Hook::Install => Phase::Installing,
        Hook::Init => Phase::Starting,
        _ => Phase::Verifying,
    }
}
