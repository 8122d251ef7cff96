//! Runs dnf or rpm with the packages' scripts.

use std::fs;
use std::process::Command;

use super::{script_failures, turn};
use crate::error::{Error, Result};
use crate::manager::Scripts;
use crate::package_log::run_logged;
use crate::store::text_of;
use crate::tool::{SYSTEM_PATH, read, tool};

/// Runs a command of dnf or rpm that changes `packages`.
pub(super) fn run_with_scripts(mut command: Command, packages: &str, scripts: &Scripts<'_>) -> Result<()> {
    // rpm takes its scripts' PATH from this macro, and reads the file from the home folder.
    let macros = scripts.first_in_path.join(".rpmmacros");
    // Debian's rpm has its database in the home folder.
    let database = read(&mut tool("rpm", ["--eval", "%{_dbpath}"]))?;
    let path = format!("%_install_script_path {}:{SYSTEM_PATH}\n%_dbpath {database}", scripts.first_in_path.display());
    let own = std::env::home_dir().map(|home| text_of(home.join(".rpmmacros"))).transpose()?;
    fs::write(&macros, own.unwrap_or_default() + "\n" + &path).map_err(Error::at(&macros))?;
    command.env("HOME", scripts.first_in_path);
    scripts.offline.inspect(|offline| offline.apply_to(&mut command));
    let _turn = turn::take();
    let ended = run_logged(command, scripts.log)?;
    if ended.is_ok() && !script_failures::has_failed_to_finish(&ended.text) {
        return Ok(());
    }
    let cause = ended.quote(&["Error", "error:", "Problem", "scriptlet failed", "Transaction failed"]);
    Err(Error::Failed(format!("dnf can't install {packages}: {cause}")))
}
