//! What a peer does for agents of version 0.3, which neither mask secrets nor serve logs.

use rollcall_proto::v1;
use rollcall_proto::v1::log_service_client::LogServiceClient;
use rollcall_proto::v1::{log_entry, log_selection, report, step_report};

use crate::app_support::agent::{Identity, R2, Session, on_step, prefetched};
use crate::app_support::cluster::{Cluster, declare, start_rollout};

const GROUP: &str = "web.default";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_older_agent_has_its_reports_masked_and_is_named_as_too_old_for_logs() {
    let cluster = Cluster::steady(1).await;
    let peer = &cluster.peers[0];
    declare(peer, GROUP).await;
    let identity = Identity::new(1, GROUP);
    let hello = v1::Hello { agent_version: "0.3.0".to_owned(), ..identity.hello() };
    let mut session = Session::open(&peer.address, hello).await.unwrap();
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

    let source = Some(log_selection::Source::Service(v1::ServiceLog {}));
    let selection = v1::LogSelection { group: GROUP.to_owned(), source, follow: true, ..Default::default() };
    let request = v1::ReadLogsRequest { selection: Some(selection), ..Default::default() };
    let mut logs = LogServiceClient::new(peer.channel().await).read(request).await.unwrap().into_inner();
    let too_old = "its agent has version 0.3.0, and logs need 0.4; upgrade rollcall-node there";
    let entries = logs.message().await.unwrap().unwrap().entries;
    assert_eq!(entries[0].kind, Some(log_entry::Kind::Problem(too_old.to_owned())));
    assert_eq!(logs.message().await.unwrap(), None);
}
