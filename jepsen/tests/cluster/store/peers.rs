//! Peers that die, return, join and leave.

use nix::sys::signal::Signal;
use rollcall_jepsen::store::{bytes_for, download, messages, offer, remove, upload};

use super::{MIB, OpenUpload, at, await_copy, file_count, file_of, findings, flip_bit, ident, reason};
use crate::support::{Peers, done, eventually, fails, rollcall};

#[tokio::test(flavor = "multi_thread")]
async fn upload_outlives_the_leader_and_other_peers_catch_up() {
    let mut peers = Peers::of(3);
    let leader = peers.await_leader();
    let (follower, third, bytes) = ((leader + 1) % 3, (leader + 2) % 3, bytes_for(1, MIB));
    let whole = messages(offer(&ident(1), &bytes), &bytes);
    let open = OpenUpload::begin(&peers.machines[follower], &whole[..2]).await;
    eventually("all peers receive it", || peers.machines.iter().all(|it| file_count(it) == 1).then_some(()));
    peers.machines[leader].kill();
    assert!(open.end(&whole[2..]).await.unwrap().created);

    // A peer serves what it has without a majority.
    peers.machines[third].kill();
    assert!(download(at(&peers.machines[follower]), &ident(1), 0).await.unwrap() == bytes);
    assert_eq!(findings(&peers), ["release_few_copies"]);

    // One peer returns without the file, one with a damaged file, and one is new.
    flip_bit(&file_of(&peers.machines[third], &bytes));
    peers.machines.push(peers.new_machine());
    [leader, third, 3].into_iter().for_each(|index| peers.start(index));
    done(&peers.rollcall(&["--timeout", "60s", "cluster", "add-peer", &peers.machines[3].grpc]));
    peers.machines.iter().for_each(|machine| await_copy(machine, &bytes));
    assert_eq!(findings(&peers), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn removal_of_a_peer_copies_its_releases_or_names_them() {
    let mut peers = Peers::of(3);
    let [kept, lost] = [1, 2].map(|seed| bytes_for(seed, 1_000));
    for (version, bytes) in [(1, &kept), (2, &lost)] {
        upload(at(&peers.machines[0]), &ident(version), bytes).await.unwrap();
        peers.machines.iter().for_each(|machine| await_copy(machine, bytes));
    }
    // Only the peer that leaves has an intact copy, and the others don't know.
    peers.machines[..2].iter().for_each(|machine| flip_bit(&file_of(machine, &kept)));
    let [second, third] = [1, 2].map(|index| peers.peer_at(&peers.machines[index].grpc));
    done(&peers.rollcall(&["--timeout", "60s", "cluster", "remove-peer", &third]));
    peers.machines.pop().unwrap().kill();
    for machine in &peers.machines {
        assert!(std::fs::read(file_of(machine, &kept)).unwrap() == kept);
    }

    peers.machines.iter().for_each(|machine| flip_bit(&file_of(machine, &lost)));
    let said = fails(&peers.rollcall(&["cluster", "remove-peer", &second]), 1);
    assert!(said.contains(&ident(2)) && !said.contains(&ident(1)) && said.contains("--abandon-releases"), "{said}");
    assert_eq!((peers.voters().len(), findings(&peers)), (2, vec!["release_missing".to_owned()]));
    done(&peers.rollcall(&["--timeout", "60s", "cluster", "remove-peer", &second, "--abandon-releases"]));
    peers.machines.pop().unwrap().kill();

    let last = &peers.machines[0];
    assert_eq!(reason(download(at(last), &ident(2), 0).await), "copy_missing");
    assert!(!upload(at(last), &ident(2), &lost).await.unwrap().created);
    assert!(download(at(last), &ident(2), 0).await.unwrap() == lost);
}

/// A stopped peer holds up the search for copies, and the release is removed meanwhile.
#[tokio::test(flavor = "multi_thread")]
async fn removal_of_a_peer_needs_no_copy_of_a_release_that_is_removed_meanwhile() {
    let peers = Peers::of(3);
    let (leader, bytes) = (peers.await_leader(), bytes_for(1, 1_000));
    let (asked, leaving) = (&peers.machines[leader], &peers.machines[(leader + 1) % 3]);
    upload(at(asked), &ident(1), &bytes).await.unwrap();
    peers.machines.iter().for_each(|machine| await_copy(machine, &bytes));
    let (programs, endpoint, id) = (peers.programs.clone(), asked.grpc.clone(), peers.peer_at(&leaving.grpc));
    leaving.signal(Signal::SIGSTOP);

    let removal = std::thread::spawn(move || {
        rollcall(&programs, &endpoint, &["--timeout", "60s", "cluster", "remove-peer", &id])
    });
    eventually("the peer has read the releases", || asked.logged("verifying the stored releases").pop());
    remove(at(asked), &ident(1)).await.unwrap();
    for machine in &peers.machines {
        // The peers would delete their copies only later.
        let _ = std::fs::remove_file(file_of(machine, &bytes));
    }
    let output = removal.join().unwrap();
    assert!(output.status.success(), "{output:?}");
}
