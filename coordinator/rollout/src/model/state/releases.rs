//! What a group and its members remember about releases, so that no step goes back unasked.

use bincode::{Decode, Encode};
use rollcall_ident::{Digest, GroupName, NodeId, ReleaseIdent, Revision};

use crate::model::map::Map;

/// A group's memory of releases. Empty below feature level 7.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct ReleaseHistory {
    /// By ident without a configuration. BOUND: the newest few, and those that are in use.
    pub known: Map<ReleaseIdent, KnownRelease>,
    /// The members that an operator has chosen to move to the group's target, each with what it ran then.
    pub chosen: Map<NodeId, ReleaseIdent>,
}

impl ReleaseHistory {
    /// The record of a release, with or without its configuration.
    pub fn get(&self, release: &ReleaseIdent) -> Option<&KnownRelease> {
        self.known.get(&release.bare())
    }
}

/// What a group knows about one release.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct KnownRelease {
    /// The revision that changed this record last.
    pub noted_at: Revision,
    /// It has been the group's target, with any approval that it needed.
    pub was_target: bool,
    /// Its manifest says `rollback = false`.
    pub is_one_way: bool,
    /// The version of the system package that it installs.
    pub version: Option<PackageVersion>,
}

/// What a member ran according to the state from which the cluster was restored.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Restored {
    /// The first revision of the restored cluster.
    pub at: Revision,
    /// `None` if it ran nothing, or was not a member.
    pub release: Option<ReleaseIdent>,
}

/// The version of a system package. An ident can't hold it, because it has no epoch and names no package manager.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PackageVersion {
    /// Whose rules order it.
    pub manager: PackageManager,
    /// `None` if it is unknown.
    pub epoch: Option<u32>,
    /// The version and the revision, such as `7.0.15-1~deb12u1`.
    pub version: String,
}

/// A package manager.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum PackageManager {
    /// That of Debian and Ubuntu.
    Dpkg,
    /// That of Fedora and Red Hat.
    Rpm,
}

/// A rollout to a version of a system package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Upgrade {
    /// The group.
    pub group: GroupName,
    /// The release that installs the version.
    pub target: ReleaseIdent,
    /// The expected digest.
    pub digest: Option<Digest>,
    /// The version, if it is known.
    pub version: Option<PackageVersion>,
    /// An operator has named the version. Otherwise a program has chosen it, and it may downgrade no member.
    pub is_named: bool,
}
