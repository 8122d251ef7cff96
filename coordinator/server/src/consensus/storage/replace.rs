//! Replaces the content of a data directory atomically.
//!
//! The replacement is built in a subfolder, and one rename commits it. Its parts are then moved into place. If that is
//! interrupted, the next process to lock the directory finishes it.
//!
//! # Invariants
//! - CRASH: before the rename, the old data is unchanged. After it, a peer only ever starts from the new data.
//! - Nothing is deleted. The old data is kept in a folder named after its cluster.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::error::{IoContext as _, StorageError};
use super::files::{create_dir_durable, sync_dir};
use super::identity::{DataDir, IDENTITY_FILE, LOCK_FILE, read_identity};
use super::recover::{HISTORY_DIR, LOG_DIR, SNAPSHOT_DIR};
use crate::consensus::storage::TLS_DIR;

/// Holds the last address that `auto` chose, so that a further address on the machine doesn't stop the peer.
pub const ADDRESS_FILE: &str = "address";

/// The folder in which the replacement is built. Each attempt first removes an unfinished one.
const STAGING: &str = "replacement-unfinished";

/// The name of that folder after the commit.
const READY: &str = "replacement";

/// The subfolder of [`READY`] that collects the old parts.
const FORMER: &str = "former";

/// The parts in the order they are moved. The identity is last, because it marks the directory as a complete peer.
const PARTS: [&str; 5] = [LOG_DIR, SNAPSHOT_DIR, HISTORY_DIR, TLS_DIR, IDENTITY_FILE];

/// A data directory under construction, inside the one that it will replace.
pub(super) struct Replacement<'a> {
    dir: &'a DataDir,
    path: PathBuf,
}

impl<'a> Replacement<'a> {
    /// Creates an empty staging folder.
    pub(super) fn begin(dir: &'a DataDir) -> Result<Self, StorageError> {
        let path = dir.path().join(STAGING);
        remove_if_exists(&path)?;
        create_dir_durable(&path)?;
        Ok(Self { dir, path })
    }

    /// The staging folder.
    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Commits the replacement, whose files must be synced. Returns the folder with the old data, if there was any.
    pub(super) fn commit(self) -> Result<Option<PathBuf>, StorageError> {
        let lock = self.path.join(LOCK_FILE);
        fs::remove_file(&lock).at("remove", &lock)?;
        // The history starts empty and is rebuilt from the snapshot.
        create_dir_durable(&self.path.join(HISTORY_DIR))?;
        sync_dir(&self.path)?;
        let ready = self.dir.path().join(READY);
        fs::rename(&self.path, &ready).at("rename to", &ready)?;
        sync_dir(self.dir.path())?;
        finish(self.dir.path())
    }
}

impl Drop for Replacement<'_> {
    /// Removes an uncommitted replacement, which may hold keys. If that fails, the next attempt removes it.
    fn drop(&mut self) {
        let _ = remove_if_exists(&self.path);
    }
}

/// Moves the parts of a committed replacement into place, if there is one. Returns the folder with the old data.
pub(super) fn finish(dir: &Path) -> Result<Option<PathBuf>, StorageError> {
    let ready = dir.join(READY);
    if !ready.is_dir() {
        return Ok(None);
    }
    create_dir_durable(&ready.join(FORMER))?;
    let mut last = None;
    while let Some(step) = next_move(dir)? {
        step.make()?;
        last = Some(step.to);
    }
    remove_if_exists(&ready)?;
    sync_dir(dir)?;
    // If there was old data, the last move gave it its final name.
    Ok(last.filter(|last| !PARTS.iter().any(|part| *last == dir.join(part))))
}

/// One rename.
#[derive(Debug)]
struct Move {
    from: PathBuf,
    to: PathBuf,
}

impl Move {
    /// Renames and syncs both folders.
    fn make(&self) -> Result<(), StorageError> {
        fs::rename(&self.from, &self.to).at("move to", &self.to)?;
        self.to.parent().map_or(Ok(()), sync_dir)?;
        self.from.parent().map_or(Ok(()), sync_dir)
    }
}

/// Derives the next move from the files on disk alone, so the sequence can resume after any crash.
fn next_move(dir: &Path) -> Result<Option<Move>, StorageError> {
    let (ready, former) = (dir.join(READY), dir.join(READY).join(FORMER));
    for part in PARTS {
        let (new, place) = (ready.join(part), dir.join(part));
        if exists(&new)? {
            return Ok(Some(match exists(&place)? {
                true => Move { from: place, to: former.join(part) },
                false => Move { from: new, to: place },
            }));
        }
    }
    // Name the old data after its cluster. Without an identity there is no old data.
    let Some(identity) = read_identity(&former.join(IDENTITY_FILE))? else { return Ok(None) };
    let mut kept = dir.join(format!("former-{}", identity.cluster));
    let mut number = 1;
    while exists(&kept)? {
        number += 1;
        kept = dir.join(format!("former-{}-{number}", identity.cluster));
    }
    Ok(Some(Move { from: former, to: kept }))
}

/// Returns an entry that shows the data directory is in use, or `None` if it is empty.
pub(super) fn first_in(dir: &DataDir) -> Result<Option<String>, StorageError> {
    for entry in fs::read_dir(dir.path()).at("read", dir.path())? {
        let name = entry.at("read", dir.path())?.file_name().to_string_lossy().into_owned();
        // A blank peer leaves its lock, its address and, if it is killed, its local socket.
        if ![LOCK_FILE, STAGING, ADDRESS_FILE].contains(&name.as_str()) && !name.ends_with(".sock") {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

fn exists(path: &Path) -> Result<bool, StorageError> {
    path.try_exists().at("look for", path)
}

fn remove_if_exists(path: &Path) -> Result<(), StorageError> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error).at("remove", path),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use rollcall_ident::{ClusterId, PeerId};

    use super::super::identity::Identity;
    use super::*;

    const OLD: Identity = Identity { cluster: ClusterId([7; 16]), peer: PeerId(3) };
    const NEW: Identity = Identity { cluster: ClusterId([9; 16]), peer: PeerId(3) };

    /// Creates a peer's folder with a marker file in each part.
    fn lay_out(path: &Path, identity: Identity, whose: &str) {
        let dir = DataDir::lock(path).unwrap();
        dir.store_identity(identity).unwrap();
        for part in [LOG_DIR, SNAPSHOT_DIR, HISTORY_DIR] {
            fs::create_dir_all(path.join(part)).unwrap();
            fs::write(path.join(part).join("whose"), whose).unwrap();
        }
    }

    fn whose(path: &Path) -> Vec<String> {
        [LOG_DIR, SNAPSHOT_DIR, HISTORY_DIR]
            .map(|part| fs::read_to_string(path.join(part).join("whose")).unwrap())
            .into()
    }

    /// Creates a folder with a committed replacement whose parts have not been moved.
    fn ready() -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        lay_out(folder.path(), OLD, "old");
        let staging = folder.path().join(STAGING);
        lay_out(&staging, NEW, "new");
        fs::remove_file(staging.join(LOCK_FILE)).unwrap();
        fs::rename(staging, folder.path().join(READY)).unwrap();
        fs::create_dir(folder.path().join(READY).join(FORMER)).unwrap();
        folder
    }

    #[test]
    fn next_start_finishes_an_interrupted_replacement() {
        let mut moves = 0;
        loop {
            let folder = ready();
            for _ in 0..moves {
                next_move(folder.path()).unwrap().unwrap().make().unwrap();
            }
            let is_last = next_move(folder.path()).unwrap().is_none();
            let dir = DataDir::lock(folder.path()).unwrap();
            assert_eq!(dir.load_identity().unwrap(), Some(NEW), "after {moves} moves");
            assert_eq!(whose(folder.path()), ["new"; 3], "after {moves} moves");
            let kept = folder.path().join(format!("former-{}", OLD.cluster));
            assert_eq!(read_identity(&kept.join(IDENTITY_FILE)).unwrap(), Some(OLD));
            assert_eq!(whose(&kept), ["old"; 3]);
            assert!(!folder.path().join(READY).exists());
            if is_last {
                break;
            }
            moves += 1;
        }
        assert_eq!(moves, 9, "two moves per part, and one for the old data");
    }

    #[test]
    fn uncommitted_replacement_leaves_the_old_data_unchanged() {
        let folder = tempfile::tempdir().unwrap();
        lay_out(folder.path(), OLD, "old");
        lay_out(&folder.path().join(STAGING), NEW, "half");
        let dir = DataDir::lock(folder.path()).unwrap();
        assert_eq!(dir.load_identity().unwrap(), Some(OLD));
        assert_eq!(whose(folder.path()), ["old"; 3]);
        let again = Replacement::begin(&dir).unwrap();
        assert_eq!(fs::read_dir(again.path()).unwrap().count(), 0, "the unfinished replacement is removed");
    }
}
