//! Builds the service's status from its inputs, and reports each change to the coordinator.

use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::{Feature, ReleaseIdent};
use rollcall_steps::{ServiceFacts, ServiceStatus};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::context::package_state::StaleView;
use crate::context::process_view::{Dependents, ProcessView};
use crate::context::service::ServiceContext;
use crate::host::systemd::LEFT_TO_PACEMAKER;
use crate::service::health::HealthView;
use crate::service::readers::starter_of_agent;

/// Begins the detail of a service whose `undrain` has not succeeded.
pub const STILL_DRAINED: &str = "it is still drained";

/// What changed in a status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    None,
    /// Only a message changed. Such reports are rate-limited, because checks often print changing numbers.
    Detail,
    Status,
}

impl Change {
    fn between(before: &ServiceStatus, now: &ServiceStatus) -> Self {
        let (detail, hook_says) = (before.detail.clone(), before.hook_says.clone());
        let wait_began_or_ended = before.hook_says.is_empty() != now.hook_says.is_empty()
            || before.detail.starts_with(STILL_DRAINED) != now.detail.starts_with(STILL_DRAINED);
        if now == before {
            Self::None
        } else if !wait_began_or_ended && (ServiceStatus { detail, hook_says, ..now.clone() }) == *before {
            Self::Detail
        } else {
            Self::Status
        }
    }
}

/// The inputs of a status.
pub(crate) struct Inputs {
    pub current: watch::Receiver<Option<ReleaseIdent>>,
    pub health: watch::Receiver<HealthView>,
    pub process: watch::Receiver<ProcessView>,
    pub prefetched: watch::Receiver<Option<ReleaseIdent>>,
    pub stale: watch::Receiver<StaleView>,
    /// What the target of the node's unfinished step says about its vote.
    pub target_voters: watch::Receiver<Option<u32>>,
    /// The last output line of a hook that asked to be retried.
    pub hook_says: watch::Receiver<String>,
    /// Why the service is still drained between steps. It stands in for an empty health detail.
    pub still_drained: watch::Receiver<String>,
    /// Incremented to report the status even if it has not changed.
    pub status_requests: watch::Receiver<u64>,
    /// The cluster's feature level.
    pub feature_level: watch::Receiver<u32>,
}

impl Inputs {
    fn status(&mut self, context: &ServiceContext) -> ServiceStatus {
        let release = self.current.borrow_and_update().clone();
        let health = self.health.borrow_and_update().clone();
        let prefetched = self.prefetched.borrow_and_update().clone().filter(|there| Some(there) != release.as_ref());
        let still_drained = self.still_drained.borrow_and_update().clone();
        let Dependents { units: dependents, groups: dependent_groups } =
            self.process.borrow_and_update().dependents.clone();
        let voters = effective_voters(health.facts.voters, *self.target_voters.borrow_and_update());
        // The last sample may be of the release that a step has just replaced.
        let sampled = health.instance.as_ref().map(|instance| &instance.release);
        let is_one_way = health.facts.is_one_way && sampled == release.as_ref();
        let planned_stop_pid = self.process.borrow().planned_stop_pid;
        let mut facts =
            ServiceFacts { dependents, dependent_groups, voters, is_one_way, planned_stop_pid, ..health.facts };
        if self.process.borrow().is_left_to_pacemaker {
            (facts.is_left_to_pacemaker, facts.cannot_drain) = (true, format!("its unit {LEFT_TO_PACEMAKER}"));
        }
        if Feature::PrivateReleases.is_in(*self.feature_level.borrow_and_update()) {
            let command = &self.process.borrow().unit_command;
            if context.unit.is_none() {
                facts.starter = starter_of_agent();
            } else if !command.words.is_empty() {
                facts.starter = command.starter();
            }
        }
        ServiceStatus {
            facts: self.stale.borrow_and_update().added_to(facts, health.instance.as_ref()),
            group: context.group.clone(),
            health: (release.is_some() || health.instance.is_some()).then_some(health.health),
            release,
            instance: health.instance,
            detail: if health.detail.is_empty() { still_drained } else { health.detail },
            primary: health.primary,
            priority: health.priority,
            prefetched,
            is_pending: health.is_pending,
            confirmed: health.confirmed,
            hook_says: self.hook_says.borrow_and_update().clone(),
        }
    }

    async fn changed(&mut self) -> Result<(), watch::error::RecvError> {
        tokio::select! {
            changed = self.current.changed() => changed,
            changed = self.health.changed() => changed,
            changed = self.process.changed() => changed,
            changed = self.prefetched.changed() => changed,
            changed = self.stale.changed() => changed,
            changed = self.target_voters.changed() => changed,
            changed = self.hook_says.changed() => changed,
            changed = self.still_drained.changed() => changed,
            changed = self.status_requests.changed() => changed,
            changed = self.feature_level.changed() => changed,
        }
    }
}

/// A target can waive the majority, because one or two voters could otherwise never be updated. It can also ask for one
/// if the running release says nothing.
pub(super) fn effective_voters(running: Option<u32>, target: Option<u32>) -> Option<u32> {
    if target == Some(0) { target } else { running.or(target) }
}

/// Publishes the status and puts each change into the outbox at once. If only a message changed, reports at most once
/// per health check interval.
pub(crate) async fn publish_status(
    context: Arc<ServiceContext>,
    mut inputs: Inputs,
    status: watch::Sender<ServiceStatus>,
) {
    let interval = Duration::from_millis(context.health_check_interval.0);
    let mut reported: Option<(ServiceStatus, Instant)> = None;
    let mut status_requests = *inputs.status_requests.borrow_and_update();
    loop {
        let now = inputs.status(&context);
        let requests = *inputs.status_requests.borrow_and_update();
        let due_at = match &reported {
            _ if now.is_pending => None,
            Some((before, at)) if requests == status_requests => match Change::between(before, &now) {
                Change::None => None,
                Change::Detail => Some(*at + interval),
                Change::Status => Some(Instant::now()),
            },
            _ => Some(Instant::now()),
        };
        status.send_replace(now.clone());
        if due_at.is_some_and(|at| at <= Instant::now()) {
            context.node.metrics.note_health(&context.group, now.health);
            context.node.outbox.push_status(now.clone());
            reported = Some((now, Instant::now()));
            status_requests = requests;
            continue;
        }
        // ORDER: after the outbox has the status. Only a changed message can still be missing.
        context.fresh_checks.reported.send_replace(inputs.health.borrow().answered);
        tokio::select! {
            changed = inputs.changed() => if changed.is_err() { return },
            () = until(due_at) => {}
        }
    }
}

/// Repeats a status with facts or a confirmed check in each session and at each new level. A hello has none.
pub(crate) async fn repeat_facts(context: Arc<ServiceContext>, status: watch::Receiver<ServiceStatus>) {
    let mut repeat_requests = context.node.outbox.repeat_requests();
    loop {
        repeat_requests.mark_unchanged();
        let now = status.borrow().clone();
        if (now.facts != ServiceFacts::default() || now.confirmed != 0) && !now.is_pending {
            context.node.outbox.push_status(now);
        }
        if repeat_requests.changed().await.is_err() {
            return;
        }
    }
}

async fn until(due_at: Option<Instant>) {
    match due_at {
        Some(at) => sleep_until(at).await,
        None => std::future::pending().await,
    }
}
