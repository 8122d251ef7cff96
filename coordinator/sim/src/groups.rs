//! The simulated groups and their releases. Every node runs the first group, and in some runs the second one too.

use rollcall_ident::{GroupName, ReleaseIdent};

/// A service group.
#[derive(Debug, Clone, Copy)]
pub struct Group {
    /// Its name.
    pub name: &'static str,
    /// Its package.
    pub package: &'static str,
    /// Its `min_healthy_time`.
    pub min_healthy_ms: u64,
}

/// All groups. Other modules refer to them by index.
pub const GROUPS: [Group; 2] = [
    Group { name: "app.default", package: "acme/app", min_healthy_ms: 1_000 },
    Group { name: "db.main", package: "acme/db", min_healthy_ms: 2_000 },
];

/// In runs with two groups, this release always reboots the machine, and announces it.
pub const ANNOUNCED_REBOOT: usize = 2;

/// In runs with two groups, this release always reboots the machine without announcing it.
pub const UNANNOUNCED_REBOOT: usize = 3;

/// The target of the final rollout. Nodes start on release 0.
pub const LAST_RELEASE: usize = 4;

/// The index of the group with this name.
pub(crate) fn index_of(name: &GroupName) -> usize {
    GROUPS.iter().position(|group| group.name == name.as_str()).expect("the group is ours")
}

impl Group {
    /// The release with this index.
    #[must_use]
    pub fn release(self, index: usize) -> ReleaseIdent {
        let number = index + 1;
        format!("{}/{number}.0.0/2026{number:02}01000000", self.package).parse().expect("the ident is well-formed")
    }

    /// The index of one of its releases. A higher index is a higher version. A schedule chooses its own timestamps.
    #[must_use]
    pub fn index_of(self, release: &ReleaseIdent) -> usize {
        let is_alike = |own: ReleaseIdent| own.package() == release.package() && own.version() == release.version();
        (0..=LAST_RELEASE).find(|index| is_alike(self.release(*index))).expect("the release is of this group")
    }
}
