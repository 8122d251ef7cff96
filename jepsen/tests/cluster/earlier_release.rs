//! Peers of the previous release, with its version of the consensus library, work beside today's.

use std::path::Path;

use rollcall_harness::binaries::Binaries;
use rollcall_harness::earlier_release;

use crate::peers_upgrade::upgrade_and_go_back;
use crate::support::{Peers, done};

/// Two voters need each other's vote. With these timeouts, only a hand-over can end the leader's lease.
#[test]
#[ignore = "needs the previous release, which only --slow and --full build"]
fn leadership_is_handed_over_in_both_directions_without_a_timeout() {
    let old = earlier_release::find().unwrap();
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
#[ignore = "needs the previous release, which only --slow and --full build"]
fn previous_release_restores_the_snapshot_from_before_the_upgrade() {
    let mut peers = Peers::blank(0);
    let today = std::mem::replace(&mut peers.programs, earlier_release::find().unwrap());
    for _ in 0..3 {
        peers.add_blank();
    }
    peers.init_secure();
    upgrade_and_go_back(peers, &today);
}

#[test]
fn missing_programs_and_those_under_test_are_no_earlier_release() {
    let problem_of = |folder: &Path| earlier_release::in_folder(folder).unwrap_err().to_string();
    assert!(problem_of(tempfile::tempdir().unwrap().path()).contains("can't run"));
    assert!(problem_of(&Binaries::find().unwrap().folder).contains("is no older"));
}
