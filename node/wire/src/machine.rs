//! Converts the messages about the whole machine: its lock and its passive services.

use rollcall_ident::{FEATURE_LEVEL, Fence, mask_secrets};
use rollcall_proto::v1;
use rollcall_steps::{
    LockClaim, LockOrder, LockPhase, LockProgress, MachineOrders, MachineReport, ServiceOrder, ServiceProgress, Stage,
};

const STAGES: [(Stage, v1::Stage, v1::LockPhase); 5] = [
    (Stage::Ready, v1::Stage::Ready, v1::LockPhase::Preparing),
    (Stage::Drain, v1::Stage::Drain, v1::LockPhase::Draining),
    (Stage::Act, v1::Stage::Act, v1::LockPhase::Running),
    (Stage::Verify, v1::Stage::Verify, v1::LockPhase::Verifying),
    (Stage::Undrain, v1::Stage::Undrain, v1::LockPhase::Finishing),
];

/// Converts the orders for the machine. An unknown phase or stage permits nothing.
#[must_use]
pub fn machine_orders(wire: Option<&v1::MachineOrders>) -> MachineOrders {
    let Some(wire) = wire else { return MachineOrders::default() };
    let sequence = wire.sequence.clone().unwrap_or_default();
    let services = sequence.services.iter().filter_map(|order| {
        let converted = ServiceOrder {
            fence: Fence(sequence.fence),
            stage: stage(order.stage()).unwrap_or(Stage::Act),
            skips_hook: order.skip_hook,
            soak_request: order.confirm,
            drained_under: Fence(order.drained_under),
            serves_again: order.serves_again,
        };
        Some((order.group.parse().ok()?, converted))
    });
    MachineOrders {
        lock: wire.lock.as_ref().map(lock_order),
        services: services.collect(),
        restored_at: Fence(sequence.restored_at),
    }
}

pub(crate) fn stage(wire: v1::Stage) -> Option<Stage> {
    STAGES.iter().find(|(_, known, _)| *known == wire).map(|(stage, ..)| *stage)
}

fn lock_order(wire: &v1::LockOrder) -> LockOrder {
    LockOrder {
        id: wire.id,
        phase: match wire.phase() {
            v1::LockPhase::TurningBack => LockPhase::TurningBack,
            v1::LockPhase::Revoked => LockPhase::Revoked,
            phase => STAGES.iter().find(|(.., it)| *it == phase).map_or(LockPhase::Waiting, |it| LockPhase::Held(it.0)),
        },
        fence: Fence(wire.fence),
        waiting_on: wire.waiting_on.clone(),
        is_overdue: wire.overdue,
        is_blocked: wire.blocked,
        is_uncovered: wire.uncovered,
    }
}

pub(crate) fn machine_report(number: u64, report: MachineReport) -> v1::MachineReport {
    let sequence = v1::SequenceReport {
        number,
        fence: report.fence.0,
        services: report.services.into_iter().map(service_progress).collect(),
        pending_reboot: report.pending_reboot.0,
        agent_level: FEATURE_LEVEL,
        unrecorded_drain: report.unrecorded_drain.0,
        skip_drain: report.claim.as_ref().is_some_and(|claim| claim.call.skips_drain),
    };
    v1::MachineReport { lock: report.claim.map(claim), sequence: Some(sequence) }
}

fn service_progress(progress: ServiceProgress) -> v1::ServiceProgress {
    let setback = progress.setback.as_ref();
    v1::ServiceProgress {
        group: progress.group.to_string(),
        stage: STAGES.iter().find(|(stage, ..)| *stage == progress.stage).map_or(0, |(_, wire, _)| (*wire).into()),
        done: progress.is_done,
        // The cluster names the hook itself.
        says: setback
            .map(|it| mask_secrets(it.text.trim_start_matches(&format!("hook {} ", it.hook.name()))))
            .unwrap_or_default(),
        failure: setback.and_then(|it| it.failure).map(|reason| reason.name().to_owned()).unwrap_or_default(),
    }
}

fn claim(LockClaim { call, progress }: LockClaim) -> v1::LockClaim {
    let progress = match progress {
        LockProgress::Requested => v1::LockProgress::Requested,
        LockProgress::Prepared => v1::LockProgress::Prepared,
        LockProgress::Drained => v1::LockProgress::Drained,
    };
    v1::LockClaim {
        id: call.id,
        purpose: mask_secrets(&call.purpose),
        progress: progress.into(),
        detail: mask_secrets(&call.detail),
    }
}
