//! Any peer answers for each selected node, wherever its agent is connected.

use std::collections::BTreeMap;

use rollcall_proto::v1;
use rollcall_proto::v1::assignment_service_client::AssignmentServiceClient;
use rollcall_proto::v1::{agent_message, peer_message};

use crate::app_support::agent::{Identity, Session, to_peer};
use crate::app_support::cluster::Cluster;

const GROUP: &str = "web.default";

pub async fn next_query(session: &mut Session) -> v1::InventoryQuery {
    loop {
        if let peer_message::Kind::InventoryQuery(query) = session.next().await.unwrap() {
            return query;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_node_gets_its_inventory_or_the_reason_why_it_has_none() {
    let cluster = Cluster::steady(2).await;
    let (asked, host) = (&cluster.peers[0], &cluster.peers[1]);
    let open = async |number| Session::open(&host.address, Identity::new(number, GROUP).hello()).await.unwrap();
    let mut answering = open(1).await;
    let mut leaving = open(2).await;
    let unselected = open(3).await;
    // Heartbeats would keep a dropped session open.
    [&answering, &unselected].into_iter().for_each(Session::beat);

    let query =
        Some(v1::InventoryQuery { group: GROUP.to_owned(), packages: vec!["nginx".to_owned()], ..Default::default() });
    let request = v1::InspectRequest { nodes: vec!["web-[1-2]".to_owned()], query, ..Default::default() };
    let mut stream = AssignmentServiceClient::new(asked.channel().await).inspect(request).await.unwrap().into_inner();
    let query = next_query(&mut answering).await;
    assert_eq!(query.packages, ["nginx"]);
    let inventory = v1::Inventory { number: query.number, managed: true, ..Default::default() };
    answering.send(to_peer(agent_message::Kind::Inventory(inventory))).await;
    next_query(&mut leaving).await;
    drop(leaving);

    let mut answers = BTreeMap::new();
    while let Some(answer) = stream.message().await.unwrap() {
        let inventory = answer.inventory.unwrap();
        answers.insert(answer.node_name, (inventory.managed, inventory.problem));
    }
    let expected = [("web-1", true, ""), ("web-2", false, "its agent is not connected")];
    assert_eq!(
        answers,
        expected.map(|(name, managed, problem)| (name.to_owned(), (managed, problem.to_owned()))).into()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agent_that_reconnects_during_a_query_is_asked_again() {
    let cluster = Cluster::steady(1).await;
    let peer = &cluster.peers[0];
    let hello = Identity::new(1, GROUP).hello();
    let mut first = Session::open(&peer.address, hello.clone()).await.unwrap();

    let query = Some(v1::InventoryQuery { group: GROUP.to_owned(), ..Default::default() });
    let request = v1::InspectRequest { nodes: vec!["web-1".to_owned()], query, ..Default::default() };
    let mut stream = AssignmentServiceClient::new(peer.channel().await).inspect(request).await.unwrap().into_inner();
    next_query(&mut first).await;
    drop(first);
    let answer_in_next_session = async {
        let mut second = Session::open(&peer.address, hello).await.unwrap();
        let number = next_query(&mut second).await.number;
        let inventory = v1::Inventory { number, managed: true, ..Default::default() };
        second.send(to_peer(agent_message::Kind::Inventory(inventory))).await;
        std::future::pending().await
    };

    let answer = tokio::select! { answer = stream.message() => answer, never = answer_in_next_session => never };
    let inventory = answer.unwrap().unwrap().inventory.unwrap();
    assert_eq!((inventory.managed, inventory.problem.as_str()), (true, ""));
}
