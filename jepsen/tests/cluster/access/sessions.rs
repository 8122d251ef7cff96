//! Sessions are bound to a node's key, and keep its certificate current.

use std::time::Duration;

use rollcall_proto::v1;
use rollcall_tls::{CERTIFICATE_LIFETIME, Chain, UnixTime};

use super::access_cluster::{AccessCluster, Holder, until};

#[tokio::test]
async fn key_opens_only_the_session_of_its_own_node() {
    let cluster = AccessCluster::secure(1).await;
    let client = cluster.tls(0, Some(&cluster.node(1).await)).await;
    cluster.node(2).await;
    for other in [2, 3] {
        assert_eq!(client.session(other).await.unwrap_err(), "wrong_node");
    }
    let before = UnixTime::now().as_secs();
    let security = client.session(1).await.unwrap().welcome.security.unwrap();
    assert!(security.chain.is_empty() && (before..=UnixTime::now().as_secs()).contains(&security.unix_time));
}

#[tokio::test]
async fn certificate_is_renewed_over_the_session() {
    let cluster = AccessCluster::secure(1).await;
    let (node, authority) = (cluster.node(1).await, cluster.authority().await);
    let expired = node.reissued(&authority, 4 * CERTIFICATE_LIFETIME);

    // The peer checks only a node's key, so two certificates can be spliced into one that lasts four seconds.
    let start = rollcall_tls::unix_time(UnixTime::now().as_secs() + 3_600);
    let starts_now = authority.issue(&node.key.public_key(), node.chain.first().subject.as_ref().unwrap(), &[], start);
    let ends_soon = node.reissued(&authority, CERTIFICATE_LIFETIME - Duration::from_secs(4)).chain;
    let (mut der, other) = (ends_soon.first().der.to_vec(), starts_now.unwrap().first().der.to_vec());
    let not_before = not_before_in(&der);
    der[not_before].copy_from_slice(&other[not_before_in(&other)]);
    let short_lived = Holder { chain: Chain::from_der([der]).unwrap(), ..node.clone() };

    for holder in [short_lived, expired, Holder::self_signed(node.key.clone())] {
        let mut session = cluster.tls(0, Some(&holder)).await.session(1).await.unwrap();
        let renewed = Chain::from_der(session.next_certificate().await.chain).unwrap();
        assert!(renewed.leads_to(authority.pin()) && renewed.first().renew_at() > UnixTime::now());
        assert_eq!((renewed.first().key_id, &renewed.first().subject), (node.key.id(), &node.chain.first().subject));
    }
}

/// Finds the first of the two UTC times in a DER certificate.
fn not_before_in(der: &[u8]) -> std::ops::Range<usize> {
    let start = der.windows(4).position(|tags| tags == [0x30, 30, 0x17, 13]).unwrap() + 4;
    start..start + 13
}

#[tokio::test]
async fn rotation_reaches_open_sessions_and_lists_who_has_not_followed() {
    let cluster = AccessCluster::secure(1).await;
    let (connected, away, person) =
        (cluster.node(1).await, cluster.node(2).await, cluster.person("ann --role viewer").await);
    let mut session = cluster.tls(0, Some(&connected)).await.session(1).await.unwrap();
    let rotated: v1::AuthorityResponse = cluster.local().call("Authority/Rotate", ()).await.unwrap();
    let assert_new = |chain: Vec<Vec<u8>>| {
        assert_eq!(Chain::from_der(chain).unwrap().issuers()[0].key_id.0[..], rotated.ca_pin);
    };
    let behind = async || -> Vec<_> {
        cluster.security().await.on_old_ca.into_iter().filter(|it| it.kind != "peer").map(|it| it.name).collect()
    };
    assert_new(session.next_certificate().await.chain);
    assert_eq!(behind().await, ["node-1", "node-2", "admin", "ann"]);

    let stored = v1::ChainStored { ca_pin: rotated.ca_pin.clone() };
    session.outgoing.send(v1::agent_message::Kind::ChainStored(stored)).await.unwrap();
    assert_new(
        cluster.tls(0, Some(&person)).await.call::<_, v1::RenewResponse>("Access/Renew", ()).await.unwrap().chain,
    );
    until("both have followed", async || behind().await == ["node-2", "admin"]).await;
    assert_new(cluster.tls(0, Some(&away)).await.session(2).await.unwrap().welcome.security.unwrap().chain);
}
