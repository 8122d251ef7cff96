//! Quarantined releases, to which no rollout starts.

use rollcall_ident::Revision;

use crate::model::access::Patterns;
use crate::model::answer::Reason;
use crate::model::log::{Actor, Stamp};

/// Why a release is quarantined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quarantine {
    /// When it happened.
    pub at: Stamp,
    /// The operator, or the coordinator if the release failed.
    pub by: Actor,
    /// The reason.
    pub reason: Reason,
    /// The revision that put it there.
    pub modified_revision: Revision,
    /// The groups for which it counts.
    pub groups: Patterns,
}
