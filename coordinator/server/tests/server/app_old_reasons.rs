//! Version 0.7 has stored people's reasons with their secrets. No answer has those.

use rollcall_proto::v1;
use rollcall_proto::v1::view_request::Query;
use rollcall_proto::v1::view_service_client::ViewServiceClient;
use rollcall_rollout::{Actor, Command, Proposal, RolloutVerb};

use crate::app_support::agent::{Identity, R2, Session};
use crate::app_support::cluster::{Cluster, TestPeer, declare, start_rollout};
use crate::app_task_views::expect;

const GROUP: &str = "web.default";

/// Goes past the API, which would mask the reason.
async fn store(peer: &TestPeer, command: Command) {
    let reason = Some("log in with password=sesame".to_owned());
    let proposal = Proposal { actor: Actor("ann".to_owned()), reason, ..Proposal::internal(command) };
    peer.consensus().propose(proposal).await.unwrap().outcome.unwrap();
}

/// What a viewer can read about the node and the rollout.
async fn answers(peer: &TestPeer, id: &str) -> String {
    let mut answers = vec![
        format!("{:?}", peer.node("web-1").await),
        format!("{:?}", peer.rollout(id).await),
        format!("{:?}", peer.windows().await.list_freezes(v1::ListFreezesRequest::default()).await.unwrap()),
        format!("{:?}", peer.channels().await.list_quarantine(v1::ListQuarantineRequest::default()).await.unwrap()),
        format!("{:?}", peer.clusters().await.doctor(v1::DoctorRequest::default()).await.unwrap()),
    ];
    for subject in ["web-1", id] {
        let request = v1::ExplainRequest { subject: subject.to_owned(), options: None };
        answers.push(format!("{:?}", peer.rollouts().await.explain(request).await.unwrap()));
    }
    let of_rollout = v1::RolloutQuery { rollout_id: id.to_owned(), ..Default::default() };
    for query in [Query::Overview(v1::OverviewQuery::default()), Query::Rollout(of_rollout)] {
        let request = v1::ViewRequest { query: Some(query), ..Default::default() };
        answers.push(format!("{:?}", ViewServiceClient::new(peer.channel().await).get(request).await.unwrap()));
    }
    answers.join("\n")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reasons_that_were_stored_whole_are_masked_where_they_are_read() {
    let cluster = Cluster::steady(1).await;
    let peer = &cluster.peers[0];
    declare(peer, GROUP).await;
    let session = Session::open(&peer.address, Identity::new(1, GROUP).hello()).await.unwrap();
    session.beat();
    let node = peer.node("web-1").await.node_id.parse().unwrap();
    let id = start_rollout(peer, GROUP, R2).await.rollout_id;
    let steer = |verb| Command::Steer { rollout: id.parse().unwrap(), verb };

    for command in [
        Command::HoldNode { node, until: None },
        Command::CreateFreeze { groups: Vec::new(), from: None, until: None },
        steer(RolloutVerb::Pause { until: None }),
        steer(RolloutVerb::Stop),
        Command::TakeNodeOut { node, until: None, waives_majority: false },
        Command::AddQuarantine { release: R2.parse().unwrap() },
    ] {
        store(peer, command).await;
        let shown = answers(peer, &id).await;
        assert!(shown.contains("password=***") && !shown.contains("sesame"), "{shown}");
        expect(peer, "/", &["password=***"], &["sesame"]).await;
        expect(peer, "/node?name=web-1", &[], &["sesame"]).await;
    }
}
