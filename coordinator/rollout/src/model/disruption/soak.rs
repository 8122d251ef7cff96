//! The soak: a service stays healthy for its `min_healthy_time`, and then passes one more health check.

use bincode::{Decode, Encode};
use rollcall_ident::Revision;

use crate::model::log::Stamp;

/// How far the soak of one service is. A revision is that of a request for a health check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) enum Soak {
    /// Nothing has stopped the service.
    #[default]
    NotNeeded,
    NotBegun,
    /// The last sample may be older than the work.
    FirstCheck(Revision),
    Running(Stamp),
    LastCheck(Revision),
    Complete,
}

impl Soak {
    pub fn restarted(self) -> Self {
        if self == Self::NotNeeded { self } else { Self::NotBegun }
    }

    pub fn has_passed(self) -> bool {
        matches!(self, Self::NotNeeded | Self::Complete)
    }

    /// The open request for a health check.
    pub fn request(self) -> Option<Revision> {
        if let Self::FirstCheck(asked) | Self::LastCheck(asked) = self { Some(asked) } else { None }
    }
}
