//! Tests a leader change between the two steps of a voter change.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::EntryPayload;
use rollcall_coordinator::raft::{Consensus, Observers, Origin, Peer, PeerConfig, Tuning, for_tests};
use rollcall_coordinator::storage::types::Membership;
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep};
use tonic::transport::Server;

const PATIENCE: Duration = Duration::from_secs(30);

async fn start(disk: &std::path::Path) -> Peer {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    // Long timeouts prevent elections on a busy machine.
    let tuning =
        Tuning { election_min_ms: 60_000, election_max_ms: 90_000, leader_timeout_ms: 60_000, ..Tuning::default() };
    let config = PeerConfig {
        data_dir: disk.to_owned(),
        address,
        tuning,
        observers: Observers::default(),
        security: Default::default(),
    };
    let peer = Peer::start(config).await.unwrap();
    let incoming = tonic::transport::server::TcpIncoming::from(listener);
    tokio::spawn(Server::builder().add_service(peer.peer_service()).serve_with_incoming(incoming));
    peer
}

fn voter_sets(consensus: &Consensus) -> Vec<BTreeSet<u64>> {
    for_tests::membership(consensus).get_joint_config().clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn new_leader_finishes_an_interrupted_voter_change() {
    let disks = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let (first, second) = (start(disks[0].path()).await, start(disks[1].path()).await);
    rollcall_coordinator::init_bare_cluster(&first, &[second.address().to_owned()], Origin::coordinator("a test"))
        .await
        .unwrap();
    let (first, second) = (first.consensus().unwrap(), second.consensus().unwrap());
    let both = BTreeSet::from([first.peer_id().0, second.peer_id().0]);
    assert_eq!(voter_sets(&first), std::slice::from_ref(&both));

    // Append only the joint configuration.
    let membership = for_tests::membership(&first);
    let nodes = membership.nodes().map(|(id, node)| (*id, node.clone())).collect::<std::collections::BTreeMap<_, _>>();
    let joint = Membership::new(vec![BTreeSet::from([first.peer_id().0]), both.clone()], nodes).unwrap();
    for_tests::openraft(&first).append_membership(joint, EntryPayload::Blank, []).await.unwrap();
    assert_eq!(voter_sets(&first).len(), 2);

    first.transfer_leader(second.peer_id()).await.unwrap();
    let deadline = Instant::now() + PATIENCE;
    while voter_sets(&first) != std::slice::from_ref(&both) {
        assert!(Instant::now() < deadline, "{:?}", voter_sets(&first));
        sleep(Duration::from_millis(5)).await;
    }
    first.shutdown().await;
    second.shutdown().await;
}
