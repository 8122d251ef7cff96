//! The checks between fetching a release and disturbing the service: the unit, and the release's `preflight` hook.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rollcall_ident::ReleaseIdent;
use rollcall_packages::{Plan, Wish};
use rollcall_steps::{CheckedSwap, Hook, PackagePlan, PrefetchFor, ServiceStatus};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::context::service::{ServiceContext, new_token};
use crate::context::unit_record::UnitRecord;
use crate::host::disk::Journal;
use crate::host::process::Exit;
use crate::host::task::spawn;
use crate::service::driver::prepare_unit;
use crate::service::sample::read_voters;
use crate::service::status::effective_voters;
use crate::service::swap::{check_new_hooks, is_swap, runs_already};
use crate::tools::hooks::{HookEnd, HookReason, StepFacts};
use crate::tools::package_worker::{Question, Task, ask};
use crate::tools::releases::{FetchError, Release};

/// BOUND: the wait for the first sample with borrowed hooks.
const SAMPLE_LIMIT: Duration = Duration::from_secs(60);

/// BOUND: the time for a plan without a download, which may refresh the package lists.
const PLAN_LIMIT: Duration = Duration::from_secs(300);

/// What the checks of a release have found.
#[derive(Debug, Clone, Default)]
pub struct Readiness {
    /// Why the node could not go back after the update, or empty.
    pub no_way_back: String,
    /// What the release's system packages do to the machine.
    pub plan: PackagePlan,
    /// The release changes only the hooks, so the agent takes it without a step.
    pub swap: Option<CheckedSwap>,
}

/// Downloads the packages of `wish`, and runs the `preflight` hook. Returns `None` if there is neither. Dropping the future
/// kills both. The run is not journalled, because it must be repeatable.
pub async fn run_preflight(
    context: &Arc<ServiceContext>,
    release: &Release,
    reason: HookReason,
    step: Option<StepFacts>,
    wish: Option<Wish>,
) -> Option<HookEnd> {
    let run = context.bare_hook_run(release, Hook::Preflight, reason, step, new_token());
    let run = match wish.map(Task::Prepare).or_else(|| ServiceContext::resolve_task(release)) {
        Some(task) => Some(context.with_task(run, task, None)),
        None => release.hook(Hook::Preflight).map(|_| run),
    };
    let run = run.filter(|_| !release.ident.is_placeholder())?;
    let turn = Arc::clone(&context.preflight_turn).lock_owned().await;
    let cancel = CancellationToken::new();
    let _cancel_on_drop = cancel.clone().drop_guard();
    let task = spawn(async move {
        let _turn = turn;
        run.run_unless(cancel.cancelled()).await
    });
    match task.await {
        Ok(end) => Some(end),
        // The runtime is shutting down.
        Err(_) => std::future::pending().await,
    }
}

/// Checks a prefetched release, so that a problem on any node is known before the first one stops.
pub(crate) struct EarlyChecks {
    pub journal: Arc<Mutex<Journal>>,
    pub status: watch::Receiver<ServiceStatus>,
    pub target_voters: watch::Sender<Option<u32>>,
}

impl EarlyChecks {
    /// Before the approval, only the agent's own checks run, and it downloads no package.
    pub(super) async fn run(
        &self,
        context: &Arc<ServiceContext>,
        target: &ReleaseIdent,
        waiter: PrefetchFor,
    ) -> Result<Readiness, FetchError> {
        let rollout = Some(waiter.rollout);
        let state = self.journal.lock().unwrap_or_else(PoisonError::into_inner).state().clone();
        // A step runs these checks itself, and its `install` may be using the package manager now.
        if state.open_step().is_some_and(|step| !step.opened.reason.is_passive()) {
            return readiness(context, context.plan_prepared_for(rollout, target), None).await;
        }
        if let Some(unit) = &context.unit {
            prepare_unit(unit).await.map_err(FetchError::Unit)?;
        }
        let release = context.load(target)?;
        context.check_unit_runs(&release).await.map_err(FetchError::Unit)?;
        let mut swapping = None;
        let may_swap = context.unit.is_some() && release.pack().is_some();
        if may_swap {
            let status = self.status.clone().wait_for(|status| !status.is_pending).await.map(|status| status.clone());
            swapping = status.ok().filter(|status| is_swap(context, status, &release));
        }
        let wish = context.wish_of(&release, rollout).filter(|_| swapping.is_none());
        if waiter.awaits_approval {
            let Some(wish) = wish else { return Ok(Readiness::default()) };
            let plan = ask(Question::Plan(context.package_folders(), wish), PLAN_LIMIT).await;
            return readiness(context, Some(plan.map_err(FetchError::Preflight)?), None).await;
        }
        if swapping.is_some() {
            context.hand_over(&release);
        }
        let end = run_preflight(context, &release, HookReason::Start, None, wish).await;
        if let Some(end) = end.as_ref().filter(|end| end.exit != Exit::Code(0)) {
            return Err(FetchError::Preflight(end.summary(Hook::Preflight)));
        }
        if let Some(status) = swapping {
            check_new_hooks(context, &status, &release).await?;
            let swap = status.release.map(|from| CheckedSwap { from, to: target.clone() });
            return Ok(Readiness { swap, ..Readiness::default() });
        }
        let voters = read_voters(end.as_ref(), &release);
        self.target_voters.send_replace(voters);
        // ORDER: the cluster must know of the vote before the prefetch report lets the rollout begin.
        if voters.is_some() {
            let is_known = |status: &ServiceStatus| {
                !status.is_pending && status.facts.voters == effective_voters(status.facts.voters, voters)
            };
            let _ = self.status.clone().wait_for(is_known).await;
        }
        if state.current.as_ref().is_some_and(ReleaseIdent::is_placeholder) && !target.is_placeholder() {
            // ORDER: the cluster must know the health, the role and the sets before the prefetch report lets the rollout begin.
            borrow_hooks(context, &release).await?;
            if may_swap && runs_already(context, &release, context.plan_prepared_for(rollout, target).as_ref()).await {
                let swap = state.current.map(|from| CheckedSwap { from, to: target.clone() });
                return Ok(Readiness { swap, ..Readiness::default() });
            }
        }
        readiness(context, context.plan_prepared_for(rollout, target), end.as_ref()).await
    }
}

/// Lets the placeholder run the hooks of `lender`, and waits until the first sample with them is in the outbox.
pub(super) async fn borrow_hooks(context: &ServiceContext, lender: &Release) -> Result<(), FetchError> {
    context.hand_over(lender);
    UnitRecord::update(&context.layout, |record| record.hooks_from = Some(lender.ident.to_string()))?;
    let sampled = tokio::time::timeout(SAMPLE_LIMIT, context.fresh_checks.take_with_new_hooks()).await;
    sampled.map_err(|_| FetchError::Unit("the first health check has not ended yet".to_owned()))
}

async fn readiness(
    context: &ServiceContext,
    plan: Option<Plan>,
    hook: Option<&HookEnd>,
) -> Result<Readiness, FetchError> {
    let plan = plan.unwrap_or_default();
    let of_hook = hook.and_then(|end| end.output.status("no_way_back"));
    Ok(Readiness {
        no_way_back: plan.no_way_back.as_deref().or(of_hook).unwrap_or_default().to_owned(),
        plan: context.effects_of(&plan).await.map_err(FetchError::Unit)?,
        swap: None,
    })
}
