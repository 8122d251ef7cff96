//! Connected agents learn each change of the peers.

use rollcall_proto::v1;
use rollcall_proto::v1::peer_message::Kind;

use crate::app_support::agent::{Identity, Session};
use crate::app_support::cluster::Cluster;

/// A session with a cluster of one peer, which then gets a second. Returns the first message that is no order.
async fn first_news_of_a_new_peer(hello: v1::Hello) -> (Cluster, Session, Kind) {
    let cluster = Cluster::blank(2).await;
    let mut clusters = cluster.peers[0].clusters().await;
    clusters.init(v1::InitClusterRequest::default()).await.unwrap();
    let mut session = Session::open(&cluster.peers[0].address, hello).await.unwrap();
    session.beat();
    assert_eq!(session.welcome.endpoints, cluster.addresses()[..1]);
    let request = v1::AddPeerRequest { address: cluster.peers[1].address.clone(), options: None };
    tokio::spawn(async move { clusters.add_peer(request).await });
    loop {
        match session.next().await.unwrap() {
            Kind::Orders(_) => {}
            news => return (cluster, session, news),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agent_gets_the_new_peers_in_its_session() {
    let hello = v1::Hello { follows_peers: true, ..Identity::new(1, "web.default").hello() };
    let (cluster, session, news) = first_news_of_a_new_peer(hello).await;
    let Kind::Welcome(welcome) = news else { panic!("{news:?}") };
    assert_eq!((welcome.epoch, welcome.endpoints), (session.welcome.epoch, cluster.addresses()));
}
