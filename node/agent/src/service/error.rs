//! Why the agent cannot manage a service.

use crate::host::disk::{DiskError, JournalError};

/// Why the agent cannot manage a service.
#[derive(Debug, thiserror::Error)]
pub enum ServiceError {
    /// The service's files cannot be read or written.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The service's journal cannot be used.
    #[error(transparent)]
    Journal(#[from] JournalError),
    /// The release that `adopt` names is unavailable.
    #[error("adopt = {release:?}: {problem}")]
    Adopt {
        /// The configured value.
        release: String,
        /// Why it can't be fetched.
        problem: String,
    },
    /// The config names another driver or unit than before.
    #[error(
        "its driver or unit has changed, but the agent still manages {former}. Undo the change, or take the [[service]] out, \
         run `rollcall-node retire {group}`, and add it again"
    )]
    DriverChanged {
        /// The former unit or process.
        former: String,
        /// The service's group.
        group: rollcall_ident::GroupName,
    },
    /// One of the service's tasks ended, which is a bug.
    #[error("the {part} of {group} has ended unexpectedly")]
    Ended {
        /// The task's name.
        part: &'static str,
        /// The service's group.
        group: rollcall_ident::GroupName,
    },
}
