//! Knows where the logs of a service and its hooks are.

use std::path::PathBuf;

use rollcall_steps::Hook;
use tokio::sync::watch;

use super::named_file::LogFile;
use crate::service::ServiceContext;
use crate::systemd::UnitName;

/// Whose output to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Subject {
    Service,
    Hook(Hook),
    /// In the last installation and its way back.
    PackageManager,
}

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

impl ServiceContext {
    /// The logs of `subject`. They need not exist yet.
    pub(crate) fn log_sources(&self, subject: Subject) -> Vec<Source> {
        let output_of = |hook: Hook| Source::Own(self.layout.log(hook.name()));
        let package_log = || Source::Own(self.package_folders().log());
        match subject {
            Subject::Service => {
                let output = self.unit.clone().map_or_else(|| output_of(Hook::Run), Source::Journal);
                vec![output, Source::Named(self.log_file.subscribe())]
            }
            Subject::PackageManager => vec![package_log()],
            Subject::Hook(Hook::Install) => vec![package_log(), output_of(Hook::Install)],
            Subject::Hook(hook) => vec![output_of(hook)],
        }
    }
}
