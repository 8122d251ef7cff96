//! The revisions of the packs. The CLI writes them into releases, and the peers name the groups that have a lower one.

use crate::PACK_REVISION;

/// The name in [`pack_revisions`] of the shared functions, which are all that a user's pack gets from Rollcall.
pub const SHARED_FUNCTIONS: &str = "common";

/// Each built-in pack's revision. It rises with each change to the code that the pack's releases get.
const PACK_REVISIONS: &[(&str, u32)] = &[
    (SHARED_FUNCTIONS, 4),
    ("etcd", 4),
    ("galera", 5),
    ("generic", 6),
    ("haproxy", 6),
    ("keepalived", 7),
    ("mariadb", 7),
    ("nginx", 6),
    ("patroni", 4),
    ("postgresql", 5),
    ("rabbitmq", 5),
    ("redis", 7),
    ("redis-cluster", 6),
    ("redis-sentinel", 6),
];

/// The latest revision of each pack that has brought a guard against lost data or locked-out clients.
const DATA_GUARD_REVISIONS: &[(&str, u32)] =
    &[("mariadb", 6), ("redis", 6), ("redis-cluster", 6), ("redis-sentinel", 6)];

/// Whether the pack has got a guard for data since this revision.
#[must_use]
pub fn lacks_data_guard(pack: &str, revision: u32) -> bool {
    DATA_GUARD_REVISIONS.iter().any(|(known, guarded_since)| *known == pack && revision < *guarded_since)
}

/// The revisions of the shared functions and of all built-in packs.
pub fn pack_revisions() -> impl Iterator<Item = (&'static str, u32)> {
    PACK_REVISIONS.iter().copied()
}

/// The revision of the pack with this name. Of a pack without a name, only [`PACK_REVISION`] is known.
#[must_use]
pub fn pack_revision(pack: &str) -> u32 {
    let name = if pack.starts_with("./") { SHARED_FUNCTIONS } else { pack };
    pack_revisions().find(|(known, _)| *known == name).map_or(PACK_REVISION, |(_, revision)| revision)
}
