//! Uploads and downloads, with bad input and faults.

use rollcall_jepsen::store::{bytes_for, download, messages, offer, remove, set_limits, upload};
use rollcall_proto::v1;
use rollcall_proto::v1::store_service_client::StoreServiceClient;

use super::{MIB, OpenUpload, at, await_copy, file_count, file_of, flip_bit, ident, patient, reason};
use crate::support::own_process::passes_in_own_process;
use crate::support::{PeerMachine, Peers, done, eventually, metric};
use crate::traced_cluster::{TracedCluster, assert_mentions};

pub(super) async fn check(
    machine: &PeerMachine,
    offer: v1::ReleaseOffer,
) -> Result<v1::CheckUploadResponse, tonic::Status> {
    let request = v1::CheckUploadRequest { offer: Some(offer) };
    Ok(StoreServiceClient::new(at(machine)).check_upload(request).await?.into_inner())
}

fn await_files(peers: &Peers, count: usize) {
    let all = || peers.machines.iter().all(|machine| file_count(machine) == count);
    eventually(&format!("each peer has {count} files"), || all().then_some(()));
}

#[tokio::test(flavor = "multi_thread")]
async fn release_reaches_every_peer_and_keeps_its_bytes() {
    let peers = Peers::of(3);
    let (follower, bytes) = (&peers.machines[(peers.await_leader() + 1) % 3], bytes_for(1, 3 * MIB + 1));
    assert!(upload(at(follower), &ident(1), &bytes).await.unwrap().created);
    assert!(peers.machines.iter().filter(|machine| file_of(machine, &bytes).exists()).count() >= 2);
    assert!(!upload(at(follower), &ident(1), &bytes).await.unwrap().created);
    for (machine, offset) in peers.machines.iter().zip([0, MIB + 5, bytes.len()]) {
        await_copy(machine, &bytes);
        assert!(download(at(machine), &ident(1), offset as u64).await.unwrap() == bytes[offset..]);
    }
    assert_eq!(reason(download(at(follower), &ident(1), u64::MAX).await), "invalid_argument");
    assert_eq!(metric(follower, "rollcall_store_bytes"), bytes.len() as u64);

    // Without a timestamp of its own, a release reuses an ident or gets a free one.
    let later = v1::ReleaseOffer { any_timestamp: true, ..offer("acme/app/1/20270101000000", &bytes) };
    assert_eq!(check(follower, later).await.unwrap().stored.unwrap().ident, ident(1));
    let other = v1::ReleaseOffer { any_timestamp: true, ..offer(&ident(1), b"other") };
    assert_eq!(check(follower, other).await.unwrap().free_ident, "acme/app/1/20260101000001");

    // A flipped bit ends the download with an error, also before its offset, and the peer repairs its copy.
    for offset in [0, 2 * MIB as u64] {
        flip_bit(&file_of(follower, &bytes));
        assert_eq!(reason(download(at(follower), &ident(1), offset).await), "copy_damaged");
        await_copy(follower, &bytes);
    }
    assert_eq!(metric(follower, "rollcall_store_damaged_copies_total"), 2);

    done(&peers.rollcall(&["package", "promote", &ident(1), "stable"]));
    assert_eq!(reason(remove(at(follower), &ident(1)).await), "release_needed");
    done(&peers.rollcall(&["package", "demote", &ident(1), "stable"]));
    remove(at(follower), &ident(1)).await.unwrap();
    await_files(&peers, 0);
    assert_eq!(reason(download(at(follower), &ident(1), 0).await), "not_stored");
    assert_eq!(reason(upload(at(follower), &ident(1), b"other").await), "ident_taken");
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_upload_leaves_nothing_and_one_of_two_wins() {
    let mut peers = Peers::of(3);
    let (bytes, first) = (bytes_for(1, MIB), &peers.machines[0]);
    let whole = messages(offer(&ident(1), &bytes), &bytes);
    let cut = OpenUpload::begin(first, &whole[..3]).await;
    await_files(&peers, 1);
    assert_eq!(reason(cut.end(&[]).await), "upload_cut");
    await_files(&peers, 0);
    let changed = messages(offer(&ident(1), &bytes), &bytes_for(2, MIB));
    assert_eq!(reason(OpenUpload::begin(first, &changed).await.end(&[]).await), "invalid_argument");
    let longer = messages(offer(&ident(1), &bytes[..MIB - 1]), &bytes);
    assert_eq!(reason(OpenUpload::begin(first, &longer).await.end(&[]).await), "invalid_argument");
    await_files(&peers, 0);

    // Each limit is refused before the first chunk.
    let header = |size_bytes| messages(v1::ReleaseOffer { size_bytes, ..offer(&ident(1), &bytes) }, &[]);
    let (max, quota) = (Some(u64::MAX), Some(u64::MAX));
    for (max_release_bytes, quota_bytes, refusal) in
        [(None, None, "release_too_large"), (max, None, "quota_exceeded"), (max, quota, "disk_full")]
    {
        set_limits(at(first), v1::StoreLimits { max_release_bytes, quota_bytes, keep_count: None }).await.unwrap();
        assert_eq!(OpenUpload::begin(first, &header(1 << 60)).await.refusal().await, refusal);
        assert_eq!(
            reason(check(first, v1::ReleaseOffer { size_bytes: 1 << 60, ..offer(&ident(1), &bytes) }).await),
            refusal
        );
    }

    // The peer that receives an upload dies. It removes its part at its next start.
    let orphaned = OpenUpload::begin(first, &whole[..3]).await;
    await_files(&peers, 1);
    peers.machines[0].kill();
    assert!(orphaned.answer.await.unwrap().is_err());
    peers.start(0);
    await_files(&peers, 0);
    peers.await_leader();

    let rival = bytes_for(3, MIB);
    let rivals = messages(offer(&ident(1), &rival), &rival);
    let one = OpenUpload::begin(&peers.machines[1], &whole[..2]).await;
    let other = OpenUpload::begin(&peers.machines[2], &rivals[..2]).await;
    await_files(&peers, 2);
    let (winner, loser) = match tokio::join!(one.end(&whole[2..]), other.end(&rivals[2..])) {
        (Ok(_), loser) => (bytes, loser),
        (loser, other) => (other.map(|_| rival).unwrap(), loser),
    };
    assert_eq!(reason(loser), "ident_taken");
    await_copy(&peers.machines[0], &winner);
    assert!(download(at(&peers.machines[0]), &ident(1), 0).await.unwrap() == winner);
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_downloads_hold_up_nobody() {
    let peers = Peers::of(1);
    let (machine, bytes) = (&peers.machines[0], bytes_for(1, 12 * MIB));
    upload(at(machine), &ident(1), &bytes).await.unwrap();
    let mut stalled = Vec::new();
    for _ in 0..20 {
        let request = v1::DownloadRequest { ident: ident(1), offset: 0 };
        stalled.push(StoreServiceClient::new(patient(machine)).download(request).await.unwrap());
    }
    assert!(download(patient(machine), &ident(1), 0).await.unwrap() == bytes);
    let open = |count| {
        eventually("the downloads are counted", || (metric(machine, "rollcall_store_downloads") == count).then_some(()))
    };
    open(20);
    drop(stalled);
    open(0);
}

#[test]
#[ignore = "needs root"]
fn full_disks_refuse_releases_and_keep_room_for_the_log() {
    if passes_in_own_process(full_disks_refuse_releases_and_keep_room_for_the_log) {
        return;
    }
    rollcall_jepsen::power::apart::live_apart().unwrap();
    rollcall_jepsen::power::network::set_up().unwrap();
    let mount = |arguments: &[&str]| done(&std::process::Command::new("mount").args(arguments).output().unwrap());
    let mut peers = Peers::blank(0);
    // The reserve of such a small disk is 256 MiB.
    for (index, size) in ["size=260m", "size=272m", "size=400m"].into_iter().enumerate() {
        peers.machines.push(peers.new_machine());
        std::fs::create_dir(&peers.machines[index].dir).unwrap();
        mount(&["-t", "tmpfs", "-o", size, "tmpfs", peers.machines[index].dir.to_str().unwrap()]);
        peers.start(index);
    }
    peers.init();
    let (full, bytes) = (&peers.machines[0], bytes_for(1, 8 * MIB));
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        upload(at(full), &ident(1), &bytes).await.expect("a majority has room");
        let refusal = upload(at(full), &ident(2), &bytes_for(2, 9 * MIB)).await.unwrap_err();
        assert!(refusal.message().contains("256 MiB are reserved for the log"), "{refusal}");
        assert_eq!(reason(download(at(full), &ident(1), 0).await), "copy_missing");
    });
    assert_eq!(super::findings(&peers), ["peer_lacks_releases"]);
    assert_eq!((file_count(full), metric(full, "rollcall_store_missing_releases")), (0, 1));
    mount(&["-o", "remount,size=400m", full.dir.to_str().unwrap()]);
    await_copy(full, &bytes);
    for machine in &peers.machines {
        nix::mount::umount2(&machine.dir, nix::mount::MntFlags::MNT_DETACH).unwrap();
    }
}

/// Version 0.7 has uploaded a release of one's own without settings.
#[tokio::test(flavor = "multi_thread")]
async fn plan_names_the_private_files_of_an_archive_that_was_stored_without_settings() {
    let mut cluster = TracedCluster::new();
    cluster.group("app", "");
    cluster.add_node(&["app"]);
    cluster.build(1, "");
    std::fs::write(cluster.path("build/rollcall.toml"), format!("ident = '{}'", ident(1))).unwrap();
    let mut tar = std::process::Command::new("tar");
    let bytes = tar.args(["--mode=go=", "-cz", "."]).current_dir(cluster.path("build")).output().unwrap().stdout;
    let offered = v1::ReleaseOffer { format: "tar.gz".to_owned(), ..offer(&ident(1), &bytes) };
    let mut store = StoreServiceClient::new(at(&cluster.peers.machines[0]));
    store.upload(tokio_stream::iter(messages(offered, &bytes))).await.unwrap();

    let plan = eventually("the cluster knows the agent's level", || {
        let printed = cluster.run(&["-o", "json", "rollout", "plan", "app", "--to", &ident(1)]).stdout;
        String::from_utf8(printed).ok().filter(|plan| !plan.contains("until the agent is upgraded"))
    });
    assert_mentions(&plan, &["only root and the service's user can read server;", "`readers`"]);
}
