//! Judges the history of a real secure cluster in which rights change during writes and leader changes.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use rollcall_jepsen::api::Api;
use rollcall_jepsen::binaries::Binaries;
use rollcall_jepsen::check::access::Rights;
use rollcall_jepsen::check::{Outcome, overall};
use rollcall_jepsen::cluster::Cluster;
use rollcall_jepsen::run_dir::RunDir;
use rollcall_jepsen::workload::access::{AccessWorkload, BEARER, GROUP, PEOPLE};

async fn start(run: &RunDir, binaries: Binaries) -> (Cluster, Api, AccessWorkload) {
    let mut cluster = Cluster::create(run, binaries, 3).unwrap();
    cluster.start_peers().await.unwrap();
    let admin = cluster.init_secure(run).await.unwrap();
    let api = Api::with_tls(&cluster.endpoints(), Some(&admin.connector().unwrap())).unwrap();
    let workload = AccessWorkload::set_up(run, &cluster, &admin).await.unwrap();
    (cluster, api, workload)
}

#[tokio::test]
async fn rights_hold_through_role_changes_revocations_and_leader_kills() {
    let run = RunDir::create("access").unwrap();
    let (mut cluster, api, mut workload) = start(&run, Binaries::find().unwrap()).await;
    let [ann, bob] = PEOPLE;
    let cycles = if std::env::var_os("ROLLCALL_FULL").is_some() { 20 } else { 2 };
    let roles = [Rights::Viewer, Rights::OperatorOf("db.main"), Rights::OperatorOf(GROUP)].map(|rights| (ann, rights));
    let revocations = [(bob, Rights::Nothing), (BEARER, Rights::Nothing)];
    for (round, (actor, rights)) in roles.repeat(cycles).into_iter().chain(revocations).chain(roles).enumerate() {
        if round % 4 == 3 {
            let leader = cluster.peer_at(&api.leader_address().await.unwrap()).unwrap();
            workload.round(actor, rights, || leader.kill()).await.unwrap();
            leader.start().unwrap();
        } else {
            workload.round(actor, rights, || Ok(())).await.unwrap();
        }
    }
    let verdicts = workload.judge().await.unwrap();
    println!("{verdicts:#?}");
    assert_eq!(overall(&verdicts), Outcome::Held);
    cluster.ensure_alive().unwrap();
}

/// The peers still check each call, so only a write that races with a demotion gets through. Most rounds have one.
#[tokio::test]
#[cfg_attr(not(debug_assertions), ignore = "release builds have no planted faults")]
async fn role_that_apply_does_not_check_is_detected() {
    let (run, binaries) = (RunDir::create("access").unwrap(), Binaries::find().unwrap());
    let coordinator = run.path().join("planted-coordinator");
    let script = format!("#!/bin/sh\nROLLCALL_PLANT=role_unchecked exec '{}' \"$@\"\n", binaries.coordinator.display());
    fs::write(&coordinator, script).unwrap();
    fs::set_permissions(&coordinator, Permissions::from_mode(0o755)).unwrap();
    let (_cluster, _, mut workload) = start(&run, Binaries { coordinator, ..binaries }).await;
    for rights in [Rights::Viewer, Rights::OperatorOf(GROUP)].repeat(100) {
        workload.round(PEOPLE[0], rights, || Ok(())).await.unwrap();
        let [verdict, _] = workload.judge().await.unwrap();
        println!("{verdict:?}");
        if verdict.outcome == Outcome::Violated {
            return assert!(verdict.evidence.contains("with Viewer"));
        }
    }
    panic!("no write of a viewer was found");
}
