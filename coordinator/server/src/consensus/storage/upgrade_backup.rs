//! The snapshot that each peer keeps from before an upgrade raises the feature level. It has the earlier level, so the
//! earlier release can restore it.
//!
//! # Invariants
//! - CRASH: the file is durable before the peer applies the raise. After a crash, the peer replays the raise and writes it then.
//! - BOUND: the folder holds one file, that of the latest upgrade.
//! - A failure does not stop the peer.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use rollcall_rollout::State;

use super::error::{IoContext as _, StorageError};
use super::files::{create_dir_durable, rename_durable};
use super::snapshot_build::SnapshotBuilder;
use super::snapshot_store::run_blocking;

/// The folder `before-upgrade` of a data directory.
#[derive(Debug, Clone)]
pub(super) struct UpgradeBackup {
    dir: PathBuf,
}

impl UpgradeBackup {
    pub(super) fn in_data_dir(data_dir: &Path) -> Self {
        Self { dir: data_dir.join("before-upgrade") }
    }

    /// Keeps the snapshot of `builder`, whose state is `state`. A blank peer and a new cluster have nothing to keep.
    pub(super) async fn keep(&self, state: &State, builder: SnapshotBuilder) {
        let level = state.feature_level();
        if level == 1 && state.nodes().is_empty() && state.groups().is_empty() {
            return;
        }
        let backup = self.clone();
        if let Err(error) = run_blocking(move || backup.write(level, &builder)).await {
            tracing::error!(%error, level, "could not keep a snapshot from before the upgrade; look on another peer");
        }
    }

    fn write(&self, level: u32, builder: &SnapshotBuilder) -> Result<(), StorageError> {
        create_dir_durable(&self.dir)?;
        let mut earlier = Vec::new();
        for entry in fs::read_dir(&self.dir).at("read", &self.dir)? {
            let path = entry.at("read", &self.dir)?.path();
            match level_of(&path) {
                // A start replays the log with its earlier raises.
                Some(kept) if kept >= level => return Ok(()),
                Some(_) => earlier.push(path),
                None => {}
            }
        }
        let written = builder.export()?;
        let path = self.dir.join(format!("level-{level}.snap"));
        fs::set_permissions(written.path(), Permissions::from_mode(0o600)).at("protect", written.path())?;
        rename_durable(written.path(), &path)?;
        tracing::info!(path = %path.display(), "kept a snapshot from before the upgrade");
        earlier.iter().try_for_each(|older| fs::remove_file(older).at("remove", older))
    }
}

fn level_of(file: &Path) -> Option<u32> {
    file.file_name()?.to_str()?.strip_prefix("level-")?.strip_suffix(".snap")?.parse().ok()
}
