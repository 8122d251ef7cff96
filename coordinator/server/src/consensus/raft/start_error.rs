//! Why a peer can't start.

use crate::consensus::storage::{KeyError, StorageError};

/// Why a peer can't start; its message says what to do.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The data directory can't be used.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The peer's keys can't be used.
    #[error(transparent)]
    Keys(#[from] KeyError),
    /// The advertised address is invalid.
    #[error("the advertised address {address:?} is invalid: expected {expected}")]
    Address {
        /// The given text.
        address: String,
        /// The expected form.
        expected: String,
    },
    /// The timeouts contradict each other.
    #[error("the election timeouts contradict each other: {what}")]
    Tuning {
        /// openraft's message.
        what: String,
    },
    /// openraft couldn't start from the stored data.
    #[error("consensus can't start on what is on disk: {what}")]
    Raft {
        /// The underlying error.
        what: String,
    },
    /// The task that opens storage panicked.
    #[error("opening the data directory failed: {0}")]
    Task(#[from] tokio::task::JoinError),
}
