//! The kinds of logs.

use std::path::PathBuf;

use tokio::sync::watch;

use super::named_file::LogFile;
use crate::host::systemd::UnitName;

/// One log.
#[derive(Debug, Clone)]
pub(crate) enum Source {
    /// What a unit's processes have written, and what systemd says about the unit.
    Journal(UnitName),
    /// A file in the agent's own folders.
    Own(PathBuf),
    /// The file that a hook has named, if any.
    Named(watch::Receiver<Option<LogFile>>),
}
