//! The `session` file: the cluster id, the last epoch, the peers' addresses, the highest fence that the cluster has
//! confirmed, and the data folder's locus.
//!
//! The agent can start without this file. It then uses only the endpoints in its config.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use rollcall_ident::{Fence, GroupName};
use serde::{Deserialize, Serialize};

use super::{DiskError, Layout, Place, read_sealed_text, seal_text, write_atomic};

/// BOUND: stored endpoints. A real cluster has about 5 peers.
const MAX_ENDPOINTS: usize = 64;

/// The longest that copying a journal of a few kilobytes takes.
const COPY_LIMIT: Duration = Duration::from_secs(1);

/// The content of the `session` file.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
struct SessionFile {
    cluster_id: String,
    epoch: u64,
    endpoints: Vec<String>,
    fence: u64,
    /// The locus that was reported to the cluster.
    locus: String,
    /// The current form of the locus, if an older agent reported a different form for the same location.
    place: String,
}

/// Session data that survives a restart of the agent.
#[derive(Debug)]
pub struct SessionMemory {
    path: PathBuf,
    stored: SessionFile,
    /// The data folder's current locus. Empty until [`Self::locate`] is called.
    here: String,
}

/// The data folder's location as reported to the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Located {
    /// The cluster treats a different locus as a different location.
    pub locus: String,
    /// The data folder was copied, moved or restored since its last session.
    pub is_from_elsewhere: bool,
}

impl SessionMemory {
    /// Loads the file. Uses defaults if it is missing or damaged.
    ///
    /// # Errors
    /// [`DiskError`] if the file cannot be read.
    pub fn load(layout: &Layout) -> Result<Self, DiskError> {
        let path = layout.root().join("session");
        let text = read_sealed_text(&path)?.unwrap_or_default();
        let stored = toml::from_str(&text).unwrap_or_default();
        Ok(Self { path, stored, here: String::new() })
    }

    /// The agent's cluster. Empty before the first session.
    #[must_use]
    pub fn cluster_id(&self) -> &str {
        &self.stored.cluster_id
    }

    /// The epoch of the last session, or a later revision from a refusal. Zero if there is neither.
    #[must_use]
    pub fn epoch(&self) -> u64 {
        self.stored.epoch
    }

    /// Peer addresses received from the cluster.
    #[must_use]
    pub fn endpoints(&self) -> &[String] {
        &self.stored.endpoints
    }

    /// The highest fence that the cluster has confirmed for this node.
    #[must_use]
    pub fn fence(&self) -> Fence {
        Fence(self.stored.fence)
    }

    /// Compares the data folder's location with the one that the cluster has recorded.
    ///
    /// The cluster refuses a new locus while the node's last session may still be open. The node therefore keeps
    /// reporting its accepted locus until the folder moves, even if this version computes a different hash.
    pub fn locate(&mut self, layout: &Layout, place: &Place) -> Located {
        self.here = place.locus();
        let SessionFile { locus, place: known, .. } = &self.stored;
        if locus.is_empty() {
            return Located { locus: self.here.clone(), is_from_elsewhere: false };
        }
        let is_same = match known.as_str() {
            "" => *locus == self.here || place.had_locus(locus, || was_appended_in_place(layout)),
            known => known == self.here,
        };
        if !is_same {
            return Located { locus: self.here.clone(), is_from_elsewhere: true };
        }
        let locus = locus.clone();
        self.replace(SessionFile { place: self.current_locus_if_different(&locus), ..self.stored.clone() });
        Located { locus, is_from_elsewhere: false }
    }

    fn current_locus_if_different(&self, locus: &str) -> String {
        if self.here == locus { String::new() } else { self.here.clone() }
    }

    /// Stores a new session.
    pub fn store(&mut self, cluster_id: &str, epoch: u64, endpoints: &[String]) {
        let endpoints = endpoints.iter().take(MAX_ENDPOINTS).cloned().collect();
        self.replace(SessionFile { cluster_id: cluster_id.to_owned(), epoch, endpoints, ..self.stored.clone() });
    }

    /// Raises the stored epoch to `epoch`. Returns whether it changed.
    pub fn learn(&mut self, epoch: u64) -> bool {
        let is_newer = epoch > self.stored.epoch;
        if is_newer {
            self.replace(SessionFile { epoch, ..self.stored.clone() });
        }
        is_newer
    }

    /// Records that the cluster accepted this locus, and the fence that the cluster has for the node.
    pub fn confirm(&mut self, locus: &str, fence: Fence) {
        let fence = fence.0.max(self.stored.fence);
        let place = self.current_locus_if_different(locus);
        self.replace(SessionFile { locus: locus.to_owned(), place, fence, ..self.stored.clone() });
    }

    /// Writes the file if its content changed. An error is only logged, because the session works without the file.
    fn replace(&mut self, stored: SessionFile) {
        if stored == self.stored {
            return;
        }
        self.stored = stored;
        let text = toml::to_string(&self.stored).expect("strings and numbers always serialise");
        if let Err(error) = write_atomic(&self.path, seal_text(&text).as_bytes()) {
            tracing::warn!(%error, "could not save the session file");
        }
    }
}

/// Whether any journal was modified well after its creation, which shows that the folder is not a fresh copy. A copied
/// file's creation time is close to or later than its modification time.
fn was_appended_in_place(layout: &Layout) -> bool {
    let has_grown = |group: GroupName| {
        let metadata = fs::metadata(layout.service(&group).journal()).ok()?;
        let grown_for = metadata.modified().ok()?.duration_since(metadata.created().ok()?).ok()?;
        Some(grown_for >= COPY_LIMIT)
    };
    layout.groups().is_ok_and(|groups| groups.into_iter().any(|group| has_grown(group).unwrap_or(false)))
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::host::disk::place::tests::{on_xfs, released_locus};

    #[test]
    fn old_locus_is_kept_when_the_disk_is_renumbered() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::prepare(dir.path()).unwrap();
        let journal = layout.prepare_service(&"app.default".parse().unwrap()).unwrap().journal();
        fs::write(&journal, "x").unwrap();
        let released = released_locus(&on_xfs(0x801));
        SessionMemory::load(&layout).unwrap().confirm(&released, Fence(20));
        let located = SessionMemory::load(&layout).unwrap().locate(&layout, &on_xfs(0x811));
        assert_eq!(located, Located { locus: on_xfs(0x811).locus(), is_from_elsewhere: true }, "it may be a copy");
        let written_at = fs::metadata(&journal).unwrap().created().unwrap() + COPY_LIMIT;
        fs::File::options().append(true).open(&journal).unwrap().set_modified(written_at).unwrap();
        let same = Located { locus: released.clone(), is_from_elsewhere: false };
        for device_number in [0x811, 0x821] {
            let mut memory = SessionMemory::load(&layout).unwrap();
            assert_eq!(memory.locate(&layout, &on_xfs(device_number)), same, "{device_number:#x}");
            memory.confirm(&released, Fence(20));
        }
        // The old form is accepted once. Later starts compare the new form.
        let stored = SessionMemory::load(&layout).unwrap().stored;
        assert_eq!((stored.locus, stored.place), (released, on_xfs(0x801).locus()));
    }

    #[test]
    fn moved_folder_reports_its_new_locus() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::prepare(dir.path()).unwrap();
        let here = on_xfs(0x801).locus();
        SessionMemory::load(&layout).unwrap().confirm("another place", Fence(20));
        let mut memory = SessionMemory::load(&layout).unwrap();
        assert_eq!(memory.locate(&layout, &on_xfs(0x801)), Located { locus: here.clone(), is_from_elsewhere: true });
        memory.confirm(&here, Fence(20));
        let located = SessionMemory::load(&layout).unwrap().locate(&layout, &on_xfs(0x811));
        assert_eq!(located, Located { locus: here, is_from_elsewhere: false });
    }

    #[test]
    fn damaged_session_file_is_ignored_entirely() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::prepare(dir.path()).unwrap();
        let mut memory = SessionMemory::load(&layout).unwrap();
        memory.store("6f1c0d2e-0000-4000-8000-00000000000a", 7, &["127.0.0.1:7400".to_owned()]);
        memory.confirm("here", Fence(20));
        let path = dir.path().join("session");
        let whole = fs::read(&path).unwrap();
        let known = |memory: &SessionMemory| (memory.epoch(), memory.fence(), memory.stored.locus.clone());
        assert_eq!(known(&SessionMemory::load(&layout).unwrap()), (7, Fence(20), "here".to_owned()));
        let cuts = (0..whole.len()).map(|cut| whole[..cut].to_vec());
        let flips = (0..whole.len() * 8).map(|bit| {
            let mut flipped = whole.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            flipped
        });
        for damaged in cuts.chain(flips) {
            fs::write(&path, &damaged).unwrap();
            let memory = SessionMemory::load(&layout).unwrap();
            assert_eq!(known(&memory), (0, Fence(0), String::new()));
            assert!(memory.cluster_id().is_empty() && memory.endpoints().is_empty());
        }
    }
}
