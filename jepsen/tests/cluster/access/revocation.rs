//! Revocation and expiry end what is already open.

use std::time::Duration;

use rollcall_proto::v1;
use rollcall_tls::{Authority, CERTIFICATE_LIFETIME, InvitationKind, UnixTime};
use tokio::net::{TcpListener, TcpStream};
use tonic::transport::Endpoint;

use super::access_cluster::{AccessCluster, Client, end_of, reason, until};
use crate::support::PATIENCE;

#[tokio::test]
async fn revocation_ends_sessions_and_streams_on_every_peer() {
    let cluster = AccessCluster::secure(3).await;
    let (node, ann) = (cluster.node(1).await, cluster.person("ann --role viewer").await);
    let key = cluster.secret(InvitationKind::Key, "ci --role viewer").await.reveal();
    let bystander = cluster.tls(2, Some(&cluster.node(2).await)).await;
    let mut kept = bystander.session(2).await.unwrap();
    let session = cluster.tls(2, Some(&node)).await.session(1).await.unwrap();
    let mut watches = Vec::new();
    for peer in 0..3 {
        watches.push(cluster.tls(peer, Some(&ann)).await.watch().await.unwrap());
        watches.push(cluster.tls(peer, None).await.with_key(&key).watch().await.unwrap());
    }
    for command in [&format!("key revoke {}", node.key.id()), "user remove ann", "key revoke ci"] {
        cluster.admin(command).await;
    }
    for watch in watches {
        assert_eq!(end_of(watch).await, "key_revoked");
    }
    // The same entry closes the session in the state.
    let ended = end_of(session.incoming).await;
    assert!(matches!(ended.as_str(), "key_revoked" | "stale_session"), "{ended}");
    for peer in 0..3 {
        assert_eq!(cluster.tls(peer, Some(&node)).await.session(1).await.unwrap_err(), "key_revoked");
    }
    cluster.admin("cluster rotate-ca").await;
    assert!(!kept.next_certificate().await.chain.is_empty(), "the other node's session stays open");
}

#[tokio::test]
async fn revocation_closes_an_idle_connection() {
    let cluster = AccessCluster::secure(1).await;
    let ann = cluster.person("ann --role admin").await;
    let (relay, peer) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), cluster.processes.peers[0].grpc.clone());
    let endpoint = Endpoint::from_shared(format!("http://{}", relay.local_addr().unwrap())).unwrap();
    let relayed = tokio::spawn(async move {
        let (mut client, _) = relay.accept().await.unwrap();
        let _ = tokio::io::copy_bidirectional(&mut client, &mut TcpStream::connect(peer).await.unwrap()).await;
    });
    let client = Client::from(cluster.connector(Some(&ann)).await.channel(&endpoint));
    assert_eq!(client.outcome("Group/List", ()).await, "ok");
    cluster.admin("user role ann viewer").await;
    assert_eq!(client.outcome("Access/ListKeys", ()).await, "role_missing");
    assert!(!relayed.is_finished());
    cluster.admin("user remove ann").await;
    tokio::time::timeout(PATIENCE, relayed).await.expect("the connection stays open").unwrap();
}

#[tokio::test]
async fn expiry_ends_the_streams_of_people_and_bearer_keys() {
    let cluster = AccessCluster::secure(1).await;
    let (ann, authority) = (cluster.person("ann --role viewer").await, cluster.authority().await);
    // On a very slow machine the key expires before the stream opens.
    let end_of_watch = async |client: Client| match client.watch().await {
        Ok(stream) => end_of(stream).await,
        Err(refusal) => reason(refusal),
    };
    let key = cluster.secret(InvitationKind::Key, "ci --role viewer --ttl 2s").await.reveal();
    let expiring = ann.reissued(&authority, CERTIFICATE_LIFETIME - Duration::from_secs(3));
    let (program, person) = (cluster.tls(0, None).await.with_key(&key), cluster.tls(0, Some(&expiring)).await);
    let ends = tokio::join!(end_of_watch(program), end_of_watch(person));
    assert_eq!([ends.0, ends.1], ["key_expired", "certificate_expired"]);

    let self_made = ann.reissued(&Authority::generate(UnixTime::now()).unwrap(), Duration::ZERO);
    for (holder, expected) in [(expiring, "certificate_expired"), (self_made, "invalid_certificate"), (ann, "ok")] {
        assert_eq!(cluster.tls(0, Some(&holder)).await.outcome("Access/Renew", ()).await, expected);
    }
}

#[tokio::test]
#[ignore = "needs curl or grpcurl"]
async fn peer_without_a_leader_stops_serving_people_after_lost_after() {
    let mut cluster = AccessCluster::secure(2).await;
    let policy = v1::Policy { stale_after_ms: Some(6_000), lost_after_ms: Some(7_000), ..Default::default() };
    assert_eq!(cluster.local().outcome("Group/Apply", super::people::group("db.main", policy)).await, "ok");
    let ann = cluster.tls(0, Some(&cluster.person("ann --role viewer").await)).await;
    let node = cluster.tls(0, Some(&cluster.node(1).await)).await;
    let key = cluster.secret(InvitationKind::Key, "metrics --role viewer").await.reveal();
    let stale = || v1::ListGroupsRequest { options: Some(v1::ReadOptions { stale: true }), ..Default::default() };
    assert_eq!(ann.outcome("Group/List", stale()).await, "ok");

    cluster.processes.peers[1].kill().unwrap();
    until("stale reads end", async || ann.outcome("Group/List", stale()).await == "no_leader").await;
    assert_eq!(cluster.local().outcome("Group/List", stale()).await, "ok");
    // The alert advises a command that still works.
    let alerts = include_str!("../../../../coordinator/monitoring/alerts.yml");
    let advice = alerts.split("alert: RollcallNoLeader").nth(1).unwrap().split('`').nth(1).unwrap();
    let command = advice.strip_prefix("sudo rollcall ").unwrap().strip_suffix(" --local").unwrap();
    let output = cluster.admin_command(command).output().await.unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("no_leader"), "{output:?}");
    assert_eq!(cluster.curl(0, "https", "/metrics", &[&format!("Authorization: Bearer {key}")]).await.0, 200);
    assert!(node.session(1).await.is_err());

    cluster.processes.peers[1].start().unwrap();
    until("reads resume", async || ann.outcome("Group/List", stale()).await == "ok").await;
}
