//! Runs a step's hooks. Each start is journalled first, and the exit code decides the outcome.

use std::sync::Arc;
use std::time::Duration;

use rollcall_steps::{
    Event, Failure, FailureReason, Go, Hook, InstallExit, Phase, RunToken, Shutdown, StepState, UnfinishedHook, Wanted,
    skips_hooks,
};

use super::engine::{Engine, failure, lock, until_abandoned};
use super::install::{exit_of_install, installs};
use crate::context::service::new_token;
use crate::host::backoff::Backoff;
use crate::host::disk::JournalError;
use crate::host::process::{Exit, kill_by_environment};
use crate::host::task::spawn_blocking;
use crate::service::keep_up::load_or_fetch;
use crate::service::preflight::run_preflight;
use crate::service::status::STILL_DRAINED;
use crate::tools::hooks::{HOOK_TOKEN, HookEnd, HookReason, StepFacts};
use crate::tools::releases::Release;
use crate::tools::shutdown_watch::ShutdownWatch;

/// `EX_TEMPFAIL`: the hook asks to be retried.
pub(crate) const NOT_YET: i32 = 75;

/// Habitat's code for "not ready". Only `ready-to-update` may use it.
const NOT_READY: i32 = 21;

/// The back-off between calls of a waiting hook. It stays short because the whole rollout waits too.
pub(crate) fn hook_backoff() -> Backoff {
    Backoff::new(Duration::from_millis(250), Duration::from_secs(5))
}

/// The result of polling a hook.
pub(super) enum Polled {
    /// The hook succeeded, or there was no hook to run.
    Ready { hook_ran: bool },
    /// The orders let the step continue without the hook.
    Forced,
    /// The hook failed.
    Failed(Failure),
    /// The orders end the step.
    Interrupted,
}

impl Engine {
    /// The running release, or `None` if nothing runs or the release cannot be loaded.
    pub(super) fn running_release(&self) -> Option<Arc<Release>> {
        let instance = self.process.borrow().instance.clone()?;
        self.load(&instance.release)
    }

    /// The release that runs, or would be started.
    pub(super) fn current_release(&self) -> Option<Arc<Release>> {
        let current = lock(&self.journal).state().current.clone()?;
        self.load(&current)
    }

    fn load(&self, ident: &rollcall_ident::ReleaseIdent) -> Option<Arc<Release>> {
        self.context
            .load(ident)
            .inspect_err(|error| tracing::error!(group = %self.context.group, %error, "its hooks can't be run"))
            .map(Arc::new)
            .ok()
    }

    /// Runs a hook to completion. Returns `None` if the release has no such hook.
    pub(super) async fn run_hook(
        &mut self,
        release: &Release,
        hook: Hook,
        phase: Phase,
    ) -> Result<Option<HookEnd>, JournalError> {
        let ended = self.run_hook_unless(release, hook, phase, std::future::pending()).await?;
        Ok(ended.map(|(end, _)| end))
    }

    /// Like [`Self::run_hook`], but kills the hook's process group when `cut` completes. Also returns the shutdown that the
    /// hook has ordered.
    pub(super) async fn run_hook_unless(
        &mut self,
        release: &Release,
        hook: Hook,
        phase: Phase,
        cut: impl Future<Output = ()>,
    ) -> Result<Option<(HookEnd, Shutdown)>, JournalError> {
        let step = self.step();
        let marked = mark_to_reuse(&step, hook);
        let token = marked.unwrap_or_else(new_token);
        let reason = HookReason::Step(step.opened.reason);
        let facts = Some(StepFacts::of(&step, phase));
        let run = self.context.bare_hook_run(release, hook, reason, facts, token);
        let task = if hook == Hook::Install { self.install_task(release).await } else { None };
        let run = match task {
            Some(task) => self.context.with_task(run, task, self.package_lock.as_ref()),
            None if release.hook(hook).is_some() => run,
            None => return Ok(None),
        };
        let watch = self.watch_shutdowns(hook, ShutdownWatch::begin);
        if marked.is_none() {
            self.append(&[Event::HookStarted { hook, token }]).await?;
        }
        let has_succeeded = |end: &HookEnd| match hook {
            Hook::Install => exit_of_install(release, end) != InstallExit::Failed,
            _ => matches!(end.exit.code(), Some(0 | NOT_YET | NOT_READY)),
        };
        let (end, shutdown) = self.await_watched(watch, run.run_unless(cut), has_succeeded).await?;
        self.clock.add_hook(end.took);
        self.context.note_log_file(release, hook, &end.output);
        Ok(Some((end, shutdown)))
    }

    /// Polls a hook of the running release until it succeeds, fails, or the orders change the step's course. Kills the
    /// hook if the orders stop waiting for it: see [`until_abandoned`].
    pub(super) async fn poll_hook(&mut self, hook: Hook, phase: Phase, next: Go) -> Result<Polled, JournalError> {
        let polled = self.poll_with_backoff(hook, phase, next).await;
        self.publish_setback(None);
        polled
    }

    /// Polls the target's `preflight` hook. Orders can end the step meanwhile, but none gets it past this hook.
    pub(super) async fn poll_preflight(&mut self, target: &Release) -> Polled {
        let step = self.step();
        let mut backoff = hook_backoff();
        let (context, hook_says) = (Arc::clone(&self.context), self.hook_says.clone());
        let begun = std::time::Instant::now();
        let mut polling = std::pin::pin!(async {
            loop {
                let facts = Some(StepFacts::of(&step, Phase::Preparing));
                let wish = context.wish_of(target, Some(step.opened.rollout)).filter(|_| installs(&step));
                match run_preflight(&context, target, HookReason::Step(step.opened.reason), facts, wish).await {
                    None => return Polled::Ready { hook_ran: false },
                    Some(end) if end.exit == Exit::Code(0) => return Polled::Ready { hook_ran: true },
                    Some(end) if end.exit == Exit::Code(NOT_YET) => {
                        hook_says.send_replace(end.summary(Hook::Preflight))
                    }
                    Some(end) => {
                        let detail = end.summary(Hook::Preflight);
                        return Polled::Failed(Failure { detail, ..failure_of(Hook::Preflight, end) });
                    }
                };
                tokio::time::sleep(backoff.next_delay()).await;
            }
        });
        let polled = loop {
            if self.wanted(&step).ends_step() {
                break Polled::Interrupted;
            }
            tokio::select! {
                polled = &mut polling => break polled,
                () = self.orders_changed() => {}
            }
        };
        self.clock.add_hook(begun.elapsed());
        self.publish_setback(None);
        polled
    }

    pub(super) fn publish_hook_says(&self, line: &str) {
        self.hook_says.send_if_modified(|published| std::mem::replace(published, line.to_owned()) != line);
    }

    /// Publishes how a hook that will be called again has ended, for `status` and `explain`.
    pub(super) fn publish_setback(&self, call: Option<(Hook, &HookEnd)>) {
        let is_own = self.open_step().is_some_and(|step| !step.opened.reason.is_passive());
        // The cluster must also hear of a hook that refuses without a word.
        let line =
            call.filter(|_| is_own).map(|(hook, end)| end.last_line().map_or_else(|| end.summary(hook), str::to_owned));
        self.publish_hook_says(&line.unwrap_or_default());
        let left = call.filter(|_| self.open_step().is_none());
        let remark = left.map(|(hook, end)| format!("{STILL_DRAINED}: {}", end.summary(hook))).unwrap_or_default();
        self.still_drained.send_if_modified(|published| std::mem::replace(published, remark) != *published);
        let setback = call.map(|(hook, end)| UnfinishedHook {
            hook,
            text: end.summary(hook),
            failure: (hook == Hook::Undrain && end.exit != Exit::Code(NOT_YET)).then_some(FailureReason::HookFailed),
        });
        self.context.node.sequencer.change_member(&self.context.group, |member| member.setback = setback);
    }

    async fn poll_with_backoff(&mut self, hook: Hook, phase: Phase, next: Go) -> Result<Polled, JournalError> {
        self.kill_survivor(hook).await;
        if let Some(polled) = self.await_start(next).await {
            return Ok(polled);
        }
        // Skip the hook if the service is not running.
        let Some(running) = self.process.borrow().instance.clone() else {
            return Ok(Polled::Ready { hook_ran: false });
        };
        let release = match load_or_fetch(&self.context, &running.release).await {
            Ok(release) if release.hook(hook).is_some() => release,
            Ok(_) => return Ok(Polled::Ready { hook_ran: false }),
            // INVARIANT I-63: only an operator lets a running service go down without its hooks.
            Err(error) => {
                let detail = format!("the hooks of the running release can't be run: {error}");
                let failed = Polled::Failed(failure(FailureReason::HookNotExecutable, detail));
                return Ok(self.override_by_orders(next).unwrap_or(failed));
            }
        };
        let mut backoff = hook_backoff();
        loop {
            let step = self.step();
            let cut = until_abandoned(self.orders.clone(), step, hook, next);
            if let Some(polled) = self.override_by_orders(next) {
                return Ok(polled);
            }
            let Some((end, _)) = self.run_hook_unless(&release, hook, phase, cut).await? else {
                return Ok(Polled::Ready { hook_ran: false });
            };
            match end.exit.code() {
                Some(0) => return Ok(Polled::Ready { hook_ran: true }),
                Some(NOT_YET | NOT_READY) if hook == Hook::ReadyToUpdate => {}
                Some(NOT_YET) => self.append(&[Event::HookEnded { hook }]).await?,
                _ if matches!(self.override_by_orders(next), Some(Polled::Forced)) => return Ok(Polled::Forced),
                _ if matches!(end.exit, Exit::CutOff) => return Ok(Polled::Interrupted),
                _ => return Ok(Polled::Failed(failure_of(hook, end))),
            }
            self.publish_setback(Some((hook, &end)));
            let again = tokio::time::sleep(backoff.next_delay());
            tokio::pin!(again);
            loop {
                if let Some(polled) = self.override_by_orders(next) {
                    return Ok(polled);
                }
                tokio::select! {
                    () = &mut again => break,
                    () = self.orders_changed() => {}
                }
            }
        }
    }

    /// Waits for a service that is starting, as after a reboot, so that its hook is not skipped. Returns a result if
    /// the orders override the hook meanwhile.
    async fn await_start(&mut self, next: Go) -> Option<Polled> {
        let mut process = self.process.clone();
        while process.borrow().is_starting {
            if let Some(polled) = self.override_by_orders(next) {
                return Some(polled);
            }
            tokio::select! {
                _ = process.wait_for(|view| !view.is_starting) => break,
                () = self.orders_changed() => {}
            }
        }
        None
    }

    /// The result that the orders impose, or `None` if they still wait for the hook.
    fn override_by_orders(&mut self, next: Go) -> Option<Polled> {
        let step = self.step();
        let is_skipped = skips_hooks(&step, self.orders.borrow().as_ref());
        match self.wanted(&step) {
            wanted if wanted.allows(next) => Some(Polled::Forced),
            Wanted::Proceed(_) if is_skipped => Some(Polled::Forced),
            Wanted::Proceed(_) | Wanted::NoOrders => None,
            Wanted::TurnBack | Wanted::Withdrawn | Wanted::Superseded => Some(Polled::Interrupted),
        }
    }

    /// Kills any process of `hook` left over from before an agent restart.
    pub(super) async fn kill_survivor(&self, hook: Hook) {
        let mark = self.step().hook.filter(|mark| mark.hook == hook && !mark.ended);
        if let Some(mark) = mark {
            let token = mark.token.to_string();
            let _ = spawn_blocking(move || kill_by_environment(HOOK_TOKEN, |found| found == token)).await;
        }
    }
}

/// `ready-to-update` changes nothing, so all its runs share one token and one journal record.
fn mark_to_reuse(step: &StepState, hook: Hook) -> Option<RunToken> {
    let mark = step.hook.filter(|mark| mark.hook == hook && hook == Hook::ReadyToUpdate)?;
    Some(mark.token)
}

/// Converts the result of an unsuccessful hook into a failure.
pub(super) fn failure_of(hook: Hook, end: HookEnd) -> Failure {
    let reason = match &end.exit {
        Exit::Code(_) | Exit::Signal(_) | Exit::CutOff => FailureReason::HookFailed,
        Exit::TimedOut(_) => FailureReason::HookTimeout,
        Exit::NotStarted(_) => FailureReason::HookNotExecutable,
    };
    Failure { reason, detail: format!("hook {} {}", hook.name(), end.exit), output: end.output.tail }
}
