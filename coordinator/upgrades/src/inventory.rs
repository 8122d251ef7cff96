//! What an agent says about its machine.

use std::collections::BTreeMap;

use crate::Manager;

/// One machine's packages and units.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Inventory {
    /// The distribution, its release and the architecture.
    pub platform: String,
    /// The installed packages that were asked for, in the order of the question.
    pub packages: Vec<Installed>,
    /// The packages that hold the unit or its program, if the first package only depends on them.
    pub unit_packages: Vec<Installed>,
    /// The units that were asked for, or else those of the first package.
    pub units: Vec<Unit>,
    /// Those with `Type=oneshot`, which `units` leaves out.
    pub oneshot_units: Vec<String>,
    /// Why the service's process does not run the installed version.
    pub outdated_process: Option<String>,
    /// The other units that still use files which a package has replaced.
    pub stale_units: Vec<String>,
    /// The machine lacks the user that was asked for.
    pub lacks_user: bool,
}

/// An installed package, and what the repositories have of it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Installed {
    /// Its name.
    pub name: String,
    /// The installed version.
    pub version: String,
    /// The versions that it could be upgraded to, newest first.
    pub offered: Vec<String>,
    /// The other versions that the repositories have.
    pub available: Vec<String>,
    /// Its package manager.
    pub manager: Manager,
    /// With dnf: the epoch of each version, unless it is 0.
    pub epochs: BTreeMap<String, u32>,
    /// Why one of its sources could not be read, so that `offered` may lack a version.
    pub source_problem: Option<String>,
    /// A newer version that phased updates do not offer to this machine yet.
    pub phased: Option<String>,
    /// The package that makes this one obsolete.
    pub successor: Option<Successor>,
}

/// A package that replaces another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Successor {
    /// Its name.
    pub name: String,
    /// Its newest version.
    pub version: String,
}

/// A systemd service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unit {
    /// Its name, with `.service`.
    pub name: String,
    /// Whether it runs.
    pub is_active: bool,
    /// The group for which the agent manages it.
    pub group: Option<String>,
    /// The user of its server, if the agent names one.
    pub user: Option<String>,
    /// The package with its unit file, or an empty name. `None` if the agent has not looked.
    pub owner: Option<String>,
}

impl Inventory {
    /// An installed package.
    #[must_use]
    pub fn package(&self, name: &str) -> Option<&Installed> {
        self.packages.iter().chain(&self.unit_packages).find(|package| package.name == name)
    }

    /// The first package that is none of `others`.
    #[must_use]
    pub fn first_package_beside(&self, others: &[String]) -> Option<&Installed> {
        self.packages.iter().find(|package| !others.contains(&package.name))
    }
}

impl Installed {
    /// The versions that the machine can be upgraded to or keep, newest first.
    pub fn upgrades(&self) -> impl Iterator<Item = &String> {
        self.offered.iter().chain([&self.version])
    }

    /// All versions that the machine has or can download.
    pub fn known(&self) -> impl Iterator<Item = &String> {
        self.upgrades().chain(&self.available)
    }

    /// One of its versions, with the epoch that dnf leaves out.
    #[must_use]
    pub fn with_epoch(&self, version: &str) -> String {
        match self.manager {
            Manager::Dnf => format!("{}:{version}", self.epochs.get(version).unwrap_or(&0)),
            Manager::Apt => version.to_owned(),
        }
    }
}
