//! A peer refuses the agents from before the previous release.

use rollcall_proto::v1;

use crate::app_support::agent::{Identity, NoSession, Session};
use crate::app_support::cluster::{Cluster, TestPeer};

fn hello(number: u32, version: &str) -> v1::Hello {
    v1::Hello { agent_version: version.to_owned(), ..Identity::new(number, "web.default").hello() }
}

/// What `doctor` says about agents that are too old.
async fn findings(peer: &TestPeer) -> Vec<String> {
    let diagnosis = peer.clusters().await.doctor(v1::DoctorRequest::default()).await.unwrap().into_inner();
    let found = diagnosis.findings.into_iter().filter(|finding| finding.check == "agent_too_old");
    found.map(|finding| format!("{}: {}", finding.severity, finding.text)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_agent_is_refused_and_named_by_doctor_until_it_is_upgraded() {
    let cluster = Cluster::steady(1).await;
    let peer = &cluster.peers[0];
    let previous = Session::open(&peer.address, hello(1, "0.7.0")).await.unwrap();
    previous.beat();
    assert_eq!(findings(peer).await, [""; 0]);

    let Err(NoSession::Refused(refused)) = Session::open(&peer.address, hello(2, "0.6.0")).await else {
        panic!("an agent of 0.6 got a session")
    };
    assert_eq!((refused.reason.as_str(), refused.retry), ("agent_too_old", false));
    assert!(refused.message.contains("Upgrade rollcall-node on this machine"), "{refused:?}");
    assert_eq!(peer.consensus().state().state.nodes().len(), 1);
    assert_eq!(findings(peer).await, ["error: the agents of web-2 are older than 0.7, so this release refuses them"]);

    let upgraded = Session::open(&peer.address, hello(2, env!("CARGO_PKG_VERSION"))).await.unwrap();
    upgraded.beat();
    assert_eq!(findings(peer).await, [""; 0]);
}
