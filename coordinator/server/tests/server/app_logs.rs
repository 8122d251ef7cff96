//! A peer masks what an agent reports, whatever the agent has masked itself.

use rollcall_proto::v1;
use rollcall_proto::v1::{report, step_report};

use crate::app_support::agent::{Identity, R2, Session, on_step, prefetched};
use crate::app_support::cluster::{Cluster, declare, start_rollout};

const GROUP: &str = "web.default";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn peer_masks_the_secrets_in_reports() {
    let cluster = Cluster::steady(1).await;
    let peer = &cluster.peers[0];
    declare(peer, GROUP).await;
    let identity = Identity::new(1, GROUP);
    let mut session = Session::open(&peer.address, identity.hello()).await.unwrap();
    session.beat();

    let leak = |place: &str| format!("{place}: postgres://app:sesame@db");
    start_rollout(peer, GROUP, R2).await;
    session.orders_until(|orders| orders.prefetch == R2).await;
    session.report(prefetched(GROUP, R2)).await;
    let orders = session.orders_until(|orders| orders.step.is_some()).await;
    let failed = v1::Failed {
        phase: v1::Phase::Preparing.into(),
        reason: "hook_failed".to_owned(),
        detail: leak("detail"),
        output: leak("output"),
    };
    session.report(on_step(&orders, step_report::Event::Failed(failed))).await;
    let critical =
        v1::ServiceStatus { health: v1::Health::Critical.into(), health_detail: leak("health"), ..identity.status() };
    session.report(report::Kind::Status(critical)).await;
    let events = peer.events().await.list(v1::ListEventsRequest::default()).await.unwrap().into_inner();
    let stored = format!("{events:?} {:?}", peer.group(GROUP).await);
    for place in ["detail", "output", "health"] {
        assert!(stored.contains(&format!("{place}: postgres://app:***@db")), "{place}: {stored}");
    }
    assert!(!stored.contains("sesame"), "{stored}");
}
