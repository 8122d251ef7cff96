//! `rollcall-coordinator init` and `join`, and the move from an open cluster.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use rollcall_jepsen::nemesis::member::peer_to_remove;
use rollcall_tls::InvitationKind::{Node, Peer};
use rollcall_tls::{Invitation, Secret};

use crate::support::secured::{assert_refused, invitation_in};
use crate::support::writer::{Writers, assert_none_failed_or_lost};
use crate::support::{Peers, done, eventually};

#[test]
fn init_and_join_form_a_secure_cluster_and_can_be_repeated() {
    let mut peers = Peers::blank(3);
    let printed = peers.init_secure();
    let (invitation, pin) = (invitation_in(&printed, Peer), peers.await_authority(0).pin());
    done(&peers.join(1, &format!("\u{feff} {}\r\n", invitation.to_uppercase())));
    done(&peers.coordinator(0, &["init", "--admin", "ann"], ""));
    assert_eq!(peers.voter_count(0), 3);
    for (index, machine) in peers.machines.iter().enumerate() {
        assert_eq!(peers.await_authority(index).pin(), pin);
        for (name, mode) in [("", 0o700), ("tls", 0o700), ("tls/peer.key", 0o600), ("admin.sock", 0o600)] {
            assert_eq!(machine.dir.join(name).metadata().unwrap().permissions().mode() & 0o777, mode, "{name}");
        }
        let log = machine.log_text();
        assert!(log.contains("anybody who reaches its port"), "{log}");
        assert!(!log.contains(&invitation) && !log.contains("PRIVATE KEY"));
    }
    assert_refused(&peers.rollcall(&["channel", "create", "plain"]), &["rollcall login"]);
    peers.machines[0].kill();
    done(&peers.as_admin(&["channel", "create", "after-failover"]));
}

#[test]
fn interrupted_init_and_join_are_finished_by_repeating_them() {
    let mut peers = Peers::blank(2);
    // A folder in place of its temporary file makes the write of the identity fail.
    let interrupt = |peers: &mut Peers, index: usize, command, input: &str| {
        let obstacle = peers.machines[index].dir.join("identity.tmp");
        eventually("the peer has started", || peers.machines[index].dir.join("admin.sock").exists().then_some(()));
        fs::create_dir(&obstacle).unwrap();
        assert_refused(&peers.coordinator(index, &[command], input), &["identity"]);
        peers.machines[index].kill();
        fs::remove_dir(obstacle).unwrap();
        peers.start(index);
    };
    interrupt(&mut peers, 0, "init", "");
    assert_refused(&peers.rollcall(&["--timeout", "1s", "cluster", "init"]), &["this cluster is secure"]);
    done(&peers.coordinator(0, &["init"], ""));

    let single_use = peers.invite(0, Peer, &[]);
    interrupt(&mut peers, 1, "join", &single_use);
    assert!(peers.findings(0).contains(&"peer_join_unfinished".to_owned()));
    done(&peers.join(1, &single_use));
    assert_eq!(peers.voter_count(1), 2);
    assert!(!peers.findings(0).contains(&"peer_join_unfinished".to_owned()));

    // If the disk is lost before the repeat, the refusal says which peer to remove.
    let (lost, invitation) = (peers.add_blank(), peers.invite(0, Peer, &[]));
    interrupt(&mut peers, lost, "join", &invitation);
    peers.machines[lost].kill();
    fs::remove_dir_all(&peers.machines[lost].dir).unwrap();
    peers.start(lost);
    let refusal = String::from_utf8(peers.join(lost, &peers.invite(0, Peer, &[])).stderr).unwrap();
    peers.local(0, &["cluster", "remove-peer", &peer_to_remove(&refusal).expect(&refusal).to_string()]);
    done(&peers.join(lost, &peers.invite(0, Peer, &[])));
    assert_eq!(peers.voter_count(0), 3);
}

#[test]
fn bad_invitations_name_the_remedy_and_leave_the_peer_blank() {
    let (mut peers, other) = (Peers::secure(1), Peers::secure(1));
    let (new, late) = (peers.add_blank(), peers.add_blank());
    let expired = peers.invite(0, Peer, &["--ttl", "1ms"]);
    let good = peers.invite(0, Peer, &[]);
    let parsed: Invitation = good.parse().unwrap();
    let mistyped = format!("{}{}{}", &good[..60], if &good[60..61] == "a" { "b" } else { "a" }, &good[61..]);
    for (text, cause) in [
        (expired, "expired"),
        (good[..good.len() - 9].to_owned(), "cut off"),
        (mistyped, "mistyped"),
        (peers.invite(0, Node, &[]), "a node's invitation"),
        (Invitation { secret: Secret::generate(), ..parsed.clone() }.reveal(), "invitation"),
        (Invitation { endpoints: vec![other.endpoints()], ..parsed }.reveal(), "another cluster"),
    ] {
        assert_refused(&peers.join(new, &text), &[cause, "rollcall invite"]);
        assert!(!peers.machines[new].dir.join("identity").exists(), "{cause}");
    }
    assert_refused(&other.join(0, &good), &["another cluster"]);
    assert_refused(&peers.coordinator(new, &["join", &peers.invite(0, Peer, &["--uses", "2"])], ""), &["--file"]);
    assert_refused(&peers.coordinator(new, &["init", &good], ""), &["unexpected argument"]);
    let address = &peers.machines[new].grpc;
    assert_refused(&peers.as_admin(&["cluster", "add-peer", address]), &["rollcall-coordinator join"]);
    done(&peers.coordinator(new, &["join", &good], ""));
    assert_refused(&peers.join(late, &good), &["no use left", "rollcall invite peer"]);
}

#[test]
fn bad_key_files_stop_the_start_and_name_the_remedy() {
    let mut peers = Peers::secure(1);
    peers.machines[0].stop();
    let (folder, ca_key) = (peers.machines[0].dir.join("tls"), peers.ca_key_files(0).remove(0));
    let (key, aside) = (folder.join("peer.key"), folder.join("aside"));
    let start = || peers.coordinator(0, &["--grpc", "127.0.0.1:0", "--http", "127.0.0.1:0"], "");
    for (path, mode) in [(&folder, 0o700), (&key, 0o600), (&ca_key, 0o600)] {
        fs::set_permissions(path, Permissions::from_mode(mode | 0o044)).unwrap();
        assert_refused(&start(), &[&format!("chmod {mode:o} {}", path.display())]);
        fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    }
    fs::rename(&key, &aside).unwrap();
    assert_refused(&start(), &["peer.key", "missing", "remove-peer"]);
    fs::rename(&aside, &key).unwrap();
    fs::copy(&key, &ca_key).unwrap();
    assert_refused(&start(), &["isn't the key of this cluster's CA", "delete it"]);
    fs::remove_file(&ca_key).unwrap();
    peers.start(0);
    peers.local(0, &["channel", "create", "without-ca-key"]);
    assert!(peers.findings(0).contains(&"ca_key_missing".to_owned()));
}

#[test]
fn adopt_local_refuses_adoption_from_the_network() {
    let mut peers = Peers::blank(2);
    peers.machines[1].kill();
    peers.machines[1].start_with(&peers.programs, &["--adopt", "local", "--advertise", "auto"]);
    let alone = crate::support::rollcall(&peers.programs, &peers.machines[1].grpc, &["cluster", "init"]);
    assert_refused(&alone, &["rollcall-coordinator init"]);
    for command in [["cluster", "status"], ["group", "list"]] {
        let blank = crate::support::rollcall(&peers.programs, &peers.machines[1].grpc, &command);
        let advice = crate::support::fails(&blank, 1);
        assert!(advice.contains("rollcall-coordinator init") && !advice.contains("cluster init"), "{advice}");
    }
    assert_refused(&peers.rollcall(&["cluster", "init"]), &["rollcall-coordinator join"]);
    peers.init_secure();
    assert_eq!(peers.voter_count(0), 2);
    for command in [["group", "list"], ["rollout", "list"], ["rollout", "status"]] {
        assert!(peers.local(0, &command).contains("`rollcall adopt`"), "{command:?} in an empty cluster");
    }
}

#[test]
fn open_cluster_becomes_secure_under_load() {
    let mut peers = Peers::of(3);
    let names = ["node-1", "node-2", "node-3"];
    let _agents = names.map(|name| peers.start_agent(name));
    let epochs = names.map(|name| peers.await_session(0, name, 0));
    assert_refused(&peers.coordinator(0, &["init"], ""), &["rollcall cluster secure"]);
    let endpoints: Vec<_> = peers.machines.iter().map(|machine| machine.grpc.clone()).collect();
    let writers = Writers::start(&peers.programs, &endpoints);

    // The first peer leads. It gets its key second, so it leads both with and without one.
    peers.local(1, &["cluster", "secure"]);
    let invitation = peers.invite(1, Peer, &["--uses", "2"]);
    let blank = peers.add_blank();
    assert_refused(&peers.join(blank, &invitation), &["has no key yet"]);
    peers.machines.pop();
    for changed in [true, false] {
        let printed = done(&peers.coordinator(0, &["join", "-o", "json"], &invitation));
        assert_eq!(printed.parse::<serde_json::Value>().unwrap()["changed"], changed);
    }
    done(&peers.join(2, &invitation));
    for (name, epoch) in names.into_iter().zip(epochs) {
        peers.await_session(0, name, epoch);
    }
    assert_none_failed_or_lost(&writers.stop(), &peers.channels());
    eventually("all nodes have a key", || {
        let keys = peers.local(0, &["key", "list"]);
        names.iter().all(|name| keys.contains(name)).then_some(())
    });

    // The writers count as callers without a key.
    peers.local(0, &["cluster", "secure", "--finish", "--force"]);
    assert_refused(&peers.rollcall(&["channel", "create", "plain"]), &["rollcall login"]);
    let events = peers.local(0, &["-o", "json", "events", "--since", "1"]);
    assert!(events.contains("node-1") && !events.contains("departed"), "{events}");
    peers.machines[0].kill();
    peers.local(2, &["channel", "create", "after-failover"]);
    for name in names {
        peers.await_session(2, name, 0);
    }
}
