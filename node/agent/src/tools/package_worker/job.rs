//! What the agent tells its worker.

use std::path::PathBuf;

use rollcall_packages::{
    CheckTime, Container, Folders, GuardedUnits, PatchWish, Pin, Requester, RestartRules, SurveyRequest, Wanted, Wish,
};
use serde::{Deserialize, Serialize};

/// The worker's argument.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Job {
    /// Does the task, and then becomes the hook. Standard input may be the package manager's lock.
    Work { folders: Folders, task: Task, hook: Option<PathBuf> },
    /// Installs the patch that is prepared for this occasion. Standard input may be the package manager's lock.
    Patch { folders: Folders, occasion: Requester, units: GuardedUnits },
    /// Prints the answer as JSON.
    Answer(Question),
}

/// Work that goes with a hook.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Task {
    /// Only tells the hook which packages the release has.
    Resolve(Vec<Wanted>),
    /// Plans and downloads.
    Prepare(Wish),
    /// Installs the prepared plan.
    Install(GuardedUnits),
    /// Plans and installs at once, after another release's hook has changed the packages.
    Reinstall(Wish, GuardedUnits),
    /// Takes back what was installed for this occasion.
    GoBack(Requester, GuardedUnits),
    /// Starts the other services that a failed installation has left stopped.
    StartOwedUnits,
}

/// A question that changes no package.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Question {
    /// Gives a [`rollcall_packages::Survey`].
    Survey(SurveyRequest),
    /// Gives a [`rollcall_packages::Plan`].
    Plan(Folders, Wish),
    /// Gives a [`rollcall_packages::Staleness`], for a service with these packages and this main process.
    Stale(Vec<String>, Option<u32>),
    /// Gives the [`rollcall_packages::RunningService`]s.
    RunningServices(Vec<String>),
    /// Gives the package that has this file, if any.
    OwnerOf(String),
    /// Gives a [`rollcall_packages::PatchPlan`].
    PlanPatch(Folders, PatchWish),
    /// Gives the same, downloaded. It refreshes the lists only if they do not lead to the wanted versions.
    PreparePatch(Folders, PatchWish),
    /// Gives the units that it has restarted.
    RestartAfterPatch(Folders, RestartRules),
    /// Gives a [`rollcall_packages::PatchCheck`].
    CheckPatch(Folders, RestartRules),
    /// Gives a [`rollcall_packages::UnitVerdict`] on the units that ran before a patch, except those of the groups.
    CheckUnits {
        /// Those with the journal of the units.
        folders: Folders,
        /// When the check happens.
        time: CheckTime,
        /// The units that have health checks.
        of_groups: Vec<String>,
        /// The deadline has not passed.
        may_wait: bool,
    },
    /// Gives the names of the packages that are not installed in these versions.
    MissingVersions(Folders, Vec<Pin>),
    /// Gives a [`rollcall_packages::Workload`].
    Workload,
    /// Gives the [`rollcall_packages::Containers`].
    Containers,
    /// Gives the [`rollcall_packages::RunningJob`]s.
    Jobs,
    /// Gives what is wrong with each of these containers, if anything.
    CheckContainers(Vec<Container>, CheckTime),
    /// Gives the time that the runtimes may still take for their verdict on the health of these containers.
    TimeUntilHealthIsKnown(Vec<Container>),
    /// Gives the [`rollcall_packages::BootObstacle`]s.
    BootObstacles,
    /// Removes the downloads, and gives `()`.
    DiscardPatch(Folders),
    /// Gives a [`rollcall_packages::Pending`], at the lowest priority. The folders are those of the machine's patches,
    /// and the patterns are those of its spared units.
    Pending(Folders, Vec<String>),
    /// Gives the paths whose change may change that, or `None` without a package manager.
    PendingInputs,
    /// Gives a [`rollcall_packages::ScanContext`].
    ScanContext(Folders),
    /// Refreshes the package lists, and gives the message of each source that could not be read.
    Refresh(Folders),
    /// Gives a [`rollcall_packages::CveAnswer`] for this id.
    Cve(Folders, String),
}
