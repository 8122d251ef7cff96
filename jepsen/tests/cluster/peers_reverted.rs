//! All peers run from an old copy of their disks, as after the revert to a VM snapshot.

use std::fs;
use std::process::Command;

use crate::support::done;
use crate::traced_cluster::{TracedCluster, assert_mentions};

#[test]
fn concern_names_the_revert_and_its_repair_works() {
    let mut cluster = TracedCluster::running(2, "", "", &[]);
    let folder = cluster.peers.machines[0].dir.clone();
    let snapshot = folder.with_extension("snapshot");
    cluster.peers.machines[0].stop();
    done(&Command::new("cp").arg("-a").args([&folder, &snapshot]).output().unwrap());
    cluster.peers.start(0);
    cluster.release("web", 2, "", &[]);
    cluster.roll("web", 2);
    assert!(!cluster.doctor().contains("peers_reverted"));

    cluster.peers.machines[0].kill();
    cluster.peers.machines[0].lose_disk();
    fs::rename(snapshot, folder).unwrap();
    cluster.peers.start(0);
    cluster.until("a concern names the cause", |cluster| cluster.concerns().contains("VM snapshot"));
    assert_mentions(&cluster.concerns(), &["rollcall cluster recover"]);

    cluster.peers.machines[0].stop();
    done(&cluster.peers.coordinator(0, &["cluster", "recover", "--force"], ""));
    cluster.peers.start(0);
    cluster.cli(&format!("freeze lift {}", cluster.items("freeze list")[0]["freeze_id"].as_str().unwrap()));
    cluster.until("the concern ends", |cluster| !cluster.concerns().contains("VM snapshot"));
    cluster.release("web", 3, "", &[]);
    cluster.roll("web", 3);
    assert!(!cluster.doctor().contains("peers_reverted"));
}
