//! Locks, and the sequence of a disruption.

use rollcall_ident::Fence;
use rollcall_proto::v1;
use rollcall_rollout::{
    LockClaim, LockOrder, LockPhase, LockProgress, MachineOrders, SequenceOrder, SequenceReport, ServiceProgress,
    Stage, State, lock_waits_for,
};

use super::{FieldError, moment};
use crate::messages::field::{Keep, masked, required};

/// BOUND: each text of a claim.
const MAX_TEXT_BYTES: usize = 512;

/// The locks that nodes hold or wait for.
pub fn locks(state: &State) -> Vec<v1::Lock> {
    let current = state.locks().iter().filter(|(_, lock)| lock.phase != LockPhase::Revoked);
    current
        .filter_map(|(id, lock)| Some((state.nodes().get(id)?, lock)))
        .map(|(node, lock)| v1::Lock {
            node_id: node.id.to_string(),
            node_name: node.name.to_string(),
            groups: node.services.keys().map(ToString::to_string).collect(),
            purpose: lock.claim.purpose.clone(),
            phase: lock.phase.to_string(),
            fence: lock.grant.map_or(0, |(fence, _)| fence.0),
            requested_at: Some(moment(lock.requested_at)),
            granted_at: lock.grant.map(|(_, at)| moment(at)),
            waiting_on: lock_waits_for(state, node, lock),
            overdue: lock.is_overdue,
        })
        .collect()
}

pub(super) fn lock_claim(claim: v1::LockClaim) -> Result<LockClaim, FieldError> {
    let progress = match claim.progress() {
        v1::LockProgress::Requested => LockProgress::Requested,
        v1::LockProgress::Prepared => LockProgress::Prepared,
        v1::LockProgress::Drained => LockProgress::Drained,
        v1::LockProgress::Ended => LockProgress::Ended,
        v1::LockProgress::Unspecified => return Err(FieldError::new("progress", "is missing, or of a newer version")),
    };
    let [purpose, detail] = [claim.purpose, claim.detail].map(|text| masked(&text, MAX_TEXT_BYTES, Keep::Begin));
    Ok(LockClaim { id: claim.id, purpose, progress, detail })
}

pub(super) fn machine_orders(orders: &MachineOrders) -> v1::MachineOrders {
    v1::MachineOrders { lock: orders.lock.as_deref().map(lock_order), sequence: Some(sequence_order(&orders.sequence)) }
}

const STAGES: [(Stage, v1::Stage); 5] = [
    (Stage::Ready, v1::Stage::Ready),
    (Stage::Drain, v1::Stage::Drain),
    (Stage::Act, v1::Stage::Act),
    (Stage::Verify, v1::Stage::Verify),
    (Stage::Undrain, v1::Stage::Undrain),
];

pub(super) fn stage(stage: Stage) -> v1::Stage {
    STAGES.into_iter().find(|(known, _)| *known == stage).map_or(v1::Stage::Unspecified, |(_, wire)| wire)
}

fn sequence_order(order: &SequenceOrder) -> v1::SequenceOrder {
    let services = order.services.iter().map(|service| v1::ServiceOrder {
        group: service.group.to_string(),
        stage: stage(service.stage).into(),
        skip_hook: service.skips_hook,
        confirm: service.confirm.map_or(0, |asked| asked.0),
        drained_under: service.drained_under.0,
        serves_again: service.serves_again,
    });
    let restored_at = order.restored_at.unwrap_or_default().0;
    v1::SequenceOrder { fence: order.fence.0, services: services.collect(), restored_at }
}

pub(super) fn sequence_report(
    report: v1::SequenceReport,
    claim: Option<LockClaim>,
) -> Result<SequenceReport, FieldError> {
    Ok(SequenceReport {
        number: report.number,
        claim,
        skips_drain: report.skip_drain,
        fence: Fence(report.fence),
        services: report.services.into_iter().map(service_progress).collect::<Result<_, _>>()?,
        pending_reboot: Fence(report.pending_reboot),
        agent_level: report.agent_level,
        unrecorded_drain: Fence(report.unrecorded_drain),
    })
}

fn service_progress(progress: v1::ServiceProgress) -> Result<ServiceProgress, FieldError> {
    let known = STAGES.into_iter().find(|(_, wire)| *wire == progress.stage());
    let (stage, _) = known.ok_or_else(|| FieldError::new("stage", "is missing, or of a newer version"))?;
    let [says, failure] = [progress.says, progress.failure].map(|text| masked(&text, MAX_TEXT_BYTES, Keep::Begin));
    let failure = Some(failure).filter(|name| !name.is_empty());
    Ok(ServiceProgress { group: required("group", &progress.group)?, stage, is_done: progress.done, says, failure })
}

fn lock_order(order: &LockOrder) -> v1::LockOrder {
    let phase = match order.phase {
        LockPhase::Waiting => v1::LockPhase::Waiting,
        LockPhase::Preparing => v1::LockPhase::Preparing,
        LockPhase::Draining => v1::LockPhase::Draining,
        LockPhase::Running => v1::LockPhase::Running,
        LockPhase::Verifying => v1::LockPhase::Verifying,
        LockPhase::Finishing => v1::LockPhase::Finishing,
        LockPhase::TurningBack => v1::LockPhase::TurningBack,
        LockPhase::Revoked => v1::LockPhase::Revoked,
    };
    v1::LockOrder {
        id: order.id,
        phase: phase.into(),
        fence: order.fence.map_or(0, |fence| fence.0),
        waiting_on: order.waiting_on.clone(),
        confirm: order.confirm.map_or(0, |asked| asked.0),
        overdue: order.is_overdue,
        blocked: order.is_blocked,
        uncovered: order.is_uncovered,
    }
}
