//! Knows where the logs of a service and its hooks are.

use rollcall_steps::Hook;

use crate::context::service::ServiceContext;
use crate::host::systemd::sync_journal;
use crate::tools::hooks::HookOutput;
use crate::tools::logs::{LogFile, Source, StartMark, tail_after};
use crate::tools::releases::Release;

/// Whose output to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Subject {
    Service,
    Hook(Hook),
    /// In the last installation and its way back.
    PackageManager,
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

    /// The last lines of the subject's logs, in at most [`crate::tools::hooks::TAIL_BYTES`]. Those of the service
    /// begin at its last start.
    pub(crate) async fn log_tail(&self, subject: Subject) -> String {
        tail_after(self.log_sources(subject), self.log_start().filter(|_| subject == Subject::Service)).await
    }

    /// Where the output of the service's last start begins.
    pub(crate) fn log_start(&self) -> Option<StartMark> {
        StartMark::load(&self.layout.log_start())
    }

    /// Call it just before a new process starts. What the logs hold by then explains no failure of that process.
    pub(crate) async fn mark_log_start(&self) {
        if self.unit.is_some() {
            // A line gets its time when the journal reads it.
            sync_journal().await;
        }
        let named = self.log_file.subscribe().borrow().clone().map(|file| file.path);
        let mark = StartMark::take([Some(self.layout.log(Hook::Run.name())), named]).await;
        if let Err(error) = mark.store(&self.layout.log_start()) {
            tracing::warn!(group = %self.group, %error, "a failure may show lines of the previous process");
        }
    }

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
        if let Err(error) = self.log_file.store(&self.layout, file) {
            tracing::warn!(group = %self.group, %error, "can't record the name of the service's log file");
        }
    }
}
