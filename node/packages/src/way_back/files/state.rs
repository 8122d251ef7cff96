//! What is recorded of one path, and how each part of the machine is treated.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::{Deserialize, Serialize};

pub(super) const DIVERSIONS: &str = "/var/lib/dpkg/diversions";
pub(super) const STAT_OVERRIDES: &str = "/var/lib/dpkg/statoverride";
pub(super) const ALTERNATIVE_LINKS: &str = "/etc/alternatives";
pub(super) const ALTERNATIVE_RECORDS: [&str; 2] = ["/var/lib/dpkg/alternatives", "/var/lib/alternatives"];

/// Debian's scripts note here which units they have enabled. They take a missing link for a person's `disable`.
pub(super) const ENABLED_UNITS: &str = "/var/lib/systemd/deb-systemd-helper-enabled";

/// Everything in these is recorded, with its content.
pub(super) const ROOTS: [&str; 6] =
    ["/etc", DIVERSIONS, STAT_OVERRIDES, ALTERNATIVE_RECORDS[0], ALTERNATIVE_RECORDS[1], ENABLED_UNITS];

/// Outside these and the roots, a package's path may hold a service's data.
const PROGRAM_FOLDERS: [&str; 6] = ["/usr", "/opt", "/bin", "/sbin", "/lib", "/lib64"];

/// Other files and databases depend on these, so an earlier content may lock somebody out.
const ACCOUNTS_AND_PASSWORDS: [&str; 8] = [
    "/etc/passwd",
    "/etc/shadow",
    "/etc/group",
    "/etc/gshadow",
    "/etc/subuid",
    "/etc/subgid",
    "/etc/security/opasswd",
    "/etc/mysql/debian.cnf",
];

/// What a tool makes from other files.
pub(super) struct Cache {
    pub path: &'static str,
    /// How the paths of its inputs begin.
    pub inputs: &'static str,
    pub command: &'static [&'static str],
}

pub(super) const CACHES: [Cache; 7] = [
    Cache { path: "/etc/ld.so.cache", inputs: "/etc/ld.so.conf", command: &["ldconfig"] },
    Cache { path: "/etc/ssl/certs", inputs: "/etc/ca-certificates", command: &["update-ca-certificates", "--fresh"] },
    Cache { path: "/etc/pki/ca-trust/extracted", inputs: "/etc/pki/ca-trust/source", command: &["update-ca-trust"] },
    Cache { path: "/etc/udev/hwdb.bin", inputs: "/etc/udev/hwdb.d", command: &["systemd-hwdb", "update"] },
    Cache { path: "/etc/aliases.db", inputs: "/etc/aliases", command: &["newaliases"] },
    Cache { path: "/etc/mailcap", inputs: "/etc/mailcap.order", command: &["update-mime"] },
    Cache {
        path: "/etc/crypto-policies/state",
        inputs: "/etc/crypto-policies/config",
        command: &["update-crypto-policies"],
    },
];

/// How a rollback treats a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Class {
    /// It is restored, with its content.
    Configuration,
    /// A package's file. The downgrade brings its content, and the rollback restores its attributes and links.
    Program,
    /// Only the attributes of a folder are restored, and no file is recorded.
    Data,
    /// It is only compared, and has no copy.
    Account,
    /// Its tool makes it anew.
    Cache,
    /// Only its tool may change it.
    ToolRecord,
}

/// The recorded paths. They have no links in their parents.
pub(super) type Tree = BTreeMap<String, PathState>;

/// One path, at one time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PathState {
    pub kind: Kind,
    pub mode: u32,
    /// The user and the group.
    pub owner: (u32, u32),
    /// The extended attributes, which include ACLs, capabilities and the SELinux label.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub attributes: BTreeMap<String, Vec<u8>>,
    /// The inode and the time of its last change. While they stay, it need not be read again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stamp: Option<(u64, i64, i64)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    Folder,
    Link(String),
    /// Without a digest, the content was not read.
    File {
        size: u64,
        digest: Option<String>,
    },
}

impl Kind {
    pub fn is_same_as(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::File { size, digest }, Self::File { size: other_size, digest: other_digest }) => {
                size == other_size && digest.as_ref().zip(other_digest.as_ref()).is_none_or(|(own, other)| own == other)
            }
            _ => self == other,
        }
    }
}

impl PathState {
    pub fn digest(&self) -> Option<&String> {
        if let Kind::File { digest, .. } = &self.kind { digest.as_ref() } else { None }
    }
}

/// How a path differs from its earlier state, in words. `None` stands for a missing path.
pub(super) fn difference(earlier: Option<&PathState>, now: Option<&PathState>) -> Option<&'static str> {
    match (earlier, now) {
        (None, None) => None,
        (None, Some(_)) => Some("is new"),
        (Some(_), None) => Some("is missing"),
        (Some(earlier), Some(now)) => match (&earlier.kind, &now.kind) {
            (left, right) if left.is_same_as(right) => [
                (earlier.owner != now.owner, "has another owner"),
                (earlier.mode != now.mode, "has another mode"),
                (earlier.attributes != now.attributes, "has other attributes"),
            ]
            .into_iter()
            .find_map(|(differs, words)| differs.then_some(words)),
            (Kind::File { .. }, Kind::File { .. }) => Some("has another content"),
            (Kind::Link(_), Kind::Link(_)) => Some("has another target"),
            _ => Some("is of another type"),
        },
    }
}

/// The paths that differ between two trees.
pub(super) fn differing_paths<'a>(left: &'a Tree, right: &'a Tree) -> BTreeSet<&'a String> {
    left.keys().chain(right.keys()).filter(|path| difference(left.get(*path), right.get(*path)).is_some()).collect()
}

pub(super) fn is_within(path: &str, folder: &str) -> bool {
    path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

pub(super) fn is_in_roots(path: &str) -> bool {
    ROOTS.iter().any(|root| is_within(path, root))
}

pub(super) fn class_of(path: &str) -> Class {
    if !is_in_roots(path) {
        return if PROGRAM_FOLDERS.iter().any(|it| is_within(path, it)) { Class::Program } else { Class::Data };
    }
    let name = Path::new(path).file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let is_password = name.ends_with(".keytab") || name.contains("htpasswd") || name.starts_with("ssh_host_");
    if is_password || ACCOUNTS_AND_PASSWORDS.contains(&path.trim_end_matches('-')) {
        Class::Account
    } else if CACHES.iter().any(|cache| is_within(path, cache.path)) {
        Class::Cache
    } else if is_within(path, ALTERNATIVE_LINKS) || !(is_within(path, "/etc") || is_within(path, ENABLED_UNITS)) {
        Class::ToolRecord
    } else {
        Class::Configuration
    }
}
