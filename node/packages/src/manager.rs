//! The interface of apt and dnf.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use crate::apt::Apt;
use crate::changelog::Changelogs;
use crate::dnf::{Dnf, find_dnf};
use crate::error::{Error, Result};
use crate::plan::{Change, Pin, Request};
use crate::shelf::Shelf;
use crate::tool::find_program;
use crate::unit_guard::Offline;
use crate::updates::{Asker, NewerRelease, Updates};

/// A package that has files on the machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Package {
    pub version: String,
    pub architecture: String,
    /// Packages that were built together have the same source package.
    pub source: String,
    /// False after a failed or interrupted installation.
    pub is_complete: bool,
    pub is_held: bool,
}

impl Package {
    /// The name of its source package. With dnf, `source` begins with the file of that.
    pub fn source_name(&self) -> &str {
        let file = self.source.split_once(".rpm").map(|(file, _)| file);
        file.and_then(|file| file.rsplitn(3, '-').nth(2)).or(self.source.split('/').next()).unwrap_or_default()
    }
}

/// The machine's packages, by name. With dnf, an older version that stays beside the newest is called `NAME-VERSION`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Installed(pub BTreeMap<String, Package>);

/// The versions of one package that the sources have.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    /// Those to which the manager's own rules allow an upgrade, newest first.
    pub offered: Vec<String>,
    /// The others, which may include the installed one.
    pub available: Vec<String>,
    /// With dnf: the epoch of each version, unless it is 0.
    pub epochs: BTreeMap<String, u32>,
    /// A newer version that a phased update does not offer to this machine yet.
    pub phased: Option<String>,
    /// The package that makes this one obsolete.
    pub successor: Option<Pin>,
    /// Why a source that may have a newer version could not be read.
    pub source_problem: Option<String>,
}

/// The right to change the machine's packages.
#[derive(Debug, Default)]
pub struct Lock {
    /// With apt: dpkg's locked file. The lock lasts while any process has this descriptor. dnf's lock can't be held for
    /// another process.
    pub file: Option<File>,
}

/// How the packages' scripts run.
pub struct Scripts<'a> {
    /// A folder that comes first in their `PATH`.
    pub first_in_path: &'a Path,
    /// Present if a `systemctl` that they call by its full path does nothing.
    pub(crate) offline: Option<&'a Offline>,
    /// needrestart does nothing after the installation.
    pub suspends_needrestart: bool,
    /// Gets the package manager's output.
    pub log: &'a Path,
}

/// A package manager. Names and versions are as in [`Pin`].
pub trait Manager {
    /// `apt` or `dnf`.
    fn name(&self) -> &'static str;

    /// The folder that holds a folder of kept packages for each group.
    fn shelves(&self) -> PathBuf;

    /// Takes the lock without waiting. `held` is a descriptor that may have it already.
    fn lock(&self, held: Option<File>) -> Result<Lock>;

    /// Lets other programs in, although other processes still have the descriptor.
    fn unlock(&self, lock: Lock);

    /// Refreshes the package lists. Returns the message of each source that could not be read.
    fn refresh(&self) -> Result<Vec<String>>;

    /// Lists the installed packages.
    fn installed(&self) -> Result<Installed>;

    /// Lists the versions of packages. `problems` is the result of a refresh. Leaves out unknown names.
    fn offers(&self, names: &[String], problems: &[String]) -> Result<BTreeMap<String, Offer>>;

    /// The newer versions of all installed packages, in the present lists.
    fn updates(&self, installed: &Installed, asker: Asker) -> Result<Updates>;

    /// Whether any of the present lists says which of its updates are security updates.
    fn marks_security_updates(&self) -> Result<bool>;

    /// Whether any of the present lists has a version of the package.
    fn has_source_for(&self, name: &str) -> Result<bool>;

    /// Records which sources the installed packages follow, unless the manager does that itself.
    fn remember_sources(&self) -> Result<()>;

    /// The updates that only a dead source has, and those that would take a package from such a source to another origin.
    /// `problems` is the result of a refresh. It fails if no source is left.
    fn cut_off_versions(&self, updates: &Updates, problems: &[String]) -> Result<BTreeSet<Pin>>;

    /// The packages that the manager's own upgrade would move without a removal. `None` if it can't tell without its lock.
    fn upgradable(&self) -> Result<Option<BTreeSet<String>>>;

    /// For each installed package that another makes obsolete, that successor.
    fn successors(&self, asker: Asker) -> Result<BTreeMap<String, Pin>>;

    /// The platform that the machine would have after this update, if it is that of the package which decides that.
    fn platform_after(&self, update: &Pin, shelf: &Shelf) -> Result<Option<String>>;

    /// The release to which the machine must move for further updates, if its sources are locked to one.
    fn newer_release(&self, installed: &Installed) -> Result<Option<NewerRelease>>;

    /// The packages of each kernel that the distribution's own tools would remove beside these changes if nothing needed
    /// it, except the `kept` releases.
    fn old_kernels(&self, installed: &Installed, changes: &[Change], kept: &[String]) -> Result<Vec<Vec<String>>>;

    /// The other packages that can't stay without these.
    fn dependents_of(&self, names: &[String]) -> Result<Vec<String>>;

    /// When the lists were last refreshed, by anybody.
    fn refreshed_at(&self) -> Result<Option<SystemTime>>;

    /// The files and folders that change with the installed packages, the lists and the signal for a reboot.
    fn state_paths(&self) -> Result<Vec<PathBuf>>;

    /// Reads what the packages say about a vulnerability.
    fn changelogs(&self) -> &dyn Changelogs;

    /// The packages for which the distribution asks for a reboot, now or foreseeably after these changes.
    fn reboot_signal(&self, changes: &[Change]) -> Result<Option<Vec<String>>>;

    /// The release of the kernel in this package, if it has one.
    fn kernel_in(&self, pin: &Pin) -> Option<String>;

    /// Whether an upgraded package counts as installed although its script has failed.
    fn hides_failed_scripts(&self) -> bool;

    /// The files of installed packages.
    fn files_of(&self, names: &[String]) -> Result<Vec<String>>;

    /// The installed package that has this file.
    fn owner_of(&self, file: &str) -> Result<Option<String>>;

    /// The files of the packages that were installed after this time, each with the time of its package.
    fn files_installed_since(&self, since: SystemTime) -> Result<Vec<(SystemTime, String)>>;

    /// For each of these downloaded changes, the text of the scripts of its old and new version.
    fn scripts_of(&self, changes: &[Change], shelf: &Shelf) -> Result<Vec<String>>;

    /// The text of all scripts of these installed packages.
    fn installed_scripts(&self, names: &[String]) -> Result<String>;

    /// When the package's files were written.
    fn installed_at(&self, name: &str) -> Result<Option<SystemTime>>;

    /// Whether `left` is a lower version than `right`.
    fn is_lower(&self, left: &str, right: &str) -> bool;

    /// A version as somebody may have written it, in the form of [`Pin`].
    fn normal_version(&self, name: &str, version: &str, installed: &Installed) -> Result<String>;

    /// The names under which a shelf may have this package.
    fn file_names(&self, pin: &Pin) -> Vec<String>;

    /// Refuses a machine on which an installation would also finish other work. `own` are the packages that it may finish.
    fn check_whole(&self, installed: &Installed, own: &[String], lock: &Lock) -> Result<()>;

    /// Makes the database show what an interrupted run has done. It runs no script. The caller holds the lock.
    fn settle_journal(&self) -> Result<()> {
        Ok(())
    }

    /// Forgets those of these removed packages whose configuration files are all gone, so that a later installation brings
    /// these again. It runs no script, because that may delete data.
    fn forget_removed(&self, _names: &[String]) -> Result<()> {
        Ok(())
    }

    /// What the hooks of version 0.3 have recorded as needed with this pin.
    fn recorded_by_hooks(&self, pin: &Pin, shelf: &Shelf) -> Result<Vec<Change>>;

    /// Asks the solver. It prefers kept files, and removes nothing that the request does not name or replace.
    fn solve(&self, request: &Request, installed: &Installed, shelf: &Shelf) -> Result<Vec<Change>>;

    /// All that the solver would do for these pins, removals too. Without pins, it checks the installed packages.
    fn simulate_upgrade(&self, pins: &[Pin], installed: &Installed, shelf: &Shelf) -> Result<Vec<Change>>;

    /// Puts these packages of a solved request on the shelf. The manager checks their signatures.
    fn download(&self, pins: &[Pin], request: &Request, shelf: &Shelf) -> Result<()>;

    /// The size of these packages' files, by the package lists.
    fn download_bytes(&self, pins: &[Pin]) -> Result<u64>;

    /// Puts installed packages on the shelf. Returns those that it can't get, each with the cause. It rebuilds no package
    /// if that would leave less than `reserve` bytes free.
    fn keep_installed(
        &self,
        pins: &[Pin],
        installed: &Installed,
        shelf: &Shelf,
        reserve: u64,
    ) -> Result<Vec<(Pin, String)>>;

    /// The configuration files that a downgrade neither removes nor brings back, by their paths. rpm does both by itself.
    fn lasting_config_files(&self) -> Result<BTreeMap<String, ConfigFile>> {
        Ok(BTreeMap::new())
    }

    /// Those of the installed `candidates` that make a script of `host` run. A failed trigger fails no installation of rpm.
    fn activators_of(&self, _host: &str, _candidates: &[String]) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// Whether it can make a package from its installed files.
    fn can_rebuild(&self) -> bool;

    /// Those of these installed packages for which it will probably have to ask a source.
    fn needing_a_source(&self, pins: &[Pin]) -> Result<Vec<Pin>>;

    /// Whether a kept file is whole.
    fn is_intact(&self, file: &Path) -> bool;

    /// Makes exactly these changes from the shelf, and keeps the packages' marks. It also finishes an interrupted run.
    /// New packages other than `pins` count as dependencies.
    fn install(&self, changes: &[Change], pins: &[Pin], shelf: &Shelf, scripts: &Scripts<'_>) -> Result<()>;

    /// Installs these installed versions again from the shelf, so that their scripts run.
    fn reinstall(&self, pins: &[Pin], shelf: &Shelf, scripts: &Scripts<'_>) -> Result<()>;
}

/// A configuration file in the package manager's database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigFile {
    /// Its owner.
    pub package: String,
    /// The MD5 of the file as it was shipped.
    pub checksum: String,
}

/// The machine's package manager.
pub(crate) fn detect() -> Result<Box<dyn Manager>> {
    detect_if_any()?.ok_or_else(|| Error::Failed("this machine has neither apt nor dnf".to_owned()))
}

pub(crate) fn detect_if_any() -> Result<Option<Box<dyn Manager>>> {
    Ok(if find_program("apt-get").is_some() {
        Some(Box::new(Apt::new()?))
    } else if find_dnf().is_some() {
        Some(Box::new(Dnf::new()?))
    } else {
        None
    })
}

impl Installed {
    pub fn version_of(&self, name: &str) -> Option<&String> {
        self.0.get(name).map(|package| &package.version)
    }

    /// The name of its source package, or its own name if it is not installed.
    pub fn source_of<'a>(&'a self, name: &'a str) -> &'a str {
        self.0.get(name).map(Package::source_name).filter(|source| !source.is_empty()).unwrap_or(name)
    }

    /// Whether the package is completely installed in this version.
    pub fn has(&self, pin: &Pin) -> bool {
        self.0.get(&pin.name).is_some_and(|package| package.is_complete && package.version == pin.version)
    }

    pub fn is_done(&self, change: &Change) -> bool {
        change.new_pin().map_or_else(|| !self.0.contains_key(&change.name), |pin| self.has(&pin))
    }

    /// The other installed packages from the source package of `name`, such as redis-tools.
    pub fn siblings_of<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a String> {
        let source = self.0.get(name).map(|package| &package.source);
        let same_source = self.0.iter().filter(move |(_, package)| Some(&package.source) == source);
        same_source.map(|(other, _)| other).filter(move |other| *other != name)
    }

    /// Changes with any package's version, state or hold.
    pub fn fingerprint(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        for (name, Package { version, is_complete, is_held, .. }) in &self.0 {
            hasher.update(format!("{name} {version} {is_complete} {is_held}\n").as_bytes());
        }
        hasher.finalize().to_string()
    }
}

impl Offer {
    pub(crate) fn versions(&self) -> impl Iterator<Item = &String> {
        self.offered.iter().chain(&self.phased).chain(&self.available)
    }
}
