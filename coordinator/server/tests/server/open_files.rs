//! A peer under a low limit on open files.

use std::io::Write as _;
use std::process::Command;

use rollcall_coordinator::open_files::FileBudget;
use rollcall_proto::v1;
use rollcall_proto::v1::cluster_service_client::ClusterServiceClient;

use crate::app_support::agent::{Identity, NoSession, Session};
use crate::process::{binary, started, terminate};

#[tokio::test]
async fn peer_raises_its_limit_and_refuses_sessions_before_files_run_out() {
    const HARD_LIMIT: u64 = 140;
    let dir = tempfile::tempdir().unwrap();
    let peer = binary(dir.path());
    let mut limited = Command::new("prlimit");
    limited.arg(format!("--nofile=40:{HARD_LIMIT}")).arg(peer.get_program()).args(peer.get_args());
    let (child, address) = started(&mut limited);
    let mut operator = ClusterServiceClient::connect(format!("http://{address}")).await.unwrap();
    operator.init(v1::InitClusterRequest::default()).await.unwrap();

    // An open cluster never closes these for being idle, so the sessions below must evict them.
    let unauthenticated: Vec<_> = (0..HARD_LIMIT).map(|_| std::net::TcpStream::connect(&address).unwrap()).collect();
    unauthenticated.iter().for_each(|mut stream| drop(stream.write_all(b"PRI")));

    let open = |number| Session::open(&address, Identity::new(number, "web.default").hello());
    let mut sessions = Vec::new();
    for number in 0..FileBudget::of(HARD_LIMIT).sessions {
        let session = open(u32::try_from(number).unwrap()).await.unwrap();
        session.beat();
        sessions.push(session);
    }
    let Err(NoSession::Failed(refusal)) = open(999).await else { panic!("the peer accepted one session too many") };
    assert!(refusal.message().contains("limit of 44 sessions"), "{refusal}");

    // Idle connections don't take the files that a snapshot needs.
    let _idle: Vec<_> = (0..HARD_LIMIT).map(|_| std::net::TcpStream::connect(&address).unwrap()).collect();
    let findings = operator.doctor(v1::DoctorRequest::default()).await.unwrap().into_inner().findings;
    assert!(findings.iter().any(|finding| finding.check == "open_files"), "{findings:?}");
    let mut snapshot = operator.save_snapshot(v1::SaveSnapshotRequest::default()).await.unwrap().into_inner();
    while snapshot.message().await.unwrap().is_some() {}
    terminate(child);
}
