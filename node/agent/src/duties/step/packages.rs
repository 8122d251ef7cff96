//! What a step does in addition for system packages. Without a plan, none of this has an effect.

use std::sync::PoisonError;
use std::time::{Duration, Instant};

use rollcall_packages::{Error, Plan, Transactions};
use rollcall_steps::{Event, Failure, FailureReason, Hook, PackagePlan, Phase};

use super::engine::{Engine, failure};
use super::hooks::{Polled, hook_backoff};
use super::install::installs;
use crate::context::service::{ServiceContext, new_token};
use crate::host::disk::JournalError;
use crate::host::process::Exit;
use crate::host::task::spawn_blocking;
use crate::service::prefetch::{Fetched, report_readiness};
use crate::service::preflight::Readiness;
use crate::tools::hooks::{HookReason, HookRun, StepFacts};
use crate::tools::package_worker::{LOCK_PATIENCE, Task};
use crate::tools::releases::Release;

/// BOUND: the least time for taking an installation back, however short the limit of `install` is.
const LEAST_WAY_BACK_LIMIT: Duration = Duration::from_secs(600);

impl Engine {
    /// The plan that this step installs.
    pub(super) fn package_plan(&self) -> Option<Plan> {
        let step = self.open_step().filter(|step| installs(step) && !step.opened.reason.is_passive())?;
        self.context.plan_prepared_for(Some(step.opened.rollout), &step.opened.to)
    }

    /// Whether this rollback returns to versions that the release does not pin, because the machine had those before.
    pub(super) fn restores_other_versions(&self) -> bool {
        self.package_plan().is_some_and(|plan| plan.restores_other_versions)
    }

    pub(super) async fn effects(&self) -> Result<PackagePlan, Failure> {
        let effects = self.context.effects_of(&self.package_plan().unwrap_or_default()).await;
        effects.map_err(|problem| failure(FailureReason::UnitFailed, problem))
    }

    /// Tells the cluster if the plan differs from the one for which it has granted the step. It then turns the step back
    /// at commit point A, unless the scope stays the same.
    pub(super) async fn report_changed_plan(&self, fetched: Fetched) -> Result<(), Failure> {
        let (opened, plan) = (self.step().opened, self.effects().await?);
        let occasion = ServiceContext::occasion(Some(opened.rollout), &opened.to);
        let reported = self.context.packages.reported.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if plan != reported.filter(|(of, _)| *of == occasion).map(|(_, plan)| plan).unwrap_or_default() {
            let no_way_back = self.package_plan().and_then(|plan| plan.no_way_back).unwrap_or_default();
            let readiness = Ok((fetched, Readiness { no_way_back, plan, swap: None }));
            report_readiness(&self.context, &opened.to, opened.rollout, false, &readiness);
        }
        Ok(())
    }

    /// Takes the package manager's lock while the service still runs, and plans again if the machine has changed.
    /// Returns why the service must not stop.
    pub(super) async fn secure_package_plan(&mut self) -> Option<Failure> {
        let (begun, mut backoff) = (Instant::now(), hook_backoff());
        let permitted_moves = self.package_plan().map(|plan| plan.moved_groups).unwrap_or_default();
        while let Some(plan) = self.package_plan().filter(|_| !self.is_unit_blocked()) {
            let why = match self.lock_packages(plan).await {
                Ok(true) => break,
                Ok(false) => match self.plan_again().await {
                    Some(failure) => return Some(failure),
                    None => "the installed packages keep changing".to_owned(),
                },
                Err(Error::Busy(why)) => {
                    self.publish_hook_says(&why);
                    tokio::time::sleep(backoff.next_delay()).await;
                    why
                }
                Err(Error::Failed(why)) => return Some(failure(FailureReason::PackageUnavailable, why)),
            };
            if begun.elapsed() > LOCK_PATIENCE || self.is_end_ordered() {
                return Some(failure(FailureReason::PackageUnavailable, why));
            }
        }
        self.publish_hook_says("");
        let moves = self.package_plan().map(|plan| plan.moved_groups).unwrap_or_default();
        if let Some(group) = moves.iter().find(|group| !permitted_moves.contains(*group)) {
            let rollout = self.step().opened.rollout;
            let detail = format!(
                "the installed packages have changed, and the installation would now move {group} too. Run \
                 `rollcall rollout retry {rollout}`"
            );
            return Some(failure(FailureReason::PackageUnavailable, detail));
        }
        match self.effects().await {
            Ok(effects) => self.group_outside_scope(&effects).await,
            Err(failure) => Some(failure),
        }
    }

    /// Returns whether the plan is current. The engine then has the lock, if the plan needs it.
    async fn lock_packages(&mut self, plan: Plan) -> Result<bool, Error> {
        let folders = self.context.package_folders();
        let check = move || {
            let transactions = Transactions::open(folders)?;
            let lock = if plan.changes.is_empty() { Default::default() } else { transactions.manager().lock(None)? };
            Ok(transactions.is_current(&plan)?.then_some(lock))
        };
        let Ok(lock) = spawn_blocking(check).await else {
            // The runtime is shutting down.
            return std::future::pending().await;
        };
        let Some(lock) = lock? else { return Ok(false) };
        self.package_lock = lock.file;
        Ok(true)
    }

    /// Counts it as the step's own kill if the installation has killed the unit of another group.
    pub(super) async fn record_killed_neighbours(&mut self) -> Result<(), JournalError> {
        if self.package_plan().is_none() || self.step().old_gone != Some(false) {
            return Ok(());
        }
        if self.context.has_killed_a_neighbour().await {
            self.append(&[Event::OldInstanceGone { killed: true }]).await?;
        }
        Ok(())
    }

    async fn plan_again(&mut self) -> Option<Failure> {
        tracing::info!(group = %self.context.group, "the installed packages have changed; planning again");
        let polled = match self.target().await {
            Ok(release) => self.poll_preflight(&release).await,
            Err(failure) => Polled::Failed(failure),
        };
        match polled {
            Polled::Ready { .. } | Polled::Forced => None,
            Polled::Failed(failure) => Some(failure),
            Polled::Interrupted => {
                Some(failure(FailureReason::PackageUnavailable, "the installed packages have changed"))
            }
        }
    }

    /// A failure if the installation would take down a group that the cluster has not drained.
    async fn group_outside_scope(&self, effects: &PackagePlan) -> Option<Failure> {
        effects.affected_groups.first()?;
        let scope = self.context.node.sequencer.until(|sequence| sequence.machine.clone()).await.services;
        let group = effects.affected_groups.iter().find(|group| !scope.contains_key(*group))?;
        let rollout = self.step().opened.rollout;
        let detail = format!(
            "the packages also restart {group}, which this turn has not drained. Run `rollcall rollout retry {rollout}`"
        );
        Some(failure(FailureReason::UnitFailed, detail))
    }

    /// The work that precedes the target's `install` hook.
    pub(super) async fn install_task(&self, release: &Release) -> Option<Task> {
        match self.package_plan() {
            Some(plan) => Some(Task::Install(self.context.guarded_units(&plan).await)),
            // The plan is lost. The worker says so.
            None => (!release.manifest.packages.is_empty()).then(|| Task::Install(Default::default())),
        }
    }

    /// Takes back all that this step has installed, while the other services are still drained. Returns the result, for
    /// the message of a failure.
    pub(super) async fn take_packages_back(&mut self) -> Option<String> {
        let (step, plan) = (self.step(), self.package_plan().filter(|plan| !plan.changes.is_empty())?);
        let release = self.context.load(&step.opened.to).ok()?;
        let task = match release.manifest.rollback {
            true => Task::GoBack(plan.occasion.clone(), self.context.guarded_units(&plan).await),
            false => Task::StartOwedUnits,
        };
        // With the token of `install`, the next agent waits for this run after a crash.
        let token = step.hook.filter(|mark| mark.hook == Hook::Install).map_or_else(new_token, |mark| mark.token);
        let facts = Some(StepFacts::of(&step, Phase::Installing).reversed());
        let run =
            self.context.bare_hook_run(&release, Hook::Install, HookReason::Step(step.opened.reason), facts, token);
        let run = HookRun { timeout: run.timeout.max(LEAST_WAY_BACK_LIMIT), ..run };
        let run = self.context.with_task(run, task, self.package_lock.as_ref());
        let end = self.await_way_back(run.run()).await;
        Some(match (release.manifest.rollback, &end.exit) {
            (false, _) => "the packages stay as they are, because the release has rollback = false".to_owned(),
            (true, Exit::Code(0)) => match self.context.package_folders().differences(Some(&plan.occasion.rollout)) {
                differences if differences.is_empty() => "the previous packages are restored".to_owned(),
                differences => format!("the previous packages are restored, but {}", differences.join(", and ")),
            },
            (true, exit) => {
                let cause = end.last_line().map_or_else(|| exit.to_string(), str::to_owned);
                tracing::error!(group = %self.context.group, cause, "can't restore the previous packages");
                format!("the previous packages are NOT restored: {cause}")
            }
        })
    }

    /// The work that precedes the `install` hook of the former release, after a step has not worked.
    pub(super) async fn reinstall_task(&self, former: &Release) -> Option<Task> {
        if self.package_plan().is_some() || former.manifest.packages.is_empty() {
            return ServiceContext::resolve_task(former);
        }
        let mut wish = self.context.wish_of(former, None)?;
        wish.claims.clear();
        Some(Task::Reinstall(wish, self.context.guarded_units(&Plan::default()).await))
    }
}
