//! What the caller of a patch asks for.

use serde::{Deserialize, Serialize};

use crate::history::Requester;
use crate::plan::Pin;
use crate::way_back::Breakage;

/// What a patch's plan is made for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PatchWish {
    /// Take only security updates, and what they need. An exact list is not filtered again.
    pub is_security_only: bool,
    /// Shell patterns of the only packages to update, beside those that they need. None stands for all.
    pub packages: Vec<String>,
    /// Shell patterns of the packages to leave alone.
    pub exclude: Vec<String>,
    /// The packages that are left to `upgrade`, with those from the same source packages.
    pub adopted: Vec<Adopted>,
    /// The packages that wait for a risk to end, with those from the same source packages.
    pub put_off: Vec<String>,
    /// The only versions to which installed packages may move. Without a list, each takes its newest version.
    pub versions: Option<Vec<Pin>>,
    /// A version in that list is left out here while its phase has not reached this machine.
    pub leaves_out_phased: bool,
    /// Also remove the kernels that the distribution's own tools would.
    pub removes_old_kernels: bool,
    /// Shell patterns of further units that must not be restarted. `.service` may be left out.
    pub no_restart: Vec<String>,
    /// The units of the machine's groups.
    pub units_of_groups: Vec<String>,
    /// Old workers that only finish their requests. They are no reason for a restart.
    pub finishing_processes: Vec<u32>,
    /// Plan with the package lists as they are. Otherwise each source must answer a refresh first.
    pub keeps_lists: bool,
    /// Go on without the sources that don't answer. No package moves to another origin because of them.
    pub skips_dead_sources: bool,
    /// A package that `versions` lacks takes its newest version.
    pub takes_unlisted: bool,
    /// `versions` also binds new packages, and a version that the sources have dropped is left out.
    pub lists_all: bool,
    /// The versions that are never installed.
    pub suspects: Vec<Pin>,
    /// Take a patch back, and install no update.
    pub rollback: Option<RollbackWish>,
    /// The patch that has broken the machine. What ran before that must run again.
    pub repairs: Option<String>,
    /// The rollout that asks. Its `release` may be empty.
    pub occasion: Requester,
}

/// What a rollback takes back.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollbackWish {
    /// The patch.
    pub patch: String,
    /// Shell patterns of its packages or their source packages. None stands for all.
    pub packages: Vec<String>,
    /// A schedule asks. It keeps databases, other series and the services that run.
    pub is_automatic: bool,
    /// Only what a failed script or the `breakage` names, if they name anything.
    pub follows_evidence: bool,
    /// What is broken now.
    pub breakage: Breakage,
    /// The units that ran before the patch, and that have ended although no person has stopped them.
    #[serde(default)]
    pub dead_units: Vec<String>,
}

/// A package that a group pins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adopted {
    /// The group.
    pub group: String,
    /// The names that the package may have.
    pub names: Vec<String>,
}

/// The units that a patch does not restart, beside those that no patch does.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RestartRules {
    /// The units that the caller restarts itself, such as those of its groups. The unit of this process is always one.
    pub protected: Vec<String>,
    /// As in [`PatchWish`].
    pub no_restart: Vec<String>,
    /// Restart only what a protected unit needs. The others may in turn need a protected unit that is stopped now.
    pub is_for_dependencies: bool,
    /// As in [`PatchWish`]. Only a check reads them.
    pub finishing_processes: Vec<u32>,
    /// The values of `--accept`. A unit whose loss is accepted need not come back from its restart.
    pub accepted: Vec<String>,
    /// As in [`PatchWish`]. No reboot is due for a suspect kernel.
    pub suspects: Vec<Pin>,
    /// A rollback gives no kernel a second trial.
    pub is_rollback: bool,
}
