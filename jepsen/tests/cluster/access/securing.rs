//! The callers without a key while a cluster moves from open to secure.

use rollcall_harness::secure::output_of;
use rollcall_proto::v1;
use rollcall_proto::v1::enrol_request::Applicant;
use rollcall_tls::{Certificate, InvitationKind};

use super::access_cluster::{AccessCluster, Holder, applicant, end_of, until};

async fn without_key(cluster: &AccessCluster) -> Vec<String> {
    cluster.security().await.without_key.iter().map(|caller| format!("{} {}", caller.kind, caller.name)).collect()
}

#[tokio::test]
#[ignore = "needs curl or grpcurl"]
async fn finish_waits_for_every_caller_of_every_peer_and_then_refuses_plain_calls() {
    let cluster = AccessCluster::open(2).await;
    let plain = cluster.plain(1);
    let (mut session, watch) = (plain.session(1).await.unwrap(), plain.watch().await.unwrap());
    assert_eq!(session.welcome.security, None);
    drop(plain.session(2).await.unwrap());
    cluster.admin("cluster secure").await;
    let second_peer = format!("peer {}", cluster.status().await.peers[1].peer_id);
    assert_eq!(without_key(&cluster).await, [&second_peer, "node node-1", "node node-2"]);

    let invitation = cluster.secret(InvitationKind::Peer, "").await;
    output_of(cluster.processes.peers[1].command().arg("join"), &invitation.reveal()).await.unwrap();
    let offered = Certificate::from_der(&session.next_certificate().await.ca_certificate).unwrap();
    assert_eq!(offered.key_id, invitation.pin);
    let migrating = Applicant::Node(v1::NodeApplicant { last_epoch: session.welcome.epoch, ..applicant(1) });
    let node = cluster.tls(1, Some(&cluster.enrol(&Holder::unknown(), &[], migrating).await.unwrap())).await;
    assert_eq!(plain.session(1).await.unwrap_err(), "node_needs_key");
    cluster.admin("node allow-clear node-1").await;
    plain.session(1).await.unwrap();
    let _session = node.session(1).await.unwrap();
    until("the absent node is removed", async || cluster.try_admin("node remove node-2").await.is_ok()).await;

    for method in ["/grpc.health.v1.Health/Check", "Cluster/Status", "Access/ListKeys", "Group/Get"] {
        plain.outcome(method, ()).await;
    }
    for path in ["/", "/healthz", "/other"] {
        cluster.curl(1, "http", path, &[]).await;
    }
    assert_eq!(without_key(&cluster).await, [""; 0], "probes and failed calls don't count");
    assert_eq!(plain.outcome("Group/List", ()).await, "ok");
    assert_eq!(cluster.curl(1, "http", "/metrics", &[]).await.0, 200);
    assert_eq!(without_key(&cluster).await, ["scraper 127.0.0.1", "user 127.0.0.1"]);
    cluster.login("admin", "ann --role admin").await;
    assert_eq!(without_key(&cluster).await, ["scraper 127.0.0.1"]);
    assert_eq!(cluster.local().outcome("Access/FinishSecuring", ()).await, "callers_without_key");
    let key = cluster.secret(InvitationKind::Key, "metrics --role viewer").await.reveal();
    assert_eq!(cluster.curl(0, "https", "/metrics", &[&format!("Authorization: Bearer {key}")]).await.0, 200);

    cluster.admin("cluster secure --finish").await;
    assert_eq!(end_of(watch).await, "unauthenticated");
    for peer in 0..2 {
        let refusal = cluster.plain(peer).call::<_, ()>("Group/List", ()).await.unwrap_err();
        assert!(refusal.code() == tonic::Code::Unauthenticated && refusal.message().contains("`rollcall login`"));
        assert_eq!(cluster.curl(peer, "http", "/metrics", &[]).await.0, 401);
    }
}

#[tokio::test]
async fn forced_finish_ends_plain_sessions() {
    let cluster = AccessCluster::open(1).await;
    let session = cluster.plain(0).session(1).await.unwrap();
    cluster.admin("cluster secure").await;
    assert_eq!(cluster.local().outcome("Access/FinishSecuring", ()).await, "callers_without_key");
    cluster.admin("cluster secure --finish --force").await;
    assert_ne!(end_of(session.incoming).await, "ok");
    assert_eq!(cluster.plain(0).session(1).await.unwrap_err(), "unauthenticated");
}
