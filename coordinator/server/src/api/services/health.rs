//! `grpc.health.v1`: whether this peer serves.

use std::time::Duration;

use rollcall_rollout::State;
use tokio::sync::watch;
use tokio::time::sleep;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

use crate::consensus::raft::Consensus;
use crate::consensus::serving::Condition;

/// Catches a peer that hears the leader but falls behind. A check costs one round of heartbeats and no log entry.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Keeps `reporter` up to date, for the process and each of `services`, for as long as the peer lives.
pub async fn report_health(
    reporter: HealthReporter,
    services: Vec<&'static str>,
    mut running: watch::Receiver<Option<Consensus>>,
) {
    report(&reporter, &services, ServingStatus::NotServing).await;
    let Ok(running) = running.wait_for(Option::is_some).await.map(|running| running.clone()) else { return };
    let Some(consensus) = running else { return };
    if !consensus.applied().wait_until(State::is_at_serving_level).await {
        return;
    }
    let (mut leadership, mut lost_term) = (consensus.leadership(), consensus.lost_term());
    loop {
        leadership.mark_unchanged();
        let status =
            if consensus.active_leader().is_some() && Condition::confirmed(&consensus).await == Condition::Serving {
                ServingStatus::Serving
            } else {
                ServingStatus::NotServing
            };
        report(&reporter, &services, status).await;
        let goes_on = tokio::select! {
            changed = leadership.changed() => changed.is_ok(),
            changed = lost_term.changed() => changed.is_ok(),
            () = sleep(CHECK_INTERVAL) => true,
        };
        if !goes_on {
            return report(&reporter, &services, ServingStatus::NotServing).await;
        }
    }
}

async fn report(reporter: &HealthReporter, services: &[&'static str], status: ServingStatus) {
    for service in services.iter().copied().chain([""]) {
        reporter.set_service_status(service, status).await;
    }
}
