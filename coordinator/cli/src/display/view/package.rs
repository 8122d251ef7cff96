//! The releases that groups can be moved to.

use rollcall_proto::v1;
use serde::Serialize;

/// One release, as one group sees it.
#[derive(Debug, Serialize)]
pub struct ReleaseView {
    pub group: String,
    pub ident: String,
    /// The members that listed their source and have the release.
    pub fetchable_by: Vec<String>,
    /// How many members listed their source.
    pub answered_count: usize,
    pub running_count: u32,
    pub channels: Vec<String>,
    pub quarantined: bool,
}

impl ReleaseView {
    /// Converts the releases of one group.
    pub fn all_of(listed: v1::GroupReleases) -> impl Iterator<Item = Self> {
        listed.releases.into_iter().map(move |release| Self {
            group: listed.group.clone(),
            ident: release.ident,
            fetchable_by: release.fetchable_by,
            answered_count: listed.answered_nodes.len(),
            running_count: release.running_count,
            channels: release.channels,
            quarantined: release.quarantined,
        })
    }
}
