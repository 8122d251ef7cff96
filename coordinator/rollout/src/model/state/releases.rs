//! What a group and its members remember about releases, so that no step goes back unasked.

use std::collections::BTreeMap;

use bincode::{Decode, Encode};
use rollcall_ident::{Digest, GroupName, NodeId, ReleaseIdent, Revision};

use crate::model::map::Map;
use crate::model::store::Archive;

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
    /// A schedule has made it the group's target, and no person has started it since. Since feature level 9.
    pub is_scheduled: bool,
    /// The group has left it while a member was broken by it. Since feature level 11.
    pub was_left_broken: bool,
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
    /// How a peer has made the target. No caller can supply it. Since feature level 9.
    pub copy: Option<VersionCopy>,
    /// The hash of the request that the peer has planned. It is the same for every try. Since feature level 9.
    pub request: Option<[u8; 32]>,
}

/// A release that differs from a stored one only in its ident, its pins and its one-way mark, or not at all.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionCopy {
    /// The stored release.
    pub base: ReleaseIdent,
    /// The archive of the copy. A majority of the voters has its file.
    pub archive: Archive,
    /// The public settings of the copy.
    pub settings: BTreeMap<String, String>,
    /// By the members' inventories, it brings them only newer versions of their packages, and has a way back.
    pub is_routine: bool,
}

impl Upgrade {
    /// An upgrade to a release that a client has stored, of which nothing else is known.
    #[must_use]
    pub fn new(group: GroupName, target: ReleaseIdent) -> Self {
        Self { group, target, digest: None, version: None, is_named: false, copy: None, request: None }
    }

    /// The command that stands for every try of the request with this hash. It starts nothing.
    #[must_use]
    pub fn retry_of(group: GroupName, request: [u8; 32]) -> Self {
        let target = "none/none/0/19700101000000".parse().expect("this is an ident");
        Self { request: Some(request), ..Self::new(group, target) }
    }

    pub(crate) fn is_only_retry(&self) -> bool {
        self.request.is_some() && self.copy.is_none()
    }
}
