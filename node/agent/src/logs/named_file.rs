//! Remembers the log file that a hook has named with `status log_file=PATH`.
//!
//! The record outlasts the agent, because a service that fails to start passes no health check.

use std::path::PathBuf;

use rollcall_steps::Hook;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::disk::{ServiceLayout, write_volatile};
use crate::hooks::HookOutput;
use crate::package::Release;
use crate::service::ServiceContext;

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

    pub(super) fn subscribe(&self) -> watch::Receiver<Option<LogFile>> {
        self.0.subscribe()
    }
}

impl ServiceContext {
    /// Records the file that a hook of `release` names. An empty path withdraws the earlier one.
    pub(crate) fn note_log_file(&self, release: &Release, hook: Hook, output: &HookOutput) {
        let Some(path) = output.status("log_file").filter(|_| matches!(hook, Hook::Init | Hook::HealthCheck)) else {
            return;
        };
        let unit = self.process.borrow().unit_command.clone();
        let unit_user = Some(unit.user).filter(|user| !user.is_empty());
        let user = release.manifest.service.user.clone().or(unit_user.clone());
        let groups = if user == unit_user { unit.groups } else { Vec::new() };
        let file = (!path.is_empty()).then(|| LogFile { path: self.layout.root().join(path), user, groups });
        if *self.log_file.0.borrow() == file {
            return;
        }
        let record = serde_json::to_vec(&file).expect("the agent's paths are text");
        if let Err(error) = write_volatile(&self.layout.named_log(), &record) {
            tracing::warn!(group = %self.group, %error, "can't record the name of the service's log file");
        }
        self.log_file.0.send_replace(file);
    }
}
