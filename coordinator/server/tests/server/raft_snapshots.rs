//! The snapshots that keep a start short.

use rollcall_coordinator::raft::{RaftStatus, Tuning};

use crate::raft_support::{Cluster, TestPeer, eventually, has_channel, quick, write};

/// Every entry makes the replay too long.
fn eager() -> Tuning {
    Tuning { longest_replay_ms: 0, keep_entries: 5, purge_batch: 1, ..quick() }
}

async fn await_snapshot_of_everything(peer: &TestPeer) -> RaftStatus {
    let covers_all = || Some(peer.consensus().status()).filter(|status| status.snapshot == status.applied);
    eventually("a snapshot covers the last entry", covers_all).await
}

async fn write_channels(peer: &TestPeer, numbers: std::ops::Range<u32>) {
    for number in numbers {
        peer.propose(write(&format!("channel-{number}"))).await.unwrap().outcome.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn raise_is_followed_by_a_snapshot_that_purges_nothing() {
    let tuning = Tuning { longest_replay_ms: u64::MAX, ..eager() };
    let cluster = Cluster::new(1, tuning).await;
    let peer = &cluster.peers[0];
    assert_eq!(peer.read().await.state.feature_level(), rollcall_ident::FEATURE_LEVEL);
    let raised = await_snapshot_of_everything(peer).await;

    write_channels(peer, 0..20).await;
    let later = peer.consensus().status();
    assert_eq!(later.snapshot, raised.snapshot);
    assert_eq!(later.log_entries, later.last_log.0 + 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_replay_is_followed_by_a_snapshot_from_which_the_peer_starts() {
    let mut cluster = Cluster::new(1, eager()).await;
    let peer = cluster.peers.remove(0);
    write_channels(&peer, 0..20).await;
    let before = await_snapshot_of_everything(&peer).await;
    assert_eq!(before.log_entries, before.last_log.0 + 1, "nothing is purged");

    let peer = peer.kill().await.restart().await;
    assert!(peer.consensus().status().snapshot >= before.snapshot);
    assert!(has_channel(&peer.read().await, "channel-19"));
    assert_eq!(peer.consensus().history().bounds().floor.0, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn peer_that_restarts_often_still_purges_its_log() {
    let mut cluster = Cluster::new(1, Tuning { snapshot_every: 40, ..eager() }).await;
    let mut peer = cluster.peers.remove(0);
    for round in 0..4 {
        write_channels(&peer, round * 15..(round + 1) * 15).await;
        await_snapshot_of_everything(&peer).await;
        peer = peer.stop().await.restart().await;
    }
    write_channels(&peer, 60..62).await;
    eventually("the log is purged", || (peer.consensus().status().log_entries < 50).then_some(())).await;
}
