//! Channels: named sets of releases.

use bincode::{Decode, Encode};
use rollcall_ident::{ChannelName, Digest, ReleaseIdent, Revision};

use crate::model::access::Patterns;
use crate::model::log::Stamp;
use crate::model::map::Map;

/// A named set of releases.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Channel {
    /// Its name.
    pub name: ChannelName,
    /// The promoted releases.
    pub releases: Map<ReleaseIdent, ChannelRelease>,
    /// The revision that changed it last.
    pub modified_revision: Revision,
}

/// A release in a channel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChannelRelease {
    /// The expected digest.
    pub digest: Option<Digest>,
    /// When it was promoted.
    pub promoted_at: Stamp,
    /// The groups for which it counts: the limit of whoever promoted it.
    pub groups: Patterns,
}

impl Channel {
    /// An empty channel.
    pub(crate) fn new(name: ChannelName, at: Revision) -> Self {
        Self { name, releases: Map::default(), modified_revision: at }
    }
}
