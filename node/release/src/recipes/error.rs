//! Why a pack gives no release.

use std::fmt;

/// Why a release can't be read or written. The text is for people.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecipeError {
    /// A setting that the caller gave is wrong.
    #[error("{0}")]
    Usage(String),
    /// The release or the machine does not allow it.
    #[error("{0}")]
    Failed(String),
}

impl RecipeError {
    pub(super) fn failed(error: impl fmt::Display) -> Self {
        Self::Failed(error.to_string())
    }
}
