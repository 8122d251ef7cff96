//! Quarantined releases, to which no rollout starts, and the evidence against a release.

use bincode::{Decode, Encode};
use rollcall_ident::{ClusterTime, GroupName, ReleaseIdent, Revision};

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

/// What has broken a member that has not recovered since.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) enum Culprit {
    /// A lock, a task, a restart, the step of another group, or a step that its release is not to blame for.
    OtherWork,
    /// Its machine has booted, and its `healthy_deadline` still runs.
    Boot {
        /// The end of that deadline.
        until: ClusterTime,
    },
    /// A release.
    Release {
        /// Its ident, with the configuration under which the fault began.
        release: ReleaseIdent,
        /// The groups of the machine's other services, if its step has broken those in place of its own.
        neighbours: Vec<GroupName>,
    },
}

/// The last crash of a member's service for which its release has taken the blame.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Crash {
    /// The release, with its configuration.
    pub release: ReleaseIdent,
    pub at: ClusterTime,
    /// The same release had crashed shortly before.
    pub is_repeated: bool,
}
