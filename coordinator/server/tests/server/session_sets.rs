//! Each status names all of a member's replica sets. A session logs only those that have changed.

use rollcall_proto::v1::{self, report};

use crate::app_support::agent::{Identity, Session};
use crate::app_support::cluster::{Cluster, declare};

const GROUP: &str = "web.default";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unchanged_sets_stay_out_of_the_log() {
    let cluster = Cluster::of(1).await;
    let peer = &cluster.peers[0];
    declare(peer, GROUP).await;
    let node = Identity::new(1, GROUP);
    let mut session = Session::open(&peer.address, node.hello()).await.unwrap();
    session.beat();
    let mut logged_bytes = async |health: v1::Health, set_count: u32| {
        let names = (0..set_count).map(|number| format!("partition-{number:04}")).collect();
        let facts = v1::ServiceFacts { sets: Some(v1::SetList { names, ..Default::default() }), ..Default::default() };
        let before = peer.consensus().log_metrics().disk_bytes;
        let status = v1::ServiceStatus { health: health.into(), facts: Some(facts), ..node.status() };
        session.report(report::Kind::Status(status)).await;
        peer.consensus().log_metrics().disk_bytes - before
    };

    let all_sets = logged_bytes(v1::Health::Healthy, 1_000).await;
    assert!(all_sets > 14_000, "{all_sets}");
    let same_sets = logged_bytes(v1::Health::Critical, 1_000).await;
    let one_more_set = logged_bytes(v1::Health::Healthy, 1_001).await;
    for bytes in [same_sets, one_more_set] {
        assert!((1..all_sets / 5).contains(&bytes), "{bytes} of {all_sets}");
    }
}
