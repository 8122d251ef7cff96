//! Cleans apt's cache in place of unattended-upgrades.
//!
//! An exclusive schedule blocks the job that installs and cleans, and not the one that downloads.

use std::path::Path;

use super::Apt;
use super::parse::short_name;
use crate::error::Result;
use crate::manager::Manager as _;
use crate::patch::UpdaterBlock;
use crate::store::{entries_of, remove_file};
use crate::tool::{read, tool};

impl Apt {
    /// Removes the downloads that are no newer than the installed version, while unattended-upgrades is blocked.
    pub(super) fn clean_for_blocked_updater(&self) -> Result<()> {
        if !UpdaterBlock::holds_for("apt-daily-upgrade")? || keeps_downloads()? {
            return Ok(());
        }
        let installed = self.installed()?;
        for file in entries_of(&self.archives)? {
            let Some((name, version)) = package_in(&file, &self.architecture) else { continue };
            let package = installed.0.get(&name).filter(|package| package.is_complete);
            if package.is_some_and(|package| !self.is_lower(&package.version, &version)) {
                remove_file(&file)?;
            }
        }
        Ok(())
    }
}

fn keeps_downloads() -> Result<bool> {
    let setting = read(&mut tool("apt-config", ["shell", "keep", "Unattended-Upgrade::Keep-Debs-After-Install/b"]))?;
    Ok(setting.contains("true"))
}

/// The name and the version in `NAME_VERSION_ARCHITECTURE.deb`. apt escapes the colon of an epoch.
fn package_in(file: &Path, native: &str) -> Option<(String, String)> {
    let stem = file.file_name()?.to_str()?.strip_suffix(".deb")?;
    let [name, version, architecture] = stem.split('_').collect::<Vec<_>>()[..] else { return None };
    Some((short_name(&format!("{name}:{architecture}"), native).to_owned(), version.replace("%3a", ":")))
}
