//! The records of the releases that the peers store. The files stay outside the log. Since feature level 6.
//!
//! INVARIANT I-37: an ident never changes its archive, even after its removal.
//!
//! # Deliberately absent
//! Which peer has which file. Every peer fetches all of them, and the server asks the peers when it needs to know.

mod command;
mod need;
mod rejection;

use std::collections::BTreeMap;
use std::fmt;

use bincode::{Decode, Encode, record};
use rollcall_ident::{Digest, Hop, PackageName, ReleaseIdent, Revision};

use crate::model::access::Patterns;
use crate::model::answer::Rejection;
use crate::model::log::{Actor, Stamp};
use crate::model::map::Map;
use crate::model::state::{Group, State};

pub use command::{StoreCommand, StoreEvent};
pub use need::Need;
pub use rejection::StoreRejection;

/// BOUND: the stored releases, and also the removed ones that are remembered.
pub(crate) const MAX_RELEASES: usize = 10_000;

/// The catalogue of stored releases.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Store {
    pub(crate) releases: Map<ReleaseIdent, StoredRelease>,
    /// The digests of removed releases, each with the revision of the removal.
    pub(crate) removed: Map<ReleaseIdent, (Digest, Revision)>,
    pub(crate) limits: StoreLimits,
    pub(crate) modified_revision: Revision,
    /// Since feature level 7.
    pub(crate) restricts_downloads: bool,
    /// The contents of those that have expired behind a later build of their version. Since feature level 11.
    pub(crate) expired: Map<ReleaseIdent, Digest>,
}

record! { Store {
    required: [],
    optional: [1 releases, 2 removed, 3 limits, 4 modified_revision, 5 restricts_downloads, 6 expired],
}}

/// One stored release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredRelease {
    /// Its archive.
    pub archive: Archive,
    /// Who uploaded it.
    pub uploader: Actor,
    /// When it was recorded.
    pub uploaded_at: Stamp,
    /// The revision that recorded it.
    pub revision: Revision,
    /// The uploader's limit. Only these groups may run it.
    pub(crate) groups: Patterns,
    /// The settings that its uploader has declared as public. Since feature level 7.
    pub settings: BTreeMap<String, String>,
    /// Which versions its pack lets follow which. Since feature level 9.
    pub hops: Vec<Hop>,
}

record! { StoredRelease {
    required: [archive, uploader, uploaded_at, revision],
    optional: [1 groups, 2 settings, 3 hops],
}}

/// The packed form of a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Archive {
    /// Its bytes.
    pub file: StoredFile,
    /// How to unpack it.
    pub format: ArchiveFormat,
    /// The uploader's hash of the files in it. It ignores the ident's timestamp.
    pub contents: Digest,
}

/// Identifies a file on the peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct StoredFile {
    /// Its BLAKE3.
    pub digest: Digest,
    /// Its size.
    pub size_bytes: u64,
}

/// The compression of an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display, strum::EnumString)]
pub enum ArchiveFormat {
    /// Zstandard.
    #[strum(serialize = "tar.zst")]
    TarZst,
    /// gzip.
    #[strum(serialize = "tar.gz")]
    TarGz,
}

/// What the store accepts and keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct StoreLimits {
    /// The largest archive.
    pub max_release_bytes: u64,
    /// All archives together.
    pub quota_bytes: u64,
    /// How many releases of each package stay although nothing needs them.
    pub keep_count: u32,
}

/// FORMAT: `apply` decides with these values, so other defaults need a feature level.
impl Default for StoreLimits {
    fn default() -> Self {
        Self { max_release_bytes: 1 << 30, quota_bytes: 10 << 30, keep_count: 10 }
    }
}

/// A number of bytes that prints in the largest binary unit, with at most one decimal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Size(pub u64);

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB"), (0, "B")];
        let (shift, unit) = units.into_iter().find(|(shift, _)| self.0 >> shift > 0).unwrap_or((0, "B"));
        match (self.0 >> shift, (self.0 % (1 << shift) * 10) >> shift) {
            (whole, 0) => write!(f, "{whole} {unit}"),
            (whole, tenths) => write!(f, "{whole}.{tenths} {unit}"),
        }
    }
}

impl Store {
    /// The stored releases. Their idents have no configuration.
    #[must_use]
    pub fn releases(&self) -> &Map<ReleaseIdent, StoredRelease> {
        &self.releases
    }

    /// The record of a release, with or without its configuration.
    #[must_use]
    pub fn get(&self, release: &ReleaseIdent) -> Option<&StoredRelease> {
        self.releases.get(&release.bare())
    }

    /// The digest that the ident has, or had before its removal. An ident without one is free.
    #[must_use]
    pub fn digest_of(&self, release: &ReleaseIdent) -> Option<Digest> {
        let stored = self.get(release).map(|stored| stored.archive.file.digest);
        stored.or_else(|| Some(self.removed.get(&release.bare())?.0))
    }

    /// The current limits.
    #[must_use]
    pub fn limits(&self) -> StoreLimits {
        self.limits
    }

    /// Whether a download needs a role for one of the package's groups. Otherwise every viewer may download.
    #[must_use]
    pub fn restricts_downloads(&self) -> bool {
        self.restricts_downloads
    }

    /// The size of all archives.
    #[must_use]
    pub fn used_bytes(&self) -> u64 {
        self.releases.values().fold(0, |sum, stored| sum.saturating_add(stored.archive.file.size_bytes))
    }

    /// The revision that changed it last.
    #[must_use]
    pub fn modified_revision(&self) -> Revision {
        self.modified_revision
    }

    pub(crate) fn of_package<'a>(
        &'a self,
        package: &'a PackageName,
    ) -> impl DoubleEndedIterator<Item = (&'a ReleaseIdent, &'a StoredRelease)> {
        self.releases.iter().filter(move |(release, _)| release.package() == package)
    }

    /// Whether a release of the same version with a later timestamp is stored.
    pub(crate) fn has_later_build(&self, release: &ReleaseIdent) -> bool {
        self.of_package(release.package()).any(|(other, _)| other.version() == release.version() && other > release)
    }

    /// Checks that a digest which a caller gave is that of the stored release, if there is one.
    pub(crate) fn expect_digest(&self, release: &ReleaseIdent, given: Option<Digest>) -> Result<(), Rejection> {
        match (self.stored_digest(release), given) {
            (Some(stored), Some(given)) if stored != given => {
                Err(StoreRejection::OtherDigest { release: release.bare(), stored, given }.into())
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn stored_digest(&self, release: &ReleaseIdent) -> Option<Digest> {
        self.get(release).map(|stored| stored.archive.file.digest)
    }

    /// Whether the uploader's limit, if the release is stored, covers the group. A group may have taken up the package
    /// after the upload.
    pub(crate) fn is_meant_for(&self, release: &ReleaseIdent, group: &Group) -> bool {
        self.get(release).is_none_or(|stored| stored.groups.allow(group.name.as_str()))
    }
}

impl State {
    /// The releases that the peers store.
    #[must_use]
    pub fn store(&self) -> &Store {
        &self.store
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn size_prints_in_the_largest_unit() {
        let printed = [0, 1023, 1536, 1 << 30, u64::MAX].map(|bytes| Size(bytes).to_string());
        assert_eq!(printed, ["0 B", "1023 B", "1.5 KiB", "1 GiB", "16777215.9 TiB"]);
    }
}
