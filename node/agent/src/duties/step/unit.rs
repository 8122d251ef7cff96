//! What a step does in addition for a systemd unit. With another driver, none of this has an effect.

use rollcall_ident::ReleaseIdent;
use rollcall_steps::{Failure, FailureReason, Hook, Phase, Reason};

use super::engine::{Engine, failure, lock};
use crate::context::placeholder::placeholder;
use crate::context::unit_record::{Installation, UnitRecord};
use crate::host::disk::DiskError;
use crate::host::process::Exit;
use crate::host::systemd::{Bus, Companions, UnitState, check_with_companions};
use crate::service::driver::{SWITCHED_OFF, ServiceStartPolicy, StartBlock, is_switched_off, prepare_unit};
use crate::service::logs::Subject;
use crate::tools::hooks::{HookReason, StepFacts, wait_for_survivor};

impl Engine {
    /// Waits for orders between steps. Meanwhile, adopts a unit that runs without a release.
    pub(super) async fn rest(&mut self) {
        if self.context.unit.is_none() || lock(&self.journal).state().current.is_some() {
            return self.orders_changed().await;
        }
        let mut process = self.process.clone();
        tokio::select! {
            () = self.orders_changed() => return,
            _ = process.wait_for(|view| view.instance.is_some()) => {}
        }
        let adopted = lock(&self.journal).adopt(&placeholder());
        match adopted {
            Ok(()) => self.publish_current_release(),
            Err(error) => {
                tracing::error!(group = %self.context.group, %error, "can't record the adoption of the unit");
                self.orders_changed().await;
            }
        }
    }

    /// Whether the step can skip `install`.
    pub(super) fn is_installed(&self, release: &ReleaseIdent) -> bool {
        match self.context.unit {
            None => lock(&self.journal).state().installed.contains(&release.bare()),
            Some(_) => release.is_placeholder() || self.installation() == Some(Installation::complete(release)),
        }
    }

    fn installation(&self) -> Option<Installation> {
        UnitRecord::load(&self.context.layout).installation
    }

    /// Records that the packages are about to change, and keeps their scripts from starting services.
    pub(super) fn begin_installation(&self, release: &ReleaseIdent) -> Result<(), DiskError> {
        if self.context.unit.is_none() {
            return Ok(());
        }
        if let Err(error) = ServiceStartPolicy::of_machine().deny_starts() {
            tracing::warn!(%error, "package scripts may start services other than this unit");
        }
        UnitRecord::update(&self.context.layout, |record| record.installation = Some(Installation::begun(release)))
    }

    /// Undoes [`Self::begin_installation`]. `installed` is the release whose `install` has succeeded, if any.
    pub(super) fn end_installation(&mut self, installed: Option<&ReleaseIdent>) {
        self.package_lock = None;
        if self.context.unit.is_none() {
            return;
        }
        ServiceStartPolicy::of_machine().restore();
        let Some(release) = installed.filter(|release| !release.is_placeholder()) else { return };
        let complete = Some(Installation::complete(release));
        if let Err(error) = UnitRecord::update(&self.context.layout, |record| record.installation = complete) {
            tracing::warn!(%error, "the next step to this release runs `install` again");
        }
    }

    /// Installs the current release again if another release's `install` has changed the machine since. Otherwise the
    /// unit would start the wrong version. There is one attempt, and the unit starts whatever its outcome.
    pub(super) async fn restore_packages(&mut self) {
        let Some(step) = self.open_step().filter(|step| self.is_unit_blocked() && !step.switched) else { return };
        self.take_packages_back().await;
        self.package_lock = None;
        let Some(current) = self.current_release().filter(|current| !current.ident.is_placeholder()) else { return };
        let Some(last) = self.installation().and_then(|last| last.release()) else { return };
        // The token follows from the step, so that the next agent finds the hook after a crash.
        let seed = format!("{}/{:?}", self.context.node.node_id, step.opened.key());
        let token = rollcall_steps::RunToken(std::array::from_fn(|i| blake3::hash(seed.as_bytes()).as_bytes()[i]));
        let (reason, facts) = (HookReason::Step(Reason::Rollback), StepFacts::of(&step, Phase::Installing).reversed());
        let run = self.context.bare_hook_run(&current, Hook::Install, reason, Some(facts), token);
        let run = match self.reinstall_task(&current).await {
            Some(task) => self.context.with_task(run, task, None),
            None if current.hook(Hook::Install).is_some() => run,
            None => return,
        };
        if last == current.ident.bare() {
            return self.await_way_back(wait_for_survivor(token, run.timeout, &run.log, std::future::pending())).await;
        }
        if current.manifest.reboots || self.context.store.load(&last).is_ok_and(|last| !last.manifest.rollback) {
            return tracing::warn!(group = %self.context.group, "the unit starts with the packages that {last} left");
        }
        if let Err(error) = self.begin_installation(&current.ident) {
            return tracing::error!(group = %self.context.group, %error, "can't install the former release again");
        }
        let end = self.await_way_back(run.run()).await;
        if end.exit == Exit::Code(0) {
            self.end_installation(Some(&current.ident));
        } else {
            let cause = end.summary(Hook::Install);
            tracing::error!(group = %self.context.group, "can't install the former release again: {cause}");
        }
    }

    /// Whether a step has stopped the unit, and nothing has allowed it to start since.
    pub(super) fn is_unit_blocked(&self) -> bool {
        self.context.unit.as_ref().is_some_and(|unit| StartBlock::of(unit).is_set())
    }

    /// Prepares the unit for the step, and returns why the step can't go on.
    pub(super) async fn prepare_own_unit(&self) -> Option<Failure> {
        let state = match prepare_unit(self.context.unit.as_ref()?).await {
            Ok(state) => state,
            Err(problem) => return Some(failure(FailureReason::UnitFailed, problem)),
        };
        // Somebody has changed the packages, so `install` must run even if the release is the same.
        if self.drift().is_some()
            && let Err(error) = UnitRecord::update(&self.context.layout, |record| {
                record.installation.iter_mut().for_each(Installation::doubt)
            })
        {
            return Some(failure(FailureReason::Io, error));
        }
        self.switched_off(&state).await
    }

    /// A failure if a person has stopped and disabled the unit.
    async fn switched_off(&self, state: &UnitState) -> Option<Failure> {
        let has_release = lock(&self.journal).state().current.is_some();
        let (unit, node, rollout) = (&state.id, &self.context.node.name, self.step().opened.rollout);
        let detail = format!(
            "{unit} {SWITCHED_OFF}. Run `rollcall rollout skip {rollout} --node {node}`, or `systemctl enable {}` and \
             `rollcall rollout retry {rollout}`",
            state.unit_to_enable()
        );
        is_switched_off(&self.context, state, has_release).await.then(|| failure(FailureReason::UnitFailed, detail))
    }

    /// Why the unit must not be stopped and started now. It may have changed since the step began.
    pub(super) async fn obstacle_to_stop(&self) -> Option<Failure> {
        let (unit, bus) = (self.context.unit.as_ref().filter(|_| !self.is_unit_blocked())?, &mut Bus::default());
        if self.process.borrow().instance.is_none() {
            return self.switched_off(&bus.read(unit.as_str()).await.ok()?).await;
        }
        match check_with_companions(bus, unit).await {
            Ok((_, companions)) => self.dependent_outside_scope(&companions).await.or(self.foreign_restart().await),
            Err(problem) => Some(failure(FailureReason::UnitFailed, problem)),
        }
    }

    /// A failure if the stop would take down another group's unit that the cluster has not counted.
    async fn dependent_outside_scope(&self, companions: &Companions) -> Option<Failure> {
        let node = &self.context.node;
        // Without orders, there is no scope to compare with.
        let scope = node.sequencer.until(|sequence| Some(sequence.machine.clone())).await?.services;
        let mut running = companions.running().filter_map(|unit| Some((unit, node.group_of(unit)?)));
        let (unit, group) = running.find(|(_, group)| !scope.contains_key(group))?;
        let rollout = self.step().opened.rollout;
        let detail =
            format!("{} of {group} has begun to depend on this unit. Run `rollcall rollout retry {rollout}`", unit.id);
        Some(failure(FailureReason::UnitFailed, detail))
    }

    /// A failure if somebody else has restarted the unit. The new process is not the one that was drained or started.
    pub(super) async fn foreign_restart(&self) -> Option<Failure> {
        let is_restarted = self.process.borrow().foreign_start_count > self.foreign_starts_before;
        let unit = self.context.unit.as_ref().filter(|_| is_restarted)?;
        let rollout = self.step().opened.rollout;
        let detail = format!(
            "{unit} was restarted by somebody else during the step. Find the cause with `journalctl -u {unit}`, then run \
             `rollcall rollout retry {rollout}`"
        );
        let output = self.context.log_tail(Subject::Service).await;
        Some(Failure { reason: FailureReason::UnitFailed, detail, output })
    }
}
