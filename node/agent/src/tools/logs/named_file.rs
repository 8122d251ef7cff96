//! Remembers the log file that a hook has named with `status log_file=PATH`.
//!
//! The record outlasts the agent, because a service that fails to start passes no health check.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::host::disk::{DiskError, ServiceLayout, write_volatile_private};

/// A file whose path the service may control.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogFile {
    pub path: PathBuf,
    /// The service's user when the file was named, so that a later release lends it no rights. `None`: the agent's.
    pub user: Option<String>,
    /// The groups that the service's unit gives that user.
    #[serde(default)]
    pub groups: Vec<String>,
}

/// The file that a service's hooks have named last.
#[derive(Debug, Default)]
pub struct NamedFile(watch::Sender<Option<LogFile>>);

impl NamedFile {
    /// Loads the record. If it is lost, the next hook names the file again.
    #[must_use]
    pub fn load(layout: &ServiceLayout) -> Self {
        let record = std::fs::read(layout.named_log()).unwrap_or_default();
        Self(watch::Sender::new(serde_json::from_slice(&record).unwrap_or_default()))
    }

    /// Follows `file` from now on, even if the record can't be written.
    pub(crate) fn store(&self, layout: &ServiceLayout, file: Option<LogFile>) -> Result<(), DiskError> {
        if *self.0.borrow() == file {
            return Ok(());
        }
        let record = serde_json::to_vec(&file).expect("the agent's paths are text");
        let written = write_volatile_private(&layout.named_log(), &record);
        self.0.send_replace(file);
        written
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Option<LogFile>> {
        self.0.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let agent = crate::host::disk::Layout::prepare(folder.path()).unwrap();
        let layout = agent.prepare_service(&"shop.default".parse().unwrap()).unwrap();
        crate::host::disk::recorded::assert_json_is_kept("named", |file| {
            std::fs::copy(file, layout.named_log()).unwrap();
            NamedFile::load(&layout).0.borrow().clone()
        });
    }
}
