//! What a caller wants, and what the package manager will do about it.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::history::Requester;
use crate::unit_guard::DirectCall;
use crate::way_back::{Undone, Usage};

/// An exact version of a package.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Pin {
    /// For a foreign architecture, `NAME:ARCH` with apt and `NAME.ARCH` with dnf.
    pub name: String,
    /// With dnf, `VERSION-RELEASE` without the epoch.
    pub version: String,
}

/// A version of a package that has different names in different distributions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wanted {
    /// At least one name.
    pub names: Vec<String>,
    /// The version.
    pub version: String,
}

/// A package that belongs to another service on the machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// The service's group.
    pub group: String,
    /// The version below which no plan takes the package.
    pub package: Wanted,
    /// The service goes back too, so that its version is no limit.
    pub is_waived: bool,
}

/// What a plan is made for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wish {
    /// The service's own packages.
    pub packages: Vec<Wanted>,
    /// Those of the machine's other services.
    pub claims: Vec<Claim>,
    /// The units that its scripts must not stop unannounced.
    #[serde(default)]
    pub protected: Protected,
    /// The rollout and the release that ask.
    pub occasion: Requester,
}

/// The units that the packages' scripts must not stop unannounced.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Protected {
    /// Shell patterns of those that the operator has spared.
    pub spared: Vec<String>,
    /// Those of the machine's groups.
    pub of_groups: Vec<String>,
}

/// One package that a plan changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The name, as in [`Pin`].
    pub name: String,
    /// `None` for a new package.
    pub from: Option<String>,
    /// `None` for a removal.
    pub to: Option<String>,
}

/// Everything that an installation changes on the machine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The rollout and the release that it is for.
    pub occasion: Requester,
    /// The wanted packages, under the names that they have on this machine.
    pub pins: Vec<Pin>,
    /// The pins and the installed packages from the same source packages first.
    pub changes: Vec<Change>,
    /// It takes back what the same rollout has installed, and the machine did not have the pinned versions before that.
    pub restores_other_versions: bool,
    /// The running units that the changed packages ship, or that their scripts are known to stop.
    pub shipped_units: Vec<String>,
    /// The running units that use files of the changed packages.
    pub using_units: Vec<String>,
    /// The groups whose claimed packages change.
    pub moved_groups: Vec<String>,
    /// The changed packages that are under `apt-mark hold`.
    #[serde(default)]
    pub held: Vec<String>,
    /// Why the changes could not be taken back. Known after the download.
    pub no_way_back: Option<String>,
    /// The downloaded files of the pins and of the packages from the same source packages.
    pub own_files: Vec<PathBuf>,
    /// Present if a script stops a unit past the stand-in for `systemctl`: the running units that such scripts name.
    /// Known after the download.
    #[serde(default)]
    pub(crate) unguarded_units: Option<Vec<String>>,
    /// A script starts, stops or restarts a unit past that stand-in.
    #[serde(default)]
    pub(crate) has_direct_calls: bool,
    /// The restarts and reloads among such calls that name a running service.
    #[serde(default)]
    pub(crate) repeatable_calls: Vec<DirectCall>,
    /// The installations that it takes back, the newest first.
    #[serde(default)]
    pub(crate) undone: Vec<Undone>,
    /// What uses the packages that it replaces. Known after the download.
    #[serde(default)]
    pub(crate) usage: Usage,
    /// The BLAKE3 of each downloaded file.
    pub(crate) downloads: BTreeMap<PathBuf, String>,
    /// Identifies the installed packages for which it was made.
    pub(crate) fingerprint: String,
}

/// What the solver is asked for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Request {
    pub install: Vec<Pin>,
    pub remove: Vec<String>,
}

impl Plan {
    /// The rollout whose installation it takes back, if it takes any back.
    #[must_use]
    pub fn undone_rollout(&self) -> Option<&str> {
        self.undone.first().map(|undone| undone.occasion.rollout.as_str())
    }
}

impl Pin {
    pub(crate) fn new(name: &str, version: &str) -> Self {
        Self { name: name.to_owned(), version: version.to_owned() }
    }
}

impl fmt::Display for Pin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.name, self.version)
    }
}

impl Change {
    pub(crate) fn old_pin(&self) -> Option<Pin> {
        Some(Pin::new(&self.name, self.from.as_ref()?))
    }

    pub(crate) fn new_pin(&self) -> Option<Pin> {
        Some(Pin::new(&self.name, self.to.as_ref()?))
    }

    pub(crate) fn reversed(&self) -> Self {
        Self { name: self.name.clone(), from: self.to.clone(), to: self.from.clone() }
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.new_pin() {
            Some(pin) => pin.fmt(f),
            None => write!(f, "no {}", self.name),
        }
    }
}

impl Request {
    pub fn names(&self, name: &str) -> bool {
        self.install.iter().any(|pin| pin.name == name) || self.remove.iter().any(|removed| removed == name)
    }

    /// Adds the changes of the packages that it does not name yet.
    pub fn with<'a>(&self, changes: impl IntoIterator<Item = &'a Change>) -> Self {
        let mut request = self.clone();
        for change in changes.into_iter().filter(|change| !self.names(&change.name)) {
            match change.new_pin() {
                Some(pin) => request.install.push(pin),
                None => request.remove.push(change.name.clone()),
            }
        }
        request
    }
}

/// Joins items with spaces, for a message.
pub(crate) fn listed(items: impl IntoIterator<Item = impl ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(" ")
}
