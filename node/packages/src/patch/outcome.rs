//! What a patch tells its caller.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use super::warnings::Warning;
use crate::plan::Plan;
use crate::way_back::{Breakage, Usage};

/// Everything that a patch does to the machine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PatchPlan {
    /// The changes by name, and the running units that ship or use their files. It has no pins.
    pub plan: Plan,
    /// The urgency of each change, by name.
    pub urgencies: BTreeMap<String, Urgency>,
    /// The updates that it does not install.
    pub left_out: Vec<LeftOut>,
    /// Those of the wish's `packages` that match an installed one.
    pub matched_patterns: Vec<String>,
    /// The units that use replaced files already, or that an earlier patch still owes a restart.
    pub stale_units: Vec<String>,
    /// The units that need a restart afterwards, and those that restart with them. The caller's own units are among them.
    pub restarted_units: Vec<String>,
    /// The units that would need a restart, but must not get one.
    pub listed_units: Vec<String>,
    /// The processes that use changed or replaced files. They tell about services without a unit of their own.
    pub processes: Vec<u32>,
    /// PID 1 uses replaced files already.
    pub is_init_stale: bool,
    /// Why the machine needs a reboot afterwards. A package's script may still ask for one.
    pub reboot: Option<RebootCause>,
    /// The release of the kernel that should run after a reboot. `None` in a container, or if the boot loader's choice is unknown.
    pub expected_kernel: Option<String>,
    /// What an operator should know beforehand.
    pub warnings: Vec<Warning>,
    /// A digest of what the changes were chosen from. While it stays the same, a new plan keeps them.
    pub basis: String,
    /// The package lists were refreshed for this plan, or for an earlier one of the same patch.
    pub has_fresh_lists: bool,
    /// The message of each source that this refresh could not read.
    pub dead_sources: Vec<String>,
    /// Present in a rollback: the packages that it takes back for their own sake. Others only follow those.
    pub withdrawn: Option<BTreeSet<String>>,
    /// What was broken at the first plan of a schedule's rollback.
    pub(crate) breakage: Breakage,
    /// As in [`PatchWish`](super::PatchWish).
    pub repairs: Option<String>,
    /// The units that the patch which it repairs or takes back has left dead.
    pub(crate) revived_units: Vec<String>,
    /// Known after the download.
    pub(crate) usage: Usage,
}

/// Whether an update fixes a vulnerability.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Urgency {
    /// The distribution does not call it a security update.
    Other,
    /// Its repository publishes no advisories.
    Unclassified,
    /// It or a version that it skips is a security update.
    Security,
}

/// An update that a patch does not install.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeftOut {
    /// The package.
    pub name: String,
    /// The installed version.
    pub from: String,
    /// The version that it does not get.
    pub to: String,
    /// The urgency of that version.
    pub urgency: Urgency,
    /// Why.
    pub reason: Omission,
}

/// Why a patch does not update a package.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Omission {
    /// A hold, a version lock or a priority on this machine forbids it.
    Held,
    /// `--exclude` matches it.
    Excluded,
    /// A phased update has not reached this machine.
    Phased,
    /// Its dependencies can't be met.
    Blocked(String),
    /// It would remove other packages.
    Removes(Vec<String>),
    /// It belongs to a group, or would move a package that does. `rollcall upgrade` or a schedule moves it.
    Adopted(String),
    /// The patch has `--security`.
    NotSecurity,
    /// `not_in_set`: The patch's set of versions does not have it.
    NotListed,
    /// The patch's version comes from a source that this machine lacks.
    NotOffered,
    /// A machine has broken with this version.
    Suspect,
    /// Only a source that is dead has it, or the package would leave such a source for it.
    DeadSource,
    /// It belongs to a service that must not restart now.
    PutOff,
    /// `one_way`: No rollback takes it back, because it is a part of a kernel, of libc or of the base system.
    NeverGoesBack(String),
    /// A rollback leaves it, because somebody has changed it since the patch.
    ChangedSince(String),
    /// A rollback finds it in its earlier version.
    AlreadyBack,
    /// A rollback has no copy of its earlier version, or of another package from the same source package, and no source offers it.
    NoCopy,
    /// A schedule does not take it back, because its earlier version is of another series.
    OtherSeries,
    /// `database`: A schedule does not take it back, because it has the unit or a program of a database.
    OfDatabase,
    /// `running_service`: A schedule does not take it back, because it belongs to a service that runs.
    OfRunningService(String),
}

/// Why a machine needs a reboot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RebootCause {
    /// The kernel with this release is new.
    Kernel(String),
    /// The distribution asks for it, because of these packages if it names any.
    Signal(Vec<String>),
    /// The container runtime with this unit is updated, and can't restart alone.
    Runtime(String),
}

/// What is left to do on a machine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PatchCheck {
    /// The units that a patch restarts, and that use replaced files or are still owed a restart.
    pub stale_units: Vec<String>,
    /// Why some of them are down, if the patch has restarted them in vain.
    #[serde(default)]
    pub failed_restart: Option<String>,
    /// The protected units in that state.
    pub protected_units: Vec<String>,
    /// The units in that state that must not be restarted.
    pub listed_units: Vec<String>,
    /// A protected unit can't run without one of the stale or listed units.
    pub has_stale_dependency: bool,
    /// The processes that use replaced files.
    pub processes: Vec<u32>,
    /// PID 1 is one of them.
    pub is_init_stale: bool,
    /// Why a reboot is due. A kernel that a boot has passed over is no cause.
    pub reboot: Option<RebootCause>,
    /// The release of the running kernel.
    pub running_kernel: String,
    /// The release that runs after a reboot, if that is known.
    pub expected_kernel: Option<String>,
    /// As `expected_kernel` of [`PatchPlan`].
    pub wanted_kernel: Option<String>,
    /// The kernel that this patch has installed for the next boot, if the boot loader takes an earlier one.
    pub passed_over_kernel: Option<String>,
    /// The packages' scripts that have failed in this patch without failing its installation.
    pub failed_scripts: Vec<String>,
    /// The packages' new configuration files that this patch has put beside changed ones.
    pub new_config_files: Vec<String>,
    /// After a rollback: how the files differ from those before the patch.
    pub differences: Vec<String>,
}

impl PatchPlan {
    /// Whether it leaves out a version that the package lists lack.
    #[must_use]
    pub fn lacks_a_version(&self) -> bool {
        self.left_out.iter().any(|update| update.reason == Omission::NotOffered)
    }

    /// Whether it is a rollback that takes the package back for its own sake.
    #[must_use]
    pub fn withdraws(&self, name: &str) -> bool {
        self.withdrawn.as_ref().is_some_and(|names| names.contains(name))
    }

    /// Whether there is nothing to install or restart. A reboot may be due all the same.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.plan.changes.is_empty() && self.restarted_units.is_empty() && !self.is_init_stale
    }
}

impl fmt::Display for Omission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Held => f.write_str("held"),
            Self::Excluded => f.write_str("excluded"),
            Self::Phased => f.write_str("phased"),
            Self::Blocked(cause) => write!(f, "blocked: {cause}"),
            Self::Removes(names) => write!(f, "would remove {}", names.join(" ")),
            Self::Adopted(group) => write!(f, "adopted by {group}"),
            Self::NotSecurity => f.write_str("not a security update"),
            Self::NotOffered => f.write_str("not offered"),
            Self::Suspect => f.write_str("suspect"),
            Self::DeadSource => f.write_str("affected by a dead source"),
            Self::PutOff => f.write_str("its service must not restart now"),
            Self::NeverGoesBack(what) => write!(f, "part of {what}"),
            Self::ChangedSince(state) => write!(f, "changed since: {state}"),
            Self::AlreadyBack => f.write_str("back already"),
            Self::NoCopy => f.write_str("without a copy"),
            Self::OtherSeries => f.write_str("of another series"),
            Self::OfDatabase => f.write_str("part of a database"),
            Self::OfRunningService(unit) => write!(f, "part of {unit}, which runs"),
            Self::NotListed => f.write_str("not in the list"),
        }
    }
}

impl fmt::Display for RebootCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kernel(release) => write!(f, "new kernel {release}"),
            Self::Signal(packages) if packages.is_empty() => f.write_str("the distribution asks for it"),
            Self::Signal(packages) => write!(f, "the distribution asks for it, because of {}", packages.join(" ")),
            Self::Runtime(unit) => {
                write!(f, "{unit} needs its new version, and its restart would stop more than itself")
            }
        }
    }
}
