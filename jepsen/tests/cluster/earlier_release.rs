//! Peers of an earlier release, with its version of the consensus library, work beside today's.

use std::fs;
use std::path::Path;
use std::process::Command;

use rollcall_harness::binaries::Binaries;
use rollcall_harness::earlier_release;

use crate::support::{Peers, done, fails};
use crate::traced_cluster::{TracedCluster, assert_mentions};

/// Two voters need each other's vote. With these timeouts, only a hand-over can end the leader's lease.
#[test]
#[ignore = "needs earlier releases, which only --slow and --full build"]
fn leadership_is_handed_over_in_both_directions_without_a_timeout() {
    earlier_release::find_all().unwrap().into_iter().for_each(hand_over_in_both_directions);
}

fn hand_over_in_both_directions(old: Binaries) {
    println!("beside {}", old.folder.display());
    let mut peers = Peers::blank(0);
    for programs in [old, peers.programs.clone()] {
        let mut machine = peers.new_machine();
        machine.start_with(&programs, &["--leader-timeout", "5m"]);
        peers.machines.push(machine);
    }
    peers.init();
    for round in 0..4 {
        let successor = 1 - peers.await_leader();
        done(&peers.rollcall(&["cluster", "transfer-leader", &peers.peer_at(&peers.machines[successor].grpc)]));
        assert_eq!(peers.await_leader(), successor);
        done(&peers.rollcall(&["channel", "create", &format!("round-{round}")]));
    }
}

#[test]
fn missing_programs_and_those_under_test_are_no_earlier_release() {
    let problem_of = |folder: &Path| earlier_release::in_folder(folder).unwrap_err().to_string();
    assert!(problem_of(tempfile::tempdir().unwrap().path()).contains("can't run"));
    assert!(problem_of(&Binaries::find().unwrap().folder).contains("is no older"));
}

/// Of the releases that can drain, only 0.4.0 undrains by its journal alone.
#[test]
#[ignore = "needs earlier releases, which only --slow and --full build"]
fn node_in_says_undrained_only_if_the_hook_has_run() {
    for old in earlier_release::find_all().unwrap() {
        let version = done(&Command::new(&old.node).arg("--version").output().unwrap());
        if version.contains(" 0.3.0") {
            continue;
        }
        let mut cluster = TracedCluster::secure();
        cluster.peers.programs.node = old.node;
        cluster.group("web", "");
        cluster.release("web", 1, "", &[]);
        (0..2).for_each(|_| cluster.add_node(&["web"]));
        cluster.roll("web", 1);
        let journal = cluster.path("node-1/data/svc/web.default/journal");
        let before_drain = fs::read(&journal).unwrap();
        cluster.cli("node drain node-1 --yes");
        cluster.agent(1).kill().unwrap();
        fs::write(&journal, before_drain).unwrap();
        cluster.agent(1).start().unwrap();
        let undrain_count = cluster.trace("node-1 web undrain").len();

        if version.contains(" 0.4.0") {
            let advice = ["may still be drained", "rollcall node drain node-1"];
            assert_mentions(&fails(&cluster.run(&["node", "in", "node-1"]), 1), &advice);
            assert_mentions(&cluster.concerns(), &advice);
            cluster.cli("node drain node-1 --yes");
        }
        assert_mentions(&cluster.cli("node in node-1"), &["verified and undrained"]);
        assert_eq!(cluster.trace("node-1 web undrain").len(), undrain_count + 1);
        assert_eq!(cluster.concerns(), "[]");
    }
}
