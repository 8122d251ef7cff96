//! The node's identity: a UUID in its data folder, and the location of that file.

use std::fs;
use std::path::Path;

use rollcall_ident::{BootId, MachineId, NodeId};

use super::{DiskError, Place, open_sealed_text, read_optional, seal_text, write_atomic};

/// The node's identity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The UUID.
    pub node_id: NodeId,
    /// The location of the identity file. It differs in a copy of the data folder.
    pub place: Place,
    /// No readable identity existed, so this is a new node.
    pub is_new: bool,
    /// The identity file was just written, so `place` cannot be compared with its earlier location.
    pub is_rewritten: bool,
}

impl Identity {
    /// Reads the identity, or creates one if none exists. Repairs a truncated or damaged file from its copy.
    ///
    /// # Errors
    /// [`DiskError`]
    pub fn load_or_create(data_dir: &Path, machine_id: &str) -> Result<Self, DiskError> {
        let paths = [data_dir.join("identity"), data_dir.join("identity.copy")];
        let found = [find(&paths[0])?, find(&paths[1])?];
        // Prefer a file with a valid checksum: a flipped bit can produce another valid UUID.
        let best = found.iter().rev().flatten().max_by_key(|found| found.is_sealed);
        let (node_id, is_new) = match best {
            Some(found) => (found.node_id, false),
            None => (NodeId(*uuid::Uuid::new_v4().as_bytes()), true),
        };
        let is_valid =
            |found: &Option<Found>| found.as_ref().is_some_and(|found| found.is_sealed && found.node_id == node_id);
        for (path, found) in paths.iter().zip(&found) {
            if !is_valid(found) {
                tracing::warn!(%node_id, path = %path.display(), "writing the node's identity");
                write_atomic(path, seal_text(&format!("{node_id}\n")).as_bytes())?;
            }
        }
        let place = Place::read(&paths[0], machine_id)?;
        Ok(Self { node_id, place, is_new, is_rewritten: !is_valid(&found[0]) })
    }
}

/// An identity in a file.
struct Found {
    node_id: NodeId,
    /// The file has a valid checksum. Older agents wrote none.
    is_sealed: bool,
}

fn find(path: &Path) -> Result<Option<Found>, DiskError> {
    let Some(bytes) = read_optional(path)? else { return Ok(None) };
    let sealed = open_sealed_text(&bytes);
    // A wrong checksum means damage. A bare UUID comes from an older agent.
    let text = sealed.or_else(|| std::str::from_utf8(&bytes).ok().filter(|text| text.trim_end().len() == UUID_LENGTH));
    let node_id = text.and_then(|text| text.trim_end().parse().ok());
    Ok(node_id.map(|node_id| Found { node_id, is_sealed: sealed.is_some() }))
}

/// Length of a UUID in text form.
const UUID_LENGTH: usize = 36;

/// Reads the id of the current boot. A changed id proves a reboot.
///
/// # Errors
/// [`DiskError`]
pub fn boot_id() -> Result<BootId, DiskError> {
    let path = Path::new("/proc/sys/kernel/random/boot_id");
    fs::read_to_string(path)
        .and_then(|text| text.parse().map_err(std::io::Error::other))
        .map_err(DiskError::new("read", path))
}

/// Reads `/etc/machine-id`. The id is empty if the file cannot be read.
#[must_use]
pub fn machine_id() -> MachineId {
    MachineId::System(fs::read_to_string("/etc/machine-id").map(|text| text.trim().to_owned()).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identity_survives_any_truncation_or_bit_flip() {
        let dir = tempfile::tempdir().unwrap();
        let node_id = Identity::load_or_create(dir.path(), "m").unwrap().node_id;
        for path in ["identity", "identity.copy"].map(|name| dir.path().join(name)) {
            let whole = fs::read(&path).unwrap();
            let cuts = (0..whole.len()).map(|cut| whole[..cut].to_vec());
            let flips = (0..whole.len() * 8).map(|bit| {
                let mut flipped = whole.clone();
                flipped[bit / 8] ^= 1 << (bit % 8);
                flipped
            });
            for damaged in cuts.chain(flips) {
                fs::write(&path, &damaged).unwrap();
                let identity = Identity::load_or_create(dir.path(), "m").unwrap();
                assert_eq!((identity.node_id, identity.is_new), (node_id, false), "{damaged:?}");
                assert_eq!(fs::read(&path).unwrap(), whole, "the file was repaired");
            }
            fs::remove_file(&path).unwrap();
            assert_eq!(Identity::load_or_create(dir.path(), "m").unwrap().node_id, node_id);
        }
    }

    #[test]
    fn an_identity_without_a_checksum_is_kept_and_sealed() {
        let dir = tempfile::tempdir().unwrap();
        let old = "3b241101-e2bb-4255-8caf-4136c566a962";
        fs::write(dir.path().join("identity"), format!("{old}\n")).unwrap();
        assert_eq!(Identity::load_or_create(dir.path(), "m").unwrap().node_id.to_string(), old);
        assert!(open_sealed_text(&fs::read(dir.path().join("identity")).unwrap()).is_some());
    }

    #[test]
    fn a_copied_identity_has_another_place() {
        let (one, two) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let identity = Identity::load_or_create(one.path(), "m").unwrap();
        fs::copy(one.path().join("identity"), two.path().join("identity")).unwrap();
        let copy = Identity::load_or_create(two.path(), "m").unwrap();
        assert_eq!(copy.node_id, identity.node_id);
        assert_ne!(copy.place.locus(), identity.place.locus());
        let again = Identity::load_or_create(one.path(), "m").unwrap();
        assert_eq!(again, Identity { is_new: false, is_rewritten: false, ..identity });
    }
}
