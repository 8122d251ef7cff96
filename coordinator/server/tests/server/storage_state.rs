//! Tests the state machine, snapshots and history across restarts and snapshot transfers.

use std::fs;
use std::path::Path;

use openraft::storage::{RaftLogStorage as _, RaftLogStorageExt as _, RaftStateMachine as _};
use openraft::{RaftSnapshotBuilder as _, StorageHelper};
use rollcall_coordinator::storage::types::{Snapshot, log_id};
use rollcall_coordinator::storage::{DataDir, HistoryError, RETAINED_REVISIONS, Sizes, Storage, StorageError, VoteV1};
use rollcall_ident::Revision;
use tempfile::TempDir;

use crate::storage_support::folder::{as_if_killed, copy_folder, files_with, scratch};
use crate::storage_support::sample::entry;
use crate::storage_support::verify::apply_committed;

struct Peer {
    storage: Storage,
    // The folder's lock, which must be dropped last.
    dir: DataDir,
}

impl Peer {
    fn open(folder: &Path) -> Self {
        let dir = DataDir::lock(folder).unwrap();
        Self { storage: Storage::open(&dir, Sizes::default()).unwrap(), dir }
    }

    /// A new peer with entries up to `last` applied.
    async fn with_entries(last: u64) -> (Self, TempDir) {
        let folder = scratch();
        let mut peer = Self::open(folder.path());
        peer.append_and_apply(0, last).await;
        (peer, folder)
    }

    async fn append_and_apply(&mut self, from: u64, last: u64) {
        self.append_and_apply_of(1, from, last).await;
    }

    async fn append_and_apply_of(&mut self, term: u64, from: u64, last: u64) {
        let entries: Vec<_> = (from..=last).map(|index| entry(term, index)).collect();
        self.storage.log.blocking_append(entries.clone()).await.unwrap();
        self.storage.log.save_committed(Some(log_id(term, last))).await.unwrap();
        // Saving the vote syncs the log, which makes the committed index durable.
        self.storage.log.save_vote(&VoteV1 { term, node: 1, committed: true }.into()).await.unwrap();
        let stream = futures::stream::iter(entries.into_iter().map(|entry| Ok((entry, None))));
        self.storage.state_machine.apply(stream).await.unwrap();
    }

    async fn snapshot(&mut self) -> Snapshot {
        self.storage.state_machine.get_snapshot_builder().await.build_snapshot().await.unwrap()
    }

    fn applied(&self) -> rollcall_coordinator::storage::AppliedState {
        self.storage.applied.borrow().clone()
    }

    async fn revisions_from(&self, from: u64) -> Vec<u64> {
        // The history is written asynchronously.
        self.storage.history.flush().await;
        let mut found = Vec::new();
        let mut next = Revision(from);
        while next <= self.storage.history.applied() {
            let page = self.storage.history.read(next, 700).await.unwrap();
            found.extend(page.records.iter().map(|record| record.record.revision.0));
            next = page.next;
        }
        found
    }
}

fn snapshots(dir: &Path) -> usize {
    files_with(&dir.join("snapshots"), "snap").len()
}

#[tokio::test]
async fn restart_loads_the_snapshot_and_replays_the_log() {
    let (mut peer, folder) = Peer::with_entries(100).await;
    let snapshot = peer.snapshot().await;
    assert_eq!(snapshot.meta.last_log_id, Some(log_id(1, 100)));
    peer.append_and_apply(101, 150).await;
    peer.storage.log.purge(log_id(1, 90)).await.unwrap();
    let before = peer.applied();
    drop(peer);

    let mut peer = Peer::open(folder.path());
    assert_eq!(peer.applied().revision(), Revision(100));
    apply_committed(&mut peer.storage).await.unwrap();
    assert_eq!(peer.applied().last_applied, before.last_applied);
    assert_eq!(*peer.applied().state, *before.state);
    assert_eq!(peer.revisions_from(1).await, (1..=150).collect::<Vec<_>>());
}

#[tokio::test]
async fn optional_snapshot_waits_until_a_start_has_restored_the_history() {
    async fn take_optional_snapshot(peer: &mut Peer) -> bool {
        let builder = peer.storage.state_machine.get_snapshot_builder().await;
        let build = move || builder.build_if_history_is_whole(Sizes::default().history_revisions).unwrap();
        tokio::task::spawn_blocking(build).await.unwrap()
    }
    let (mut peer, folder) = Peer::with_entries(100).await;
    // The history begins anew, as after a failure of its files.
    peer.storage.history.reset(Revision(100), peer.applied().state.audit_head()).await;
    peer.append_and_apply(101, 150).await;
    assert!(!take_optional_snapshot(&mut peer).await);
    assert_eq!(snapshots(folder.path()), 0);
    drop(peer);

    let mut peer = Peer::open(folder.path());
    apply_committed(&mut peer.storage).await.unwrap();
    assert!(take_optional_snapshot(&mut peer).await);
    drop(peer);
    let peer = Peer::open(folder.path());
    assert_eq!(peer.applied().revision(), Revision(150));
    assert_eq!(peer.revisions_from(1).await, (1..=150).collect::<Vec<_>>());
}

/// Copies a snapshot at entry 12 into a peer's folder. Entries 11 and 12 are from term 2.
async fn add_snapshot_of_term_2(folder: &Path) {
    let (mut other, other_folder) = Peer::with_entries(10).await;
    other.append_and_apply_of(2, 11, 12).await;
    other.snapshot().await;
    drop(other);
    copy_folder(&other_folder.path().join("snapshots"), &folder.join("snapshots")).unwrap();
}

#[tokio::test]
async fn peer_starts_when_its_snapshot_is_ahead_of_its_log() {
    // Uncommitted entries from a deposed leader.
    let (mut peer, folder) = Peer::with_entries(10).await;
    peer.storage.log.blocking_append((11..=14).map(|index| entry(1, index))).await.unwrap();
    drop(peer);
    // Their replacements reached a snapshot, but the power failed before the log synced them.
    add_snapshot_of_term_2(folder.path()).await;

    let mut peer = Peer::open(folder.path());
    assert_eq!(peer.storage.log.bounds().unwrap().1, Some(log_id(1, 11)));
    let Storage { log, state_machine, .. } = &mut peer.storage;
    // openraft's start-up moves the log to after the snapshot.
    StorageHelper::new(log, state_machine).with_id(1).get_initial_state().await.unwrap();
    assert_eq!(peer.storage.log.bounds().unwrap().0, Some(log_id(2, 12)));
    assert_eq!(peer.applied().last_applied, Some(log_id(2, 12)));
}

#[tokio::test]
async fn conflicting_committed_entries_are_damage() {
    let (peer, folder) = Peer::with_entries(12).await;
    drop(peer);
    add_snapshot_of_term_2(folder.path()).await;

    let dir = DataDir::lock(folder.path()).unwrap();
    let error = Storage::open(&dir, Sizes::default()).err().unwrap();
    assert!(error.to_string().contains("entry 12 was committed in term 1, and elsewhere in term 2"), "{error}");
}

#[tokio::test]
async fn transferred_snapshot_includes_the_history() {
    let (mut leader, _leader_folder) = Peer::with_entries(3000).await;
    let sent = leader.snapshot().await;
    let (mut follower, folder) = Peer::with_entries(10).await;

    let mut receiver = follower.storage.snapshots.receive().unwrap();
    loop {
        let chunk = sent.snapshot.read_chunk(receiver.bytes(), 10_000).await.unwrap();
        if chunk.is_empty() {
            break;
        }
        receiver.write_chunk(&chunk).unwrap();
    }
    let received = receiver.finish().unwrap();
    assert_eq!(received.meta, sent.meta);
    follower.storage.state_machine.install_snapshot(&received.meta, received.snapshot).await.unwrap();

    assert_eq!(*follower.applied().state, *leader.applied().state);
    assert_eq!(follower.applied().last_applied, Some(log_id(1, 3000)));
    assert_eq!(follower.revisions_from(1).await, (1..=3000).collect::<Vec<_>>());
    assert_eq!(follower.storage.snapshots.current().unwrap().meta, sent.meta);
    drop(follower);
    let follower = Peer::open(folder.path());
    assert_eq!(*follower.applied().state, *leader.applied().state);
    assert_eq!(follower.revisions_from(1).await, (1..=3000).collect::<Vec<_>>());
}

#[tokio::test]
async fn snapshot_damaged_in_transit_is_refused_and_removed() {
    let (mut leader, folder) = Peer::with_entries(50).await;
    let sent = leader.snapshot().await;
    let size = usize::try_from(sent.snapshot.bytes()).unwrap();
    let whole = sent.snapshot.read_chunk(0, size).await.unwrap();
    for (at, keep) in [(0, size), (size / 2, size), (size - 1, size), (0, size - 1), (0, size / 2), (0, 0)] {
        let mut bytes = whole[..keep].to_vec();
        if keep == size {
            bytes[at] ^= 4;
        }
        let mut receiver = leader.storage.snapshots.receive().unwrap();
        receiver.write_chunk(&bytes).unwrap();
        let error = receiver.finish().unwrap_err();
        assert!(matches!(error, StorageError::Damaged { .. } | StorageError::Newer { .. }), "{error}");
    }
    drop(leader.storage.snapshots.receive().unwrap());
    assert_eq!(files_with(&folder.path().join("snapshots"), "tmp"), Vec::<std::path::PathBuf>::new());
}

#[tokio::test]
async fn a_snapshot_of_something_else_is_not_installed() {
    let (mut leader, _leader_folder) = Peer::with_entries(50).await;
    let mut sent = leader.snapshot().await;
    sent.meta.last_log_id = Some(log_id(1, 49));
    let (mut follower, _folder) = Peer::with_entries(10).await;
    let before = follower.applied().last_applied;
    follower.storage.state_machine.install_snapshot(&sent.meta, sent.snapshot).await.unwrap_err();
    assert_eq!(follower.applied().last_applied, before);
    assert!(follower.storage.snapshots.current().is_none());
}

#[tokio::test]
async fn the_newest_snapshot_is_kept_and_leftovers_are_not() {
    let (mut peer, folder) = Peer::with_entries(10).await;
    for round in 1..6 {
        peer.append_and_apply(round * 10 + 1, round * 10 + 10).await;
        peer.snapshot().await;
    }
    assert_eq!(snapshots(folder.path()), 1);
    drop(peer);
    let leftover = folder.path().join("snapshots/00000000000000000099-00000000000000000001.snap.tmp");
    fs::write(&leftover, b"half a snapshot").unwrap();
    let peer = Peer::open(folder.path());
    assert_eq!(peer.applied().revision(), Revision(60));
    assert!(!leftover.exists());
}

#[tokio::test]
async fn snapshot_stays_readable_after_its_file_is_removed() {
    let (mut peer, folder) = Peer::with_entries(10).await;
    let sent = peer.snapshot().await;
    for round in 1..4 {
        peer.append_and_apply(round * 10 + 1, round * 10 + 10).await;
        peer.snapshot().await;
    }
    assert!(!sent.snapshot.path().exists());
    let size = usize::try_from(sent.snapshot.bytes()).unwrap();
    assert_eq!(sent.snapshot.read_chunk(0, size).await.unwrap().len(), size);
    assert_eq!(snapshots(folder.path()), 1);
}

#[tokio::test]
async fn a_crash_while_a_snapshot_is_installed_leaves_the_old_or_the_new_state() {
    let (mut leader, _leader_folder) = Peer::with_entries(400).await;
    let sent = leader.snapshot().await;
    let (mut follower, folder) = Peer::with_entries(10).await;
    let old = follower.applied().last_applied;
    let installing = follower.storage.state_machine.install_snapshot(&sent.meta, sent.snapshot);
    tokio::pin!(installing);
    // Each copy taken during the install stands for a crash at that moment.
    loop {
        let left = as_if_killed(folder.path());
        let mut peer = Peer::open(left.path());
        apply_committed(&mut peer.storage).await.unwrap();
        let found = peer.applied().last_applied;
        assert!(found == old || found == sent.meta.last_log_id, "{found:?}");
        let expected = found.unwrap().index;
        assert_eq!(peer.revisions_from(1).await, (1..=expected).collect::<Vec<_>>());
        if futures::poll!(&mut installing).is_ready() {
            break;
        }
    }
    assert_eq!(Peer::open(as_if_killed(folder.path()).path()).applied().last_applied, sent.meta.last_log_id);
}

#[tokio::test]
async fn history_can_be_read_from_any_revision() {
    let (peer, _folder) = Peer::with_entries(500).await;
    let page = peer.storage.history.read(Revision(100), 10).await.unwrap();
    let found: Vec<_> = page.records.iter().map(|record| record.record.revision.0).collect();
    assert_eq!(found, (100..110).collect::<Vec<_>>());
    assert_eq!(page.next, Revision(110));
    let end = peer.storage.history.read(Revision(501), 10).await.unwrap();
    assert_eq!((end.records.len(), end.next), (0, Revision(501)));
    // A read beyond the end does not move the cursor.
    assert_eq!(peer.storage.history.read(Revision(9_000), 10).await.unwrap().next, Revision(9_000));
}

#[tokio::test]
async fn history_is_trimmed_to_its_retention() {
    let (mut peer, folder) = Peer::with_entries(2000).await;
    // Blank entries advance the history without adding records.
    let far = RETAINED_REVISIONS + 1500;
    let blank = openraft::EntryPayload::Blank;
    for index in (far..far + 5).chain([far + 5]) {
        let entry = rollcall_coordinator::storage::types::Entry { log_id: log_id(2, index), payload: blank.clone() };
        peer.storage.state_machine.apply(futures::stream::iter([Ok((entry, None))])).await.unwrap();
    }
    peer.storage.history.flush().await;
    let floor = peer.storage.history.bounds().floor;
    assert!(floor >= Revision(1000) && floor <= Revision(1505), "{floor}");
    let error = peer.storage.history.read(Revision(1), 10).await.unwrap_err();
    assert_eq!(error, HistoryError::Compacted { floor });
    assert_eq!(peer.revisions_from(floor.0 + 1).await, (floor.0 + 1..=2000).collect::<Vec<_>>());
    // A snapshot carries the same bounds.
    let sent = peer.snapshot().await;
    let (mut follower, _other) = Peer::with_entries(10).await;
    follower.storage.state_machine.install_snapshot(&sent.meta, sent.snapshot).await.unwrap();
    follower.storage.history.flush().await;
    assert_eq!(follower.storage.history.bounds().floor, floor);
    assert_eq!(follower.storage.history.applied(), Revision(far + 5));
    drop(folder);
    drop(peer.dir);
}
