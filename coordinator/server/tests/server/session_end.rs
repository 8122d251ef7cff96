//! Tests that sessions end cleanly and that no report is lost when they do.

use rollcall_proto::v1;
use rollcall_proto::v1::{agent_message, report, step_report};

use crate::app_support::agent::{Identity, NoSession, R2, Session, on_step, prefetched, to_peer};
use crate::app_support::cluster::{Cluster, declare, start_rollout};
use crate::app_support::eventually;
use crate::app_support::follow::Follower;

const GROUP: &str = "web.default";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agent_of_a_killed_host_reconnects_without_departing() {
    let mut cluster = Cluster::of(3).await;
    declare(&cluster.peers[0], GROUP).await;
    let leader = cluster.leader().await;
    let (host, other) = ((leader + 1) % 3, (leader + 2) % 3);
    let peers = [host, other].map(|peer| cluster.peers[peer].address.clone()).to_vec();
    let agent = Follower::start(Identity::new(1, GROUP), peers.clone());
    eventually("the session", || async { (agent.hosts().len() == 1).then_some(()) }).await;

    cluster.peers[host].kill();
    eventually("a session elsewhere", || async { (agent.hosts().len() == 2).then_some(()) }).await;
    assert_eq!(agent.hosts(), peers);
    let node = eventually("the new host is recorded", || async {
        let node = cluster.peers[leader].node("web-1").await;
        (node.host_peer_id == cluster.peers[other].peer_id()).then_some(node)
    })
    .await;
    assert_eq!(node.presence, "present");

    // Restarting the killed peer does not affect the session that moved.
    cluster.restart(host).await;
    eventually("the peer serves again", || async {
        (cluster.peers[host].status().await.condition == "serving").then_some(())
    })
    .await;
    assert_eq!(cluster.peers[host].node("web-1").await.session_epoch, node.session_epoch);
    let kinds = event_kinds(&cluster, leader).await;
    assert!(!kinds.iter().any(|kind| kind == "node_departed"), "{kinds:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restarted_host_closes_its_previous_sessions() {
    let mut cluster = Cluster::of(3).await;
    let host = (cluster.leader().await + 1) % 3;
    let session = Session::open(&cluster.peers[host].address, Identity::new(1, GROUP).hello()).await.unwrap();
    cluster.peers[host].kill();
    drop(session);
    cluster.restart(host).await;
    let node = eventually("the node is away", || async {
        let node = cluster.peers[host].node("web-1").await;
        (node.presence == "away").then_some(node)
    });
    assert_eq!(node.await.host_peer_id, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_closes_the_sessions_of_a_dead_peer() {
    let mut cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    let host = (leader + 1) % 3;
    let session = Session::open(&cluster.peers[host].address, Identity::new(1, GROUP).hello()).await.unwrap();
    cluster.peers[host].kill();
    drop(session);
    eventually("the node is away", || async {
        (cluster.peers[leader].node("web-1").await.presence == "away").then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disconnected_peer_hosts_no_sessions_until_it_reconnects() {
    let mut cluster = Cluster::of(3).await;
    let host = (cluster.leader().await + 1) % 3;
    let (address, hello) = (cluster.peers[host].address.clone(), Identity::new(1, GROUP).hello());
    let mut session = Session::open(&address, hello.clone()).await.unwrap();
    session.beat();
    let others = [(host + 1) % 3, (host + 2) % 3];
    others.iter().for_each(|other| cluster.peers[*other].kill());
    let status = end_of(&mut session).await;
    assert_eq!(crate::app_support::reason(&status), "no_leader", "{status:?}");
    match Session::open(&address, hello.clone()).await {
        Err(NoSession::Failed(status)) => assert_eq!(crate::app_support::reason(&status), "no_leader", "{status:?}"),
        Err(NoSession::Refused(refused)) => panic!("{refused:?}"),
        Ok(_) => panic!("welcome"),
    }
    for other in others {
        cluster.restart(other).await;
    }
    eventually("the peer accepts sessions again", || async { Session::open(&address, hello.clone()).await.ok() }).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_or_ended_session_is_closed() {
    let cluster = Cluster::of(1).await;
    let peer = &cluster.peers[0];
    // The stream stays open but carries no heartbeats.
    let mut silent = Session::open(&peer.address, Identity::new(1, GROUP).hello()).await.unwrap();
    let status = end_of(&mut silent).await;
    assert_eq!(status.code(), tonic::Code::DeadlineExceeded, "{status:?}");
    let ended = Session::open(&peer.address, Identity::new(2, GROUP).hello()).await.unwrap();
    drop(ended);
    for name in ["web-1", "web-2"] {
        eventually("the node is away", || async { (peer.node(name).await.presence == "away").then_some(()) }).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_session_of_the_same_disk_ends_the_first() {
    let cluster = Cluster::steady(3).await;
    let identity = Identity::new(1, GROUP);
    let mut first = Session::open(&cluster.peers[1].address, identity.hello()).await.unwrap();
    first.beat();
    let second = Session::open(&cluster.peers[2].address, identity.hello()).await.unwrap();
    second.beat();
    assert!(second.welcome.epoch > first.welcome.epoch);
    let status = end_of(&mut first).await;
    assert_eq!(crate::app_support::reason(&status), "stale_session", "{status:?}");
    assert_eq!(cluster.peers[0].node("web-1").await.session_epoch, second.welcome.epoch);
}

/// The network can delay a hello for any length of time.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hello_from_before_the_latest_session_is_refused() {
    let cluster = Cluster::steady(3).await;
    let identity = Identity::new(1, GROUP);
    let session = Session::open(&cluster.peers[0].address, identity.hello()).await.unwrap();
    session.beat();
    let (address, epoch) = (&cluster.peers[1].address, session.welcome.epoch);
    let late = v1::Hello { last_epoch: epoch - 1, ..identity.hello() };
    let Err(NoSession::Refused(refused)) = Session::open_once(address, late.clone()).await else { panic!("welcome") };
    assert_eq!((refused.reason.as_str(), refused.retry, refused.revision), ("stale_hello", true, epoch));
    assert_eq!(cluster.peers[2].node("web-1").await.session_epoch, epoch, "the session stays open");
    // A live agent receives the refusal and retries with its revision.
    let current = v1::Hello { last_epoch: refused.revision, ..late };
    assert!(Session::open_once(address, current).await.unwrap().welcome.epoch > epoch);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copied_identity_is_refused_and_both_nodes_are_named() {
    let cluster = Cluster::steady(3).await;
    let original = Identity::new(1, GROUP);
    let session = Session::open(&cluster.peers[0].address, original.hello()).await.unwrap();
    session.beat();
    let copy = Identity { name: "web-9".to_owned(), locus: "another disk".to_owned(), ..original.clone() };
    let refused = refusal(&cluster.peers[1].address, copy.hello()).await;
    assert_eq!((refused.reason.as_str(), refused.retry), ("identity_in_use", true));
    assert!(refused.message.contains("web-1") && refused.message.contains("web-9"), "{}", refused.message);
    assert_eq!(cluster.peers[2].node("web-1").await.session_epoch, session.welcome.epoch, "the first stays open");

    let namesake = Identity { name: "web-1".to_owned(), ..Identity::new(2, GROUP) };
    let refused = refusal(&cluster.peers[1].address, namesake.hello()).await;
    assert_eq!((refused.reason.as_str(), refused.retry), ("name_taken", false));

    let stranger = v1::Hello { cluster_id: "ff".repeat(16), ..Identity::new(3, GROUP).hello() };
    let refused = refusal(&cluster.peers[1].address, stranger).await;
    assert_eq!((refused.reason.as_str(), refused.retry), ("other_cluster", false));

    let nameless = v1::Hello { node_name: "../x".to_owned(), ..Identity::new(3, GROUP).hello() };
    let refused = refusal(&cluster.peers[1].address, nameless).await;
    assert_eq!((refused.reason.as_str(), refused.retry), ("invalid_hello", false));
    assert!(refused.message.contains("node_name"), "{}", refused.message);
}

async fn refusal(address: &str, hello: v1::Hello) -> v1::Refused {
    match Session::open(address, hello).await {
        Err(NoSession::Refused(refused)) => refused,
        Err(NoSession::Failed(status)) => panic!("{status:?}"),
        Ok(_) => panic!("welcome"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stale_or_invalid_reports_are_refused_without_ending_the_session() {
    let cluster = Cluster::steady(3).await;
    declare(&cluster.peers[0], GROUP).await;
    let identity = Identity::new(1, GROUP);
    let mut session = Session::open(&cluster.peers[1].address, identity.hello()).await.unwrap();
    session.beat();
    start_rollout(&cluster.peers[0], GROUP, R2).await;
    session.report(prefetched(GROUP, R2)).await;
    let orders = session.orders_until(|group| group.step.is_some()).await;

    let mut stale = orders.clone();
    stale.step.as_mut().unwrap().fence -= 1;
    let accepted = || step_report::Event::Accepted(v1::Accepted {});
    assert_eq!(session.report(on_step(&stale, accepted())).await.refusal, "stale_fence");
    let elsewhere = v1::ServiceStatus { group: "db.default".to_owned(), ..identity.status() };
    assert_eq!(session.report(report::Kind::Status(elsewhere)).await.refusal, "not_a_member");
    let nonsense = v1::ServiceStatus { release: "web".to_owned(), ..identity.status() };
    let answer = session.report(report::Kind::Status(nonsense)).await;
    assert_eq!(answer.refusal, "invalid_report");
    assert!(answer.message.contains("release"), "{}", answer.message);
    assert_eq!(session.report(on_step(&orders, accepted())).await.refusal, "");
    // A duplicate is accepted.
    assert_eq!(session.report(on_step(&orders, accepted())).await.refusal, "");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reports_survive_a_leader_change_and_are_answered_in_order() {
    let mut cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    let host = (leader + 1) % 3;
    let identity = Identity::new(1, GROUP);
    let mut session = Session::open(&cluster.peers[host].address, identity.hello()).await.unwrap();
    session.beat();
    cluster.peers[leader].kill();
    // Send more reports than may be in flight at once.
    for n in 0..200 {
        let priority = Some(n);
        session.say(report::Kind::Status(v1::ServiceStatus { priority, ..identity.status() })).await;
    }
    let mut answered = 0;
    while answered < 200 {
        if let v1::peer_message::Kind::Answer(answer) = session.next().await.unwrap() {
            answered += 1;
            assert_eq!((answer.number, answer.refusal.as_str()), (answered, ""), "{}", answer.message);
        }
    }
    let member = cluster.peers[host].node("web-1").await.services[0].member.clone().unwrap();
    assert_eq!(member.priority, Some(199), "the last report wins");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopping_leader_transfers_leadership_and_its_agents_reconnect() {
    let mut cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    let next = (leader + 1) % 3;
    let peers = [leader, next].map(|peer| cluster.peers[peer].address.clone()).to_vec();
    let agent = Follower::start(Identity::new(1, GROUP), peers.clone());
    eventually("the session", || async { (agent.hosts().len() == 1).then_some(()) }).await;
    let begun = std::time::Instant::now();
    cluster.peers[leader].stop().await;
    eventually("a session elsewhere", || async { (agent.hosts().len() == 2).then_some(()) }).await;
    println!("stopped, handed over, and back in a session after {:?}", begun.elapsed());
    assert_eq!(agent.hosts(), peers);
    assert_ne!(cluster.leader().await, leader);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn heartbeats_are_not_logged() {
    let cluster = Cluster::of(1).await;
    let node = Identity::new(1, GROUP);
    let mut session = Session::open(&cluster.peers[0].address, node.hello()).await.unwrap();
    let before = cluster.peers[0].status().await.revision;
    for _ in 0..50 {
        session.send(to_peer(agent_message::Kind::Heartbeat(v1::Heartbeat {}))).await;
    }
    // Messages are handled in order, so the answer to this report shows that the heartbeats were handled.
    assert_eq!(session.report(report::Kind::Status(node.status())).await.refusal, "");
    assert_eq!(cluster.peers[0].status().await.revision, before + 1, "only the report is logged");
}

/// Waits for the session to end and returns its final status.
async fn end_of(session: &mut Session) -> tonic::Status {
    loop {
        if let Err(status) = session.next().await {
            return status;
        }
    }
}

async fn event_kinds(cluster: &Cluster, peer: usize) -> Vec<String> {
    let events = cluster.peers[peer].events().await.list(v1::ListEventsRequest::default()).await.unwrap();
    events.into_inner().events.into_iter().map(|event| event.kind).collect()
}
