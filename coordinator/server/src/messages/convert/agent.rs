//! Converts the messages of agent sessions.

use std::sync::Arc;

use rollcall_ident::{ClusterId, GroupName, NodeId, Revision, SessionEpoch};
use rollcall_proto::v1;
use rollcall_rollout::{
    CheckedStatus, Go, GroupOrders, Health, Hello, Instance, NodeReport, Orders, Phase, RebootLeave, Report,
    RolloutKind, ServiceStatus, StepEvent, StepOrder, StepReport, StepTimings,
};

use super::facts::{download_report, prefetch_report, service_facts};
use super::lock::{lock_claim, machine_orders, sequence_report};
use super::node::phase;
use super::task_session::{task_order, task_report, task_support};
use super::updates::{installation_report, parse_pending};
use super::{FieldError, optional, required};
use crate::messages::field::{Keep, masked};

/// BOUND: hook output stored in the log.
pub(super) const MAX_OUTPUT_BYTES: usize = 4 << 10;
/// BOUND: a one-line description.
pub(super) const MAX_DETAIL_BYTES: usize = 1 << 10;
/// BOUND: generated names, such as reasons, versions, machine ids and identity loci.
pub(super) const MAX_NAME_BYTES: usize = 256;
/// BOUND: labels per node. They are meant for zones and racks, not for data.
const MAX_LABELS: usize = 64;
/// BOUND: services per node.
pub(super) const MAX_SERVICES: usize = 256;

/// A hello, with what the agent knows of its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Greeting {
    /// `None` if the agent has never joined a cluster.
    pub cluster: Option<ClusterId>,
    /// The latest revision about this node that the agent knows.
    pub last: SessionEpoch,
    /// Who it is.
    pub hello: Hello,
    /// The `planned_stop_pid` of each service that has one.
    pub stops: Vec<(GroupName, u32)>,
    /// Services that were taken out of its config, but not retired.
    pub left_behind: Vec<GroupName>,
    /// The highest revision that it has from its cluster: of a session, a grant or its orders.
    pub known_revision: Revision,
}

/// Parses an agent's hello. `address` is where it connected from.
///
/// # Errors
/// Names the invalid field.
pub fn greeting(hello: v1::Hello, address: String) -> Result<Greeting, FieldError> {
    let v1::Hello {
        node_id,
        node_name,
        machine_id,
        identity_locus,
        boot_id,
        agent_version,
        labels,
        services,
        highest_fence,
        last_epoch,
        cluster_id,
        hosts_peer,
        left_behind,
        follows_peers: _,
        orders_revision,
    } = hello;
    at_most("labels", labels.len(), MAX_LABELS)?;
    at_most("services", services.len(), MAX_SERVICES)?;
    for (key, value) in &labels {
        short("labels", key)?;
        short("labels", value)?;
    }
    if identity_locus.is_empty() {
        return Err(FieldError::new("identity_locus", "is missing; without it a copied identity can't be detected"));
    }
    let stopped_pids: Vec<Option<u32>> =
        services.iter().map(|status| status.facts.as_ref()?.planned_stop_pid).collect();
    let hello = Hello {
        node: required("node_id", &node_id)?,
        name: required("node_name", &node_name)?,
        identity_locus: short("identity_locus", &identity_locus)?,
        machine_id: short("machine_id", &machine_id)?,
        hosts_peer: Some(short("hosts_peer", &hosts_peer)?).filter(|named| !named.is_empty()),
        boot_id: required("boot_id", &boot_id)?,
        agent_version: short("agent_version", &agent_version)?,
        address,
        labels: labels.into_iter().collect(),
        services: services.into_iter().map(service_status).collect::<Result<_, _>>()?,
        highest_fence: rollcall_ident::Fence(highest_fence),
    };
    let stops = hello
        .services
        .iter()
        .zip(stopped_pids)
        .filter_map(|(status, pid)| Some((status.group.clone(), pid?)))
        .collect();
    at_most("left_behind", left_behind.len(), MAX_SERVICES)?;
    let left_behind = left_behind.iter().map(|group| required("left_behind", group)).collect::<Result<_, _>>()?;
    let known_revision = Revision(last_epoch.max(highest_fence).max(orders_revision));
    Ok(Greeting {
        cluster: optional("cluster_id", &cluster_id)?,
        last: SessionEpoch(last_epoch),
        hello,
        stops,
        left_behind,
        known_revision,
    })
}

/// Converts a report to the form that the log has.
///
/// # Errors
/// Names the invalid field.
pub fn node_report(
    node: NodeId,
    epoch: SessionEpoch,
    kind: Option<v1::report::Kind>,
) -> Result<NodeReport, FieldError> {
    use v1::report::Kind;
    let report = match kind.ok_or_else(|| missing("kind"))? {
        Kind::Status(mut status) => {
            let confirmed = status.confirmed.map(Revision);
            let hook_says = masked(&status.hook_says, MAX_DETAIL_BYTES, Keep::Begin);
            let facts = status.facts.take();
            let checked = CheckedStatus { status: service_status(status)?, confirmed, hook_says };
            match facts {
                Some(facts) => Report::Described(checked, Box::new(service_facts(facts)?)),
                None => Report::Checked(checked),
            }
        }
        Kind::Step(step) => Report::Step(step_report(step)?),
        Kind::Prefetch(prefetch) => prefetch_report(prefetch)?,
        Kind::Download(download) => download_report(download)?,
        Kind::Machine(v1::MachineReport { lock, sequence }) => {
            let sequence = sequence.ok_or_else(|| missing("sequence"))?;
            at_most("services", sequence.services.len(), MAX_SERVICES)?;
            Report::Sequence(Box::new(sequence_report(sequence, lock.map(lock_claim).transpose()?)?))
        }
        Kind::TaskSupport(support) => Report::TaskSupport(task_support(support)?),
        Kind::Task(task) => task_report(task)?,
        Kind::Pending(pending) => Report::Pending(Arc::new(parse_pending(pending)?)),
        Kind::Losses(losses) => Report::Losses(super::patch::parse_losses(losses)?),
        Kind::Installed(installed) => installation_report(installed)?,
    };
    Ok(NodeReport { node, epoch, report })
}

fn service_status(status: v1::ServiceStatus) -> Result<ServiceStatus, FieldError> {
    let health = health(status.health())?;
    let v1::ServiceStatus {
        group,
        release,
        instance: process,
        health: _,
        health_detail,
        primary,
        priority,
        prefetched: _,
        confirmed: _,
        hook_says: _,
        facts: _,
    } = status;
    Ok(ServiceStatus {
        group: required("group", &group)?,
        release: optional("release", &release)?,
        instance: process.map(instance).transpose()?,
        health,
        health_detail: masked(&health_detail, MAX_DETAIL_BYTES, Keep::Begin),
        primary,
        priority,
    })
}

fn instance(instance: v1::Instance) -> Result<Instance, FieldError> {
    let v1::Instance { pid, start_time, boot_id, release } = instance;
    Ok(Instance {
        pid,
        start_time,
        boot_id: required("instance.boot_id", &boot_id)?,
        release: required("instance.release", &release)?,
    })
}

fn health(health: v1::Health) -> Result<Health, FieldError> {
    match health {
        v1::Health::Healthy => Ok(Health::Healthy),
        v1::Health::Warning => Ok(Health::Warning),
        v1::Health::Critical => Ok(Health::Critical),
        v1::Health::Unknown => Ok(Health::Unknown),
        v1::Health::Unprovisioned => Ok(Health::Unprovisioned),
        v1::Health::Unspecified => Err(missing("health")),
    }
}

fn step_report(report: v1::StepReport) -> Result<StepReport, FieldError> {
    let v1::StepReport { group, rollout_id, fence, attempt, event } = report;
    Ok(StepReport {
        group: required("group", &group)?,
        rollout: required("rollout_id", &rollout_id)?,
        fence: rollcall_ident::Fence(fence),
        attempt,
        event: step_event(event.ok_or_else(|| missing("event"))?)?,
    })
}

fn step_event(event: v1::step_report::Event) -> Result<StepEvent, FieldError> {
    use v1::step_report::Event;
    Ok(match event {
        Event::Accepted(v1::Accepted {}) => StepEvent::Accepted,
        Event::Prepared(v1::Prepared {}) => StepEvent::Prepared,
        Event::Drained(v1::Drained {}) => StepEvent::Drained,
        Event::Stopped(v1::Stopped { killed }) => StepEvent::Stopped { killed },
        Event::Installed(v1::Installed { hook_ran }) => StepEvent::Installed { hook_ran },
        Event::RebootBegun(v1::RebootBegun { boot_id, asked_for: _, waits }) => {
            let boot_id = required("boot_id", &boot_id)?;
            if waits { StepEvent::RebootWanted { boot_id } } else { StepEvent::RebootBegun { boot_id } }
        }
        Event::Started(v1::Started { instance: process }) => {
            StepEvent::Started { instance: instance(process.ok_or_else(|| missing("instance"))?)? }
        }
        Event::Finished(v1::Finished { total_us, hooks_us, service_us, soak_us }) => {
            StepEvent::Finished { timings: StepTimings { total_us, hooks_us, service_us, soak_us } }
        }
        Event::TurnedBack(v1::TurnedBack {}) => StepEvent::TurnedBack,
        Event::Failed(failed) => {
            let phase = failed_phase(failed.phase())?;
            let v1::Failed { phase: _, reason, detail, output } = failed;
            StepEvent::Failed {
                phase,
                reason: short("reason", &reason)?,
                detail: masked(&detail, MAX_DETAIL_BYTES, Keep::Begin),
                output: masked(&output, MAX_OUTPUT_BYTES, Keep::End),
            }
        }
    })
}

fn failed_phase(phase: v1::Phase) -> Result<Phase, FieldError> {
    match phase {
        v1::Phase::Queued => Ok(Phase::Queued),
        v1::Phase::Granted => Ok(Phase::Granted),
        v1::Phase::Preparing => Ok(Phase::Preparing),
        v1::Phase::Draining => Ok(Phase::Draining),
        v1::Phase::Stopping => Ok(Phase::Stopping),
        v1::Phase::Installing => Ok(Phase::Installing),
        v1::Phase::Rebooting => Ok(Phase::Rebooting),
        v1::Phase::Starting => Ok(Phase::Starting),
        v1::Phase::Verifying => Ok(Phase::Verifying),
        v1::Phase::Succeeded => Ok(Phase::Succeeded),
        v1::Phase::Failed => Ok(Phase::Failed),
        v1::Phase::Skipped => Ok(Phase::Skipped),
        v1::Phase::Unspecified => Err(missing("phase")),
    }
}

/// Converts a node's current orders.
pub fn orders(orders: &Orders) -> v1::Orders {
    v1::Orders {
        revision: orders.revision.0,
        groups: orders.groups.iter().map(group_orders).collect(),
        highest_fence: orders.highest_fence.0,
        machine: Some(machine_orders(&orders.machine)),
        assignments: Some(super::assignment::assignment_orders(&orders.assignments)),
        feature_level: orders.feature_level,
        tasks: orders.tasks.iter().map(task_order).collect(),
        block_updaters: orders.blocks_updaters,
    }
}

fn group_orders(orders: &GroupOrders) -> v1::GroupOrders {
    let GroupOrders { group, package, prefetch, step, on_warning, success_threshold, failure_threshold, .. } = orders;
    let GroupOrders { check_request, recheck_request, hooks_from, .. } = orders;
    let digest = prefetch.as_ref().and_then(|prefetch| prefetch.digest);
    let config = prefetch.as_ref().and_then(|prefetch| prefetch.config.clone());
    let report_to = prefetch.as_ref().and_then(|prefetch| prefetch.report_to);
    v1::GroupOrders {
        check_request: check_request.unwrap_or_default().0,
        stays_drained: orders.stays_drained,
        closes_releases: orders.closes_releases,
        recheck_request: recheck_request.unwrap_or_default().0,
        hooks_from: hooks_from.as_ref().map(|lender| lender.release.to_string()).unwrap_or_default(),
        hooks_digest: hooks_from.as_ref().and_then(|lender| Some(lender.digest?.to_string())).unwrap_or_default(),
        hooks_config: hooks_from.as_ref().and_then(|lender| lender.config.clone()).unwrap_or_default(),
        prefetch_rollout_id: report_to.map(|(rollout, _)| rollout.to_string()).unwrap_or_default(),
        progress_interval_ms: report_to.map_or(0, |(_, interval)| interval.0),
        prefetch_awaits_approval: prefetch.as_ref().is_some_and(|prefetch| prefetch.awaits_approval),
        knows_swaps: prefetch.is_some(),
        may_swap: prefetch.as_ref().is_some_and(|prefetch| prefetch.may_swap),
        group: group.to_string(),
        package: package.as_ref().map(ToString::to_string).unwrap_or_default(),
        prefetch: prefetch.as_ref().map(|prefetch| prefetch.release.to_string()).unwrap_or_default(),
        prefetch_digest: digest.map(|digest| digest.to_string()).unwrap_or_default(),
        prefetch_config: config.unwrap_or_default(),
        step: step.as_ref().map(step_order),
        on_warning: on_warning.to_string(),
        success_threshold: *success_threshold,
        failure_threshold: *failure_threshold,
        known: package.is_some(),
    }
}

fn step_order(order: &StepOrder) -> v1::StepOrder {
    let StepOrder { rollout, kind, fence, attempt, from, to, digest, config, go, .. } = order;
    let StepOrder { cut_drain, phase: at, max_reboots, reboots, confirm, kill, skip_hooks, reboot, .. } = order;
    let go = match go {
        Go::Prepare => v1::Go::Prepare,
        Go::Drain => v1::Go::Drain,
        Go::Replace => v1::Go::Replace,
        Go::Finish => v1::Go::Finish,
        Go::TurnBack => v1::Go::TurnBack,
    };
    let reason = match kind {
        RolloutKind::Update => "update",
        RolloutKind::Rollback => "rollback",
        RolloutKind::CatchUp => "catch-up",
        RolloutKind::Restart => "restart",
        RolloutKind::Reboot => "reboot",
        RolloutKind::Reload => "reload",
        RolloutKind::Finalize => "finalize",
    };
    v1::StepOrder {
        rollout_id: rollout.to_string(),
        fence: fence.0,
        attempt: *attempt,
        from: from.as_ref().map(ToString::to_string).unwrap_or_default(),
        to: to.to_string(),
        digest: digest.map(|digest| digest.to_string()).unwrap_or_default(),
        go: go.into(),
        reason: reason.to_owned(),
        max_reboots: *max_reboots,
        reboots: *reboots,
        phase: phase(*at).into(),
        config: config.clone().unwrap_or_default(),
        cut_drain: *cut_drain,
        confirm: confirm.map_or(0, |asked| asked.0),
        kill: *kill,
        skip_hooks: *skip_hooks,
        guards: order.guards.as_ref().map(|accepted| v1::TurnGuards { accept: accepted.names(), suspects: Vec::new() }),
        reboot: match reboot {
            RebootLeave::NotNeeded => v1::RebootLeave::Unspecified,
            RebootLeave::ToBeAsked => v1::RebootLeave::Awaited,
            RebootLeave::Granted => v1::RebootLeave::Granted,
            RebootLeave::Refused => v1::RebootLeave::Refused,
        }
        .into(),
    }
}

pub(super) fn missing(field: &str) -> FieldError {
    FieldError::new(field, "is missing, or of a newer version")
}

pub(super) fn short(field: &str, text: &str) -> Result<String, FieldError> {
    at_most(field, text.len(), MAX_NAME_BYTES)?;
    Ok(text.to_owned())
}

pub(super) fn at_most(field: &str, given: usize, limit: usize) -> Result<(), FieldError> {
    if given <= limit { Ok(()) } else { Err(FieldError::new(field, format!("{given} are too many; at most {limit}"))) }
}
