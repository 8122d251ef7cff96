//! The installing phase. `install` succeeds at most once per release, service and node. For a systemd unit it
//! runs again after another release was installed.

use rollcall_steps::{
    Event, Failure, FailureReason, Hook, InstallExit, InstallVerdict, Phase, Reason, Shutdown, StepOpened, StepState,
    Target, judge_install,
};

use super::engine::{Engine, failure, lock};
use super::hooks::failure_of;
use crate::host::backoff::Backoff;
use crate::host::disk::JournalError;
use crate::service::logs::Subject;
use crate::service::prefetch::fetch;
use crate::tools::hooks::HookEnd;
use crate::tools::releases::Release;

/// For a step whose machine has booted in the middle of `install`.
pub(super) const REBOOT_ADVICE: &str = "if the hook reboots the machine, end it with `exit 194` instead, or skip the reboot when ROLLCALL_REBOOTS is above 0";

enum Installed {
    Done {
        hook_ran: bool,
    },
    /// The hook succeeded and asks for a reboot.
    WantsReboot,
    Failed(Failure),
    /// The hook failed, and the orders end the step before the retry.
    Interrupted,
}

/// Whether the step promises that its target is installed. The other kinds keep whatever is.
pub(super) fn installs(step: &StepState) -> bool {
    !matches!(step.opened.reason, Reason::Restart | Reason::Reboot | Reason::Reload | Reason::Finalize)
}

pub(super) fn exit_of_install(release: &Release, end: &HookEnd) -> InstallExit {
    match end.exit.code() {
        Some(0) => InstallExit::Succeeded,
        Some(code) if release.manifest.reboot_exit_codes.contains(&code) => InstallExit::AsksForReboot,
        _ => InstallExit::Failed,
    }
}

/// The result of a run of the hook, or `None` if it has failed.
fn result_of(exit: InstallExit, shutdown: Shutdown) -> Option<Installed> {
    match judge_install(exit, shutdown) {
        InstallVerdict::Done => {
            assert_eq!(
                shutdown,
                Shutdown::None,
                "INVARIANT I-90: no release starts before the reboot of its `install`"
            );
            Some(Installed::Done { hook_ran: true })
        }
        InstallVerdict::Reboot => Some(Installed::WantsReboot),
        InstallVerdict::Failed => None,
        InstallVerdict::PowerOff => {
            let fate = if shutdown.is_pending() { "can't cancel" } else { "has cancelled" };
            let detail = format!(
                "a power-off was scheduled during `install`, and the agent {fate} it; to ask for a reboot, end the hook with \
                 `exit 194`"
            );
            Some(Installed::Failed(failure(FailureReason::HookFailed, detail)))
        }
    }
}

impl Engine {
    /// Runs the target's `install` hook, unless it already succeeded on this node.
    pub(super) async fn install(&mut self) -> Result<(), JournalError> {
        if !installs(&self.step()) {
            return self.skip_install().await;
        }
        self.begin(Phase::Installing).await?;
        let step = self.step();
        if self.is_installed(&step.opened.to) && self.package_plan().is_none_or(|plan| plan.changes.is_empty()) {
            return self.done(Phase::Installing, false).await;
        }
        let release = match self.target().await {
            Ok(release) => release,
            Err(failure) => return self.fail(Phase::Installing, failure).await,
        };
        // The hook may reboot the machine itself.
        let may_reboot = release.manifest.reboots && step.reboots == 0;
        if self.is_end_ordered() || (may_reboot && !self.drain_others(Phase::Installing).await?) {
            return Ok(());
        }
        if let Err(error) = self.begin_installation(&release.ident) {
            return self.fail(Phase::Installing, failure(FailureReason::Io, error)).await;
        }
        let installed = self.run_install(&release).await?;
        self.record_killed_neighbours().await?;
        self.record_installation(installed).await
    }

    /// Ends the phase after an interrupted `install` that counts as done.
    pub(super) async fn record_settled_installation(&mut self, shutdown: Shutdown) -> Result<(), JournalError> {
        let installed = result_of(InstallExit::Succeeded, shutdown).expect("only a failed hook has no result");
        self.record_installation(installed).await
    }

    async fn record_installation(&mut self, installed: Installed) -> Result<(), JournalError> {
        let step = self.step();
        match installed {
            Installed::Done { hook_ran } => {
                self.set_needs_machine(false);
                if hook_ran && !lock(&self.journal).state().installed.contains(&step.opened.to.bare()) {
                    self.context.note_first_installation(&step.opened.to).await;
                }
                self.done(Phase::Installing, hook_ran).await
            }
            Installed::WantsReboot if step.reboots >= step.opened.max_reboots => {
                let detail = format!("install asks for another reboot after {} of them", step.reboots);
                self.fail(Phase::Installing, failure(FailureReason::MaxReboots, detail)).await
            }
            Installed::WantsReboot => self.append(&[Event::RebootAsked { boot_id: self.context.node.boot_id }]).await,
            Installed::Failed(mut failure) => {
                if let Some(outcome) = self.take_packages_back().await {
                    if failure.output.is_empty() {
                        failure.output = self.context.log_tail(Subject::PackageManager).await;
                    }
                    failure.detail = format!("{}; {outcome}", failure.detail);
                }
                self.fail(Phase::Installing, failure).await
            }
            Installed::Interrupted => Ok(()),
        }
    }

    /// Loads the target release. Fetches it again if it disappeared after the preparing phase.
    pub(super) async fn target(&mut self) -> Result<Release, Failure> {
        let opened = self.step().opened;
        if let Ok(release) = self.context.load(&opened.to) {
            return Ok(release);
        }
        let target = self.ordered_target(opened);
        let unavailable = |error| failure(FailureReason::PackageUnavailable, error);
        fetch(&self.context, &target).await.map_err(unavailable)?;
        self.context.load(&target.release).map_err(unavailable)
    }

    /// The step's target, with its configuration if the orders still carry it.
    pub(super) fn ordered_target(&self, opened: StepOpened) -> Target {
        let orders = self.orders.borrow();
        let step = orders.as_ref().and_then(|orders| orders.step.as_ref()).filter(|step| step.opened.to == opened.to);
        Target { config: step.and_then(|step| step.config.clone()), release: opened.to, digest: opened.digest }
    }

    async fn run_install(&mut self, release: &Release) -> Result<Installed, JournalError> {
        let mut backoff = Backoff::standard();
        let mut retries = release.manifest.retries(Hook::Install);
        loop {
            let run = self.run_hook_unless(release, Hook::Install, Phase::Installing, std::future::pending());
            let Some((end, shutdown)) = run.await? else { return Ok(Installed::Done { hook_ran: false }) };
            match result_of(exit_of_install(release, &end), shutdown) {
                Some(installed) => return Ok(installed),
                None if retries == 0 => return Ok(Installed::Failed(failure_of(Hook::Install, end))),
                None => {
                    retries -= 1;
                    tracing::warn!(group = %self.context.group, exit = %end.exit, retries, "install is tried again");
                    self.append(&[Event::HookEnded { hook: Hook::Install }]).await?;
                    self.while_watching_orders(tokio::time::sleep(backoff.next_delay())).await?;
                    if self.is_end_ordered() {
                        return Ok(Installed::Interrupted);
                    }
                }
            }
        }
    }
}
