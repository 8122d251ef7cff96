//! Quarantined releases, to which no rollout starts.

use bincode::{Decode, Encode};
use rollcall_ident::Revision;

use crate::{Actor, Reason, Stamp};

/// Why a release is quarantined.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Quarantine {
    /// When it happened.
    pub at: Stamp,
    /// The operator, or the coordinator if the release failed.
    pub by: Actor,
    /// The reason.
    pub reason: Reason,
    /// The revision that put it there.
    pub modified_revision: Revision,
}
