//! What a release's hooks do for the clients in a turn. Plans show it, and no rule reads it.

use bincode::{Decode, Encode};

/// The drain and the check of a service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Encode, Decode)]
pub struct Safeguards {
    /// Whether anything moves its clients or its role to another member.
    pub drains: bool,
    /// What a healthy result proves.
    pub verification: Verification,
}

/// The strongest part of a health check. FORMAT: new variants go last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Encode, Decode)]
pub enum Verification {
    /// A process runs.
    Process,
    /// The unit listens on a port.
    Listening,
    /// A port accepts a connection.
    Connection,
    /// The sites that answered before the turn answer again.
    Sites,
    /// A check that was written for this service passes.
    Service,
}

impl Verification {
    /// Its name in the API.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Process => "process",
            Self::Listening => "listening",
            Self::Connection => "connection",
            Self::Sites => "sites",
            Self::Service => "service",
        }
    }

    /// `None` for a name from a later version.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let all = [Self::Process, Self::Listening, Self::Connection, Self::Sites, Self::Service];
        all.into_iter().find(|known| known.name() == name)
    }
}
