//! Agents and peers that can't take part.

use rollcall_proto::v1;
use rollcall_proto::v1::report;
use rollcall_rollout::{Command, PeerFacts, Proposal};

use super::machine::Setup;
use super::rights::{admin, secure};
use super::{GROUP, assert_refused, drain, patch, plan, run, start, succeed};
use crate::app_support::agent::{Identity, Session};
use crate::app_support::cluster::{Cluster, TestPeer, declare};
use crate::app_support::eventually;
use crate::raft_support;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn older_agent_and_unmanaged_node_are_skipped_and_never_asked() {
    let cluster = Cluster::steady(1).await;
    let (peer, addresses) = (&cluster.peers[0], cluster.addresses());
    declare(peer, GROUP).await;
    let _current = Setup::new(1, GROUP).start(&addresses).await;
    let unmanaged = Setup { is_managed: false, ..Setup::new(2, GROUP) }.start(&addresses).await;
    let hello = v1::Hello { agent_version: "0.3.0".to_owned(), ..Identity::new(3, GROUP).hello() };
    let older = Session::open(&peer.address, hello).await.unwrap();
    older.beat();
    let expected = ["", "unmanaged", "agent_too_old"];

    let plans = plan(peer, patch(&[])).await.unwrap();
    assert_eq!(Vec::from_iter(plans.values().map(|machine| &machine.skipped)), expected);
    let done = succeed(peer, patch(&[])).await;
    assert_eq!(Vec::from_iter(done.steps.iter().map(|step| &step.skipped)), expected);
    assert_refused(start(peer, patch(&["web-[2-3]"])).await, "not_planned", "none of the machines");
    assert_refused(start(peer, drain(&["web-3"])).await, "drain_needs_agent", "rollcall node out web-3");
    let diary = unmanaged.diary();
    assert!(diary.queries.is_empty() && diary.jobs.is_empty(), "{diary:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_with_a_peer_of_level_6_refuses_tasks_and_logs_nothing_of_them() {
    // A peer without its services does not describe itself, so it stays at the level that it is given here.
    let mut bare = raft_support::Cluster::new(2, raft_support::quick()).await;
    let facts = PeerFacts { feature_level: 6, machine_id: String::new(), version: "0.3.0".to_owned() };
    let described = bare.peers.iter().map(|peer| Command::DescribePeer { peer: peer.id(), facts: facts.clone() });
    for command in described.chain((2..=6).map(|level| Command::RaiseFeatureLevel { level })) {
        bare.peers[0].propose(Proposal::internal(command)).await.unwrap().outcome.unwrap();
    }
    let stopped = bare.peers.pop().unwrap().stop().await;
    let peer = TestPeer::start_tuned(stopped.dir, &stopped.address, raft_support::quick()).await;
    let hello = Identity::new(1, GROUP).hello();
    let mut session =
        eventually("it has a leader", || async { Session::open(&peer.address, hello.clone()).await.ok() }).await;

    let too_low = "needs feature level 7, and the cluster is at 6";
    for request in [patch(&[]), run(&[]), drain(&["web-1"])] {
        assert_refused(plan(&peer, request.clone()).await, "invalid_argument", too_low);
        assert_refused(start(&peer, request).await, "invalid_argument", too_low);
    }
    let now = super::request(v1::job::Kind::RunNow(super::fstrim()), &[]);
    assert_refused(start(&peer, now).await, "invalid_argument", "run_now: needs feature level 8");
    assert_refused(start(&peer, super::keep_going(&[])).await, "invalid_argument", "keep_going: needs feature level 9");
    for report in [
        report::Kind::TaskSupport(v1::TaskSupport::default()),
        report::Kind::Task(v1::TaskReport::default()),
        report::Kind::Pending(v1::PendingUpdates::default()),
    ] {
        assert_eq!(session.report(report).await.message, "kind: needs feature level 7");
    }
    secure(&peer).await;
    let grant = Some(v1::Grant { roles: vec!["patcher".to_owned()], groups: Vec::new() });
    let key = v1::CreateKeyRequest { name: "timer".to_owned(), secret_hash: vec![1; 32], grant, ..Default::default() };
    assert_refused(admin(&peer).create_key(key).await, "invalid_argument", too_low);
}
