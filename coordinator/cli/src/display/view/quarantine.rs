//! Quarantined releases, and suspect versions.

use rollcall_proto::v1;
use serde::Serialize;

use super::common::{cluster_ms, empty_as_none, wall};

/// The document of `quarantine list`.
#[derive(Debug, Serialize)]
pub struct QuarantineListView {
    pub revision: u64,
    pub items: Vec<QuarantineView>,
    pub suspects: Vec<SuspectsView>,
}

/// The versions that the broken machines of one patch have got.
#[derive(Debug, Serialize)]
pub struct SuspectsView {
    pub rollout_id: String,
    pub versions: Vec<SuspectVersionView>,
    /// The first machine that broke.
    pub node_name: String,
    pub reason: String,
    pub since_at: Option<String>,
    /// As for a release.
    pub groups: Vec<String>,
    pub modified_revision: u64,
}

/// One version of a package.
#[derive(Debug, Serialize)]
pub struct SuspectVersionView {
    pub name: String,
    pub version: String,
}

/// A quarantined release.
#[derive(Debug, Serialize)]
pub struct QuarantineView {
    pub ident: String,
    /// The actor, or `rollcall` if the release failed.
    pub by: Option<String>,
    pub reason: Option<String>,
    pub since_at: Option<String>,
    pub since_at_cluster_ms: Option<u64>,
    /// The patterns of the groups for which it counts. Empty: all.
    pub groups: Vec<String>,
    /// For `--expected-revision`.
    pub modified_revision: u64,
}

impl From<v1::QuarantinedRelease> for QuarantineView {
    fn from(release: v1::QuarantinedRelease) -> Self {
        Self {
            since_at: wall(release.since.as_ref()),
            since_at_cluster_ms: cluster_ms(release.since.as_ref()),
            ident: release.ident,
            by: empty_as_none(release.by),
            reason: empty_as_none(release.reason),
            groups: release.groups,
            modified_revision: release.modified_revision,
        }
    }
}

impl From<v1::Suspects> for SuspectsView {
    fn from(suspects: v1::Suspects) -> Self {
        let v1::Suspects { rollout_id, versions, node_name, reason, since, modified_revision, groups } = suspects;
        let versions =
            versions.into_iter().map(|v1::SuspectVersion { name, version }| SuspectVersionView { name, version });
        Self {
            rollout_id,
            versions: versions.collect(),
            node_name,
            reason,
            since_at: wall(since.as_ref()),
            groups,
            modified_revision,
        }
    }
}
