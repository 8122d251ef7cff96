//! Keeps the marks of `apt-mark` through an installation. dpkg drops a package's hold when it unpacks it, and apt marks
//! each package on its command line as manually installed. The caller holds dpkg's lock.
//!
//! CRASH: the marks are on disk while apt runs, in the files that the hooks of version 0.3 use. The next plan or
//! installation of any group sets them again.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::{Path, PathBuf};

use super::{Apt, WITHOUT_SOURCES, locked};
use crate::error::{Error, Result};
use crate::manager::{Installed, Manager as _};
use crate::plan::{Pin, Request};
use crate::store::{remove_file, store_text, text_of};
use crate::tool::{read, tool};

/// Lines for `dpkg --set-selections`. Group names have no leading dot.
fn holds_file(apt: &Apt) -> PathBuf {
    apt.shelves().join(".holds")
}

fn automatic_file(apt: &Apt) -> PathBuf {
    apt.shelves().join(".auto")
}

/// A package that is neither pinned nor installed yet is a dependency, and so automatic.
pub(super) fn save(apt: &Apt, request: &Request, pins: &[Pin], installed: &Installed) -> Result<()> {
    let marked = read(tool("apt-mark", WITHOUT_SOURCES).arg("showauto"))?;
    let (mut automatic, mut holds) = (Vec::new(), Vec::new());
    for Pin { name, .. } in &request.install {
        let is_automatic = match installed.0.get(name) {
            Some(_) => marked.lines().any(|line| line == name),
            None => !pins.iter().any(|pin| pin.name == *name),
        };
        automatic.extend(is_automatic.then(|| name.clone()));
        if let Some(package) = installed.0.get(name).filter(|package| package.is_held) {
            holds.push(format!("{}:{} hold", name.split(':').next().unwrap_or_default(), package.architecture));
        }
    }
    add_lines(&automatic_file(apt), automatic)?;
    add_lines(&holds_file(apt), holds)
}

fn add_lines(file: &Path, lines: Vec<String>) -> Result<()> {
    if lines.is_empty() {
        return Ok(());
    }
    let earlier = text_of(file)?;
    let all: BTreeSet<String> = earlier.lines().map(str::to_owned).chain(lines).map(|line| line + "\n").collect();
    store_text(file, &String::from_iter(all))
}

/// Sets the saved marks, if there are any.
pub(super) fn restore(apt: &Apt) -> Result<()> {
    let files = [holds_file(apt), automatic_file(apt)];
    if !files.iter().any(|file| file.exists()) {
        return Ok(());
    }
    let failed = |error| Error::Failed(format!("can't set the marks of apt-mark again: {error}"));
    if files[0].exists() {
        let holds = File::open(&files[0]).map_err(Error::at(&files[0]))?;
        read(locked(tool("dpkg", ["--set-selections"])).stdin(holds)).map_err(failed)?;
    }
    // After a failed installation, a new dependency may be absent.
    let (saved, installed) = (text_of(&files[1])?, apt.installed()?);
    let automatic: Vec<&str> = saved.lines().filter(|name| installed.0.contains_key(*name)).collect();
    if !automatic.is_empty() {
        read(tool("apt-mark", WITHOUT_SOURCES).arg("auto").args(automatic)).map_err(failed)?;
    }
    rustix::fs::sync();
    files.iter().try_for_each(|file| remove_file(file))
}
