//! Plans, downloads, installs and takes back system packages. apt or dnf does the solving, behind [`Manager`].
//!
//! The `patch` module upgrades a whole machine in the same way.
//!
//! Everything here blocks. The crate knows nothing of the cluster: the agent tells it the pins and the units to protect.
//!
//! # Invariants
//! - A [`Plan`] is installed from its own downloaded files, and only on the machine state for which it was made.
//! - An installation is journalled before it begins, so that it can be resumed or taken back after a power cut.
//! - An installation never waits for a lock, and ends when the package manager exits.
//! - An error is never an empty answer. A missing file, a vanished process and a machine without systemd are no errors.

mod apt;
mod changelog;
mod dnf;
mod error;
mod evidence;
mod first_offers;
mod guarded_run;
mod history;
mod installation;
mod known_sources;
mod manager;
mod needrestart;
mod package_log;
mod patch;
mod patterns;
mod plan;
mod planning;
mod platform;
mod processes;
#[cfg(test)]
mod recorded;
mod running_services;
mod shelf;
mod store;
mod survey;
mod systemd;
pub mod systemd_socket;
mod tool;
mod transaction;
mod unit_guard;
mod units;
mod updates;
mod way_back;
mod workload;

pub use error::{Error, retry_while_busy};
pub use evidence::Installation;
pub use first_offers::FirstOffer;
pub use history::Requester;
pub use manager::{ConfigFile, Lock, Manager, Offer};
pub use patch::{
    Adopted, CANCELLED_REBOOT_FILE, CheckTime, Coverage, LeftOut, Matter, Obstacle, Omission, PatchCheck, PatchPlan,
    PatchWish, Pending, RebootCause, RestartRules, RollbackWish, STABLE_AFTER, ScanBasis, ScanContext, UnitVerdict,
    Update, UpdateStatus, Updater, UpdaterBlock, Urgency, Warning, dead_among, kernel_without_initramfs, pending,
    pending_inputs, revive_units, scan_context,
};
pub use patch::{CveAnswer, Finding, Verdict, look_up_cve};
pub use patch::{
    Fallback, KernelTrials, NoFallback, Trial, TrialStage, TrialTerms, UnbootedKernel, UnusedVersions, present_routes,
    source_address_for,
};
pub use patterns::check_patterns;
pub use plan::{Change, Claim, Pin, Plan, Protected, Wanted, Wish};
pub use platform::platform;
pub use processes::{StaleUnit, has_pidfds, watch_exit};
pub use running_services::{RunningService, is_unit_among, owner_of_unit_file, running_services};
pub use survey::{FoundPackage, FoundService, Staleness, Survey, SurveyRequest, find_stale, survey};
pub use systemd::{STOPPED_WITH_IT, has_quit_by_itself, is_running as is_systemd_running, was_killed_at_end_of_boot};
pub use transaction::{Folders, Transactions};
pub use unit_guard::{GuardedUnits, ScriptEffects, StopsAtRisk, run_guarded_systemctl};
pub use way_back::Breakage;
pub use workload::{
    BootObstacle, Container, Containers, Guest, OtherContainer, RunningJob, RunningUnit, Runtime, Workload,
    boot_obstacles, container_problems, program_of, running_containers, running_jobs, short_command_of,
    time_until_health_is_known, workload,
};
