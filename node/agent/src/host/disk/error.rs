//! File errors, with advice for the operator.

use std::io;
use std::path::{Path, PathBuf};

use super::mount::Mount;

/// A file could not be read or written. Existing data is intact.
#[derive(Debug, thiserror::Error)]
#[error("can't {action} {}: {source}{}", path.display(), way_out(path, source))]
pub struct DiskError {
    /// The operation that failed, such as "read" or "write".
    pub action: &'static str,
    /// The affected file.
    pub path: PathBuf,
    /// The operating system's error.
    #[source]
    pub source: io::Error,
}

impl DiskError {
    /// Returns a closure for `map_err`.
    pub fn new(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self { action, path: path.to_owned(), source }
    }
}

/// Returns advice to append to the message of `error`, or an empty string if there is none.
#[must_use]
pub fn way_out(path: &Path, error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::StorageFull => match Mount::of(path) {
            Some(mount) => mount.advice_when_full(),
            None => ". Free some space there; nothing that was stored is lost".to_owned(),
        },
        io::ErrorKind::QuotaExceeded => {
            ". The disk quota of the agent's user is used up. Free some space there, or raise it; nothing that was stored \
             is lost"
                .to_owned()
        }
        io::ErrorKind::ReadOnlyFilesystem => ". Mount it writable, or set data_dir to a writable folder".to_owned(),
        io::ErrorKind::PermissionDenied => {
            ". Give the agent's user write permission there, or set another data_dir".to_owned()
        }
        _ => String::new(),
    }
}
