use rollcall_ident::WallTime;

use super::*;
use crate::consensus::storage::DiskSpace;

const NOW: u64 = 1_780_000_000_000;

/// Three healthy peers.
fn evidence() -> Evidence {
    let peers = [1, 5, 7].map(PeerId);
    let member = |peer| MemberStatus {
        peer,
        address: format!("10.0.0.{peer}:7400"),
        voter: true,
        leader: peer == PeerId(1),
        last_heard_ms: Some(100),
        matched: None,
        problem: None,
    };
    let checkup = || Checkup {
        version: "0.1.0".to_owned(),
        wall_clock: WallTime(NOW + 5),
        applied: Revision(10_000),
        disk: Ok(DiskSpace { free_bytes: 50 << 30, total_bytes: 100 << 30 }),
        slowest_sync_us: 20_000,
    };
    let examined = |peer| Examined {
        keys: None,
        feature_level: Some(1),
        peer,
        asked_at: WallTime(NOW),
        answered_at: WallTime(NOW + 10),
        outcome: Ok(checkup()),
        capacity: None,
    };
    Evidence {
        me: PeerId(1),
        leader: Some(PeerId(1)),
        is_confirmed: true,
        revision: Revision(10_000),
        members: peers.map(member).to_vec(),
        peers: peers.map(examined).to_vec(),
        sessions: peers.map(|peer| (peer, 40)).into(),
        refused_clone: None,
        is_removed: false,
        unrecorded_address: None,
        hosts: BTreeMap::new(),
    }
}

/// The findings after `change`.
fn found(change: impl FnOnce(&mut Evidence)) -> Vec<(&'static str, Severity, String)> {
    let mut evidence = evidence();
    change(&mut evidence);
    evidence
        .findings()
        .into_iter()
        .map(|finding| (finding.check, finding.severity, finding.subject.to_string()))
        .collect()
}

fn of_last(change: impl FnOnce(&mut Checkup)) -> impl FnOnce(&mut Evidence) {
    |evidence| change(evidence.peers[2].outcome.as_mut().unwrap())
}

fn warning(check: &'static str) -> Vec<(&'static str, Severity, String)> {
    vec![(check, Severity::Warning, "peer 7".to_owned())]
}

fn error(check: &'static str, subject: &str) -> (&'static str, Severity, String) {
    (check, Severity::Error, subject.to_owned())
}

#[test]
fn healthy_peers_have_no_findings() {
    assert_eq!(found(|_| {}), []);
}

#[test]
fn unreachable_peer_and_lost_margin_are_reported() {
    let down = |evidence: &mut Evidence| {
        evidence.members[2].last_heard_ms = Some(9_000);
        evidence.peers[2].outcome = Err("no connection".to_owned());
    };
    assert_eq!(found(down), [error("quorum", "cluster"), error("peer_unreachable", "peer 7")]);
    let lost = |evidence: &mut Evidence| evidence.is_confirmed = false;
    assert_eq!(found(lost), [error("no_leader", "cluster")]);
}

#[test]
fn a_peer_whose_disk_was_lost_is_to_be_replaced() {
    let mut evidence = evidence();
    evidence.peers[2].outcome = Err("it is blank".to_owned());
    evidence.members[2].problem = Some(PeerProblem::Blank { peer: PeerId(7) });
    let finding = evidence.findings().remove(0);
    assert!(finding.advice.to_string().contains("remove-peer 7"), "{}", finding.advice);
}

#[test]
fn fewer_than_three_voters_are_reported() {
    for voters in [1, 2] {
        let few = found(|evidence| {
            evidence.members.truncate(voters);
            evidence.peers.truncate(voters);
        });
        assert_eq!(few, [("quorum", Severity::Warning, "cluster".to_owned())]);
    }
    assert_eq!(found(|evidence| evidence.members[2].voter = false).last(), warning("peer_not_voting").last());
}

#[test]
fn lag_above_the_limit_is_reported() {
    assert_eq!(found(of_last(|peer| peer.applied = Revision(9_000))), []);
    assert_eq!(found(of_last(|peer| peer.applied = Revision(8_999))), warning("peer_lags"));
}

#[test]
fn a_disk_is_low_by_its_size_or_by_what_is_left() {
    let disk = |free_mib: u64, total_mib: u64| {
        found(of_last(|peer| {
            peer.disk = Ok(DiskSpace { free_bytes: free_mib << 20, total_bytes: total_mib << 20 });
        }))
    };
    assert_eq!(disk(1_024, 100_000), [], "a gigabyte is enough for a while, whatever the size");
    assert_eq!(disk(1_023, 100_000), warning("disk_low"));
    assert_eq!(disk(100, 500), [], "a small disk that is mostly free");
    assert_eq!(disk(199, 100_000), [error("disk_low", "peer 7")]);
    assert_eq!(found(of_last(|peer| peer.disk = Err("denied".to_owned()))), warning("disk_low"));
}

#[test]
fn clock_skew_excludes_the_round_trip() {
    for wall in [NOW - 1_000, NOW + 1_010] {
        assert_eq!(found(of_last(|peer| peer.wall_clock = WallTime(wall))), []);
    }
    for wall in [NOW - 1_001, NOW + 1_011] {
        assert_eq!(found(of_last(|peer| peer.wall_clock = WallTime(wall))), warning("clock_skew"));
    }
}

#[test]
fn sync_times_and_file_limits_are_compared_with_what_the_cluster_needs() {
    let with = |open_files, sync_ms| {
        let capacity = Capacity { open_files, median_sync: Millis(sync_ms), election_timeout: Millis(1_500) };
        found(|evidence| evidence.peers[2].capacity = Some(capacity))
    };
    assert_eq!(with(1_024, 99), []);
    assert_eq!(with(1_024, 250), warning("disk_slow"));
    assert_eq!(with(1_024, 750), [error("disk_slow", "peer 7")]);
    assert_eq!(with(150, 1), warning("open_files"), "room for its own 40 sessions, but not for 60");
    assert_eq!(with(136, 1), [error("open_files", "peer 7")]);
}

#[test]
fn slow_disks_mixed_versions_and_idle_peers_are_reported() {
    assert_eq!(found(of_last(|peer| peer.slowest_sync_us = 1_000_000)), warning("disk_slow"));
    let versions = found(of_last(|peer| peer.version = "0.2.0".to_owned()));
    assert_eq!(versions, [("peer_versions", Severity::Warning, "cluster".to_owned())]);
    assert_eq!(found(|evidence| evidence.peers[2].feature_level = Some(5)), versions);
    assert_eq!(found(|evidence| evidence.peers[2].feature_level = None), []);
    let hosts = |count| move |evidence: &mut Evidence| evidence.sessions.extend([(PeerId(7), count)]);
    assert_eq!(found(hosts(0)), [], "80 sessions may be so");
    assert_eq!(found(hosts(32_000)), []);
    assert_eq!(found(hosts(32_001)), warning("sessions_uneven"));
    let many = |evidence: &mut Evidence| evidence.sessions = [(PeerId(1), 100), (PeerId(7), 0)].into();
    assert_eq!(found(many), warning("sessions_uneven"));
}
