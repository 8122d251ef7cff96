//! The commands and events of the release store.

use std::fmt;

use std::collections::BTreeMap;

use bincode::{Decode, Encode};
use rollcall_ident::{Hop, ReleaseIdent};

use super::{Archive, Size, StoreLimits, StoredFile};

/// A change of the store.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum StoreCommand {
    /// Records a release. The server proposes it once a majority of the voters has synced the file.
    Record {
        /// The release.
        release: ReleaseIdent,
        /// Its archive.
        archive: Archive,
    },
    /// Removes a release that nothing needs.
    Remove {
        /// The release.
        release: ReleaseIdent,
    },
    /// Changes the limits that are given.
    SetLimits {
        /// The largest archive.
        max_release_bytes: Option<u64>,
        /// All archives together.
        quota_bytes: Option<u64>,
        /// The unneeded releases that each package keeps.
        keep_count: Option<u32>,
    },
    /// Says who may download. Since feature level 7.
    RestrictDownloads {
        /// Only those who work on a package's groups, and not every viewer.
        is_restricted: bool,
    },
    /// Like `Record`, with settings that every viewer may read. Since feature level 7.
    RecordWithSettings {
        /// The release.
        release: ReleaseIdent,
        /// Its archive.
        archive: Archive,
        /// Each setting's name and value.
        settings: BTreeMap<String, String>,
    },
    /// Like `RecordWithSettings`, with the hops of its pack. Since feature level 9.
    RecordWithHops {
        /// The release.
        release: ReleaseIdent,
        /// Its archive.
        archive: Archive,
        /// Each setting's name and value.
        settings: BTreeMap<String, String>,
        /// The pack's rules.
        hops: Vec<Hop>,
    },
    /// The leader adds the hops of a release that was recorded without them. Since feature level 9.
    NoteHops {
        /// The release.
        release: ReleaseIdent,
        /// The pack's rules.
        hops: Vec<Hop>,
    },
}

/// An [`Event`](crate::Event) of the store.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[allow(missing_docs, reason = "the variants read as sentences")]
pub enum StoreEvent {
    ReleaseStored {
        release: ReleaseIdent,
        file: StoredFile,
    },
    ReleaseRemoved {
        release: ReleaseIdent,
    },
    /// Nothing needed the release, and its package has `keep_count` newer ones like it.
    ReleaseExpired {
        release: ReleaseIdent,
    },
    StoreLimitsChanged(StoreLimits),
    DownloadsRestricted,
    DownloadsOpened,
    HopsRecorded {
        release: ReleaseIdent,
    },
}

impl fmt::Display for StoreEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ReleaseStored { release, file } => {
                write!(f, "{release} stored: {}, digest {}", Size(file.size_bytes), file.digest)
            }
            Self::ReleaseRemoved { release } => write!(f, "{release} removed from the store"),
            Self::ReleaseExpired { release } => write!(f, "{release} removed from the store: old and not needed"),
            Self::HopsRecorded { release } => write!(f, "the hops of the pack of {release} are recorded"),
            Self::DownloadsRestricted => f.write_str("a download needs a role for one of the package's groups"),
            Self::DownloadsOpened => f.write_str("every viewer may download every release"),
            Self::StoreLimitsChanged(StoreLimits { max_release_bytes, quota_bytes, keep_count }) => write!(
                f,
                "the store takes {} a release and {} in all, and keeps {keep_count} unneeded releases of each package",
                Size(*max_release_bytes),
                Size(*quota_bytes)
            ),
        }
    }
}
