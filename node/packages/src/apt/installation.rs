//! Runs apt for the files on the shelf.

use super::{Apt, WITHOUT_SOURCES, locked, marks};
use crate::error::{Error, Result};
use crate::manager::{Manager as _, Scripts};
use crate::package_log::run_logged;
use crate::plan::{Request, listed};
use crate::shelf::Shelf;
use crate::store::{remove_file, store_text, text_of};

impl Apt {
    /// An option that hides from apt which packages a power cut has left half unpacked, if there are any. apt refuses all
    /// work unless it can download such a package in the same or a newer version, which a rollback can't offer.
    pub(super) fn status_without_reinstall_marks(&self) -> Option<String> {
        const MARK: &str = " reinstreq ";
        // apt tells dpkg to use the database in the folder of this file.
        let copy = self.admin.join("status-for-rollcall");
        let Some(status) = text_of(self.admin.join("status")).ok().filter(|status| status.contains(MARK)) else {
            let _ = remove_file(&copy);
            return None;
        };
        let is_state = |line: &str| line.starts_with("Status: ");
        let unmarked = |line: &str| if is_state(line) { line.replace(MARK, " ok ") } else { line.to_owned() };
        store_text(&copy, &String::from_iter(status.split_inclusive('\n').map(unmarked))).ok()?;
        Some(format!("-oDir::State::status={}", copy.display()))
    }

    pub(super) fn run_installation(
        &self,
        request: &Request,
        option: Option<&str>,
        shelf: &Shelf,
        scripts: &Scripts<'_>,
    ) -> Result<()> {
        let mut command = locked(self.install_command(request, shelf));
        command.args(option);
        command.args(WITHOUT_SOURCES).args(["-oDebug::NoLocking=true", "-oDpkg::Use-Pty=0"]);
        command.args([
            "-oDpkg::Options::=--force-confdef,confold,downgrade",
            "-oDpkg::Options::=--force-remove-reinstreq",
        ]);
        command.arg(format!("-oDPkg::Path={}:{}", scripts.first_in_path.display(), self.script_path));
        command.args(request.remove.is_empty().then_some("--no-remove"));
        scripts.offline.inspect(|offline| offline.apply_to(&mut command));
        command.envs(scripts.suspends_needrestart.then_some(("NEEDRESTART_SUSPEND", "1")));
        let ended = run_logged(command, scripts.log)?;
        let restored = self.settle_journal().and_then(|()| marks::restore(self));
        if ended.is_ok() {
            return restored;
        }
        let cause = ended.quote(&["E: ", "subprocess", "dpkg: error:", "trying to overwrite"]);
        // It says nothing beside dpkg's own error.
        let cause = cause.split(" E: Sub-process /usr/bin/dpkg returned").next().unwrap_or_default();
        let what = if cause.contains("script") { "a package script failed or asked a question: " } else { "" };
        Err(Error::Failed(format!("apt can't install {}: {what}{cause}", listed(&request.install))))
    }
}
