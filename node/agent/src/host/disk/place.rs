//! Identifies the location of a data folder by machine, file system and the inode of its identity file. A copied, moved
//! or restored folder has a different location. The hash of a location is called its *locus*.
//!
//! Most file systems (ext4, btrfs) derive a stable id from their UUID. XFS and a few others report their device number
//! instead, which can change at each boot. For those, the file's creation time replaces the id: the kernel sets it and
//! copying does not preserve it.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use super::DiskError;

/// The location of one file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    machine_id: String,
    /// `f_fsid`
    file_system_id: u64,
    inode: u64,
    created_at_ns: Option<u128>,
}

/// BOUND: block devices have major numbers below this.
const MAJORS: u32 = 512;

/// BOUND: minor numbers to try for each major number. NVMe disks and their partitions share one major number, which
/// gets a larger range.
const MINORS: u32 = 256;
const EXTENDED_MAJOR: u32 = 259;
const EXTENDED_MINORS: u32 = 4096;

impl Place {
    /// Reads the location of a file.
    ///
    /// # Errors
    /// [`DiskError`]
    pub fn read(path: &Path, machine_id: &str) -> Result<Self, DiskError> {
        let metadata = fs::metadata(path).map_err(DiskError::new("read", path))?;
        let file_system = rustix::fs::statvfs(path).map_err(|error| DiskError::new("read", path)(error.into()))?;
        Ok(Self {
            machine_id: machine_id.to_owned(),
            file_system_id: file_system.f_fsid,
            inode: metadata.ino(),
            created_at_ns: metadata.created().ok().and_then(nanoseconds),
        })
    }

    /// A short hash of the location that is stable across reboots.
    #[must_use]
    pub fn locus(&self) -> String {
        match self.created_at_ns {
            Some(created_at) if self.has_device_number() => {
                digest(&format!("{}\ncreated {created_at}\n{}", self.machine_id, self.inode))
            }
            _ => self.locus_in(self.file_system_id),
        }
    }

    /// Whether an older agent, which hashed the device number, may have computed `locus` for this location.
    ///
    /// The number may have changed since, so other numbers are tried too. A copy on another disk can have the same
    /// inode, so such a match counts only if `is_original` rules out a copy.
    pub fn had_locus(&self, locus: &str, is_original: impl FnOnce() -> bool) -> bool {
        if !self.has_device_number() {
            return false;
        }
        self.locus_in(self.file_system_id) == locus
            || device_numbers().any(|number| self.locus_in(number) == locus) && is_original()
    }

    /// Whether `f_fsid` is a device number. An id from a UUID does not fit in 32 bits; network file systems report
    /// zero.
    fn has_device_number(&self) -> bool {
        self.file_system_id != 0 && u32::try_from(self.file_system_id).is_ok()
    }

    /// FORMAT: the cluster and the `session` file store this hash.
    fn locus_in(&self, file_system_id: u64) -> String {
        digest(&format!("{}\n{file_system_id}\n{}", self.machine_id, self.inode))
    }
}

fn digest(place: &str) -> String {
    blake3::hash(place.as_bytes()).to_hex()[..32].to_owned()
}

fn nanoseconds(time: SystemTime) -> Option<u128> {
    time.duration_since(UNIX_EPOCH).ok().map(|since_epoch| since_epoch.as_nanos())
}

/// Possible block device numbers, encoded as in `f_fsid`.
fn device_numbers() -> impl Iterator<Item = u64> {
    (1..MAJORS).flat_map(|major| {
        let minors = if major == EXTENDED_MAJOR { EXTENDED_MINORS } else { MINORS };
        (0..minors).map(move |minor| u64::from((minor & 0xff) | (major << 8) | ((minor & !0xff) << 12)))
    })
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// The identity's file on an XFS disk with this device number.
    pub fn on_xfs(device_number: u64) -> Place {
        Place { machine_id: "m".to_owned(), file_system_id: device_number, inode: 131, created_at_ns: Some(1_000) }
    }

    /// The locus that agents of version 0.1.0 compute.
    pub fn released_locus(place: &Place) -> String {
        place.locus_in(place.file_system_id)
    }

    const SDA1: u64 = 0x801;
    const SDB1: u64 = 0x811;
    const NVME_259_258: u64 = 0x0011_0302;

    #[test]
    fn a_renumbered_disk_is_the_same_place() {
        assert_eq!(on_xfs(SDA1).locus(), on_xfs(SDB1).locus());
        for before in [SDA1, SDB1, NVME_259_258] {
            assert!(on_xfs(SDA1).had_locus(&released_locus(&on_xfs(before)), || true), "{before:#x}");
        }
    }

    #[test]
    fn a_copy_on_a_disk_without_an_id_is_another_place() {
        let original = on_xfs(SDA1);
        let locus = released_locus(&original);
        // New disks give the same inodes to the same files.
        let copy = Place { created_at_ns: Some(5_000), ..on_xfs(SDB1) };
        assert_ne!(copy.locus(), original.locus());
        assert!(!copy.had_locus(&locus, || false));
        for other in
            [Place { inode: 132, ..original.clone() }, Place { machine_id: "n".to_owned(), ..original.clone() }]
        {
            assert_ne!(other.locus(), original.locus());
            assert!(!other.had_locus(&locus, || true), "{other:?}");
        }
    }

    #[test]
    fn a_place_on_a_disk_with_an_id_keeps_its_released_locus() {
        let place = Place { file_system_id: 0xa60d_58c9_b531_3644, ..on_xfs(0) };
        assert_eq!(place.locus(), "b08b5db125721565d9b9284af5c77da7");
        assert_eq!(place.locus(), released_locus(&place));
        // Device numbers are not tried for a file system with a UUID.
        assert!(!place.had_locus(&released_locus(&on_xfs(SDA1)), || true));
    }
}
