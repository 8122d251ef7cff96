//! Why the store keeps a release.

use bincode::{Decode, Encode};
use rollcall_ident::{ChannelName, GroupName};

/// Why a release is kept.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, strum::Display)]
pub enum Need {
    /// It is one of the channel's three highest usable releases, or is in the channel and in quarantine.
    #[strum(to_string = "channel {0}")]
    Channel(ChannelName),
    /// The group, or a step of it, moves to the release or has reached it.
    #[strum(to_string = "target of {0}")]
    Target(GroupName),
    /// A member runs it.
    #[strum(to_string = "members of {0}")]
    Members(GroupName),
    /// A rollback or `rollout undo` would install it, or a node was adopted with it.
    #[strum(to_string = "way back of {0}")]
    WayBack(GroupName),
}

impl Need {
    /// The group whose members may fetch the release without another command.
    pub(crate) fn group(&self) -> Option<&GroupName> {
        match self {
            Self::Channel(_) => None,
            Self::Target(group) | Self::Members(group) | Self::WayBack(group) => Some(group),
        }
    }
}
