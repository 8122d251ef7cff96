//! Patches a whole machine, with the transactions that install a service's packages.
//!
//! A caller opens [`Transactions`](crate::Transactions) with [`Folders::for_patches`](crate::Folders::for_patches), and then
//! calls these in order. Each may be repeated after a crash.
//!
//! | Call | Result |
//! | --- | --- |
//! | `plan_patch(&PatchWish)` | A [`PatchPlan`], without a download |
//! | `prepare_patch(&PatchWish)` | The same, downloaded. `Folders::prepared_patch()` reads it again. |
//! | `lock(held)`, `is_current(&patch.plan)` | As for a service. Prepare again if the plan is not current. |
//! | `install_patch(&PatchPlan, &GuardedUnits, &Lock)` | `()`. The running services are journalled, and no script restarts one. Only the way back stays on the shelf. |
//! | `restart_after_patch(&RestartRules)` | The restarted units. Call it while the drained units are stopped. |
//! | `check_patch(&RestartRules)` | A [`PatchCheck`]. It changes nothing. |
//! | `Folders::begin_unit_soak`, `check_running_units` | A [`UnitVerdict`] on the services that ran before. |
//! | `discard_patch()` | `()`. Removes the downloads of a patch that will not be installed. |
//!
//! A patch upgrades and adds packages. It removes only obsolete packages and old kernels. A wish with a [`RollbackWish`] takes
//! a patch back, through the same calls.

mod basis;
mod blame;
mod boot_loader;
mod config_files;
mod copies;
mod coverage;
mod cve;
mod installation;
mod kernels;
mod notes;
mod old_kernels;
mod outcome;
mod owed;
mod pending;
mod planning;
mod restarts;
mod rollback;
mod running;
mod scan_basis;
mod selection;
mod snaps;
mod soak;
mod trial;
mod unused_versions;
mod updater_block;
mod updaters;
mod warnings;
mod wish;

pub use coverage::Coverage;
pub use cve::{CveAnswer, Finding, Verdict, look_up_cve};
pub use kernels::kernel_without_initramfs;
pub use outcome::{LeftOut, Omission, PatchCheck, PatchPlan, RebootCause, Urgency};
pub(crate) use owed::Owed;
pub use pending::{Pending, UnbootedKernel, Update, UpdateStatus, pending, pending_inputs};
pub use restarts::CANCELLED_REBOOT_FILE;
pub use running::{CheckTime, dead_among, revive_units};
pub(crate) use running::{RunningServices, boot_id};
pub use scan_basis::{Obstacle, ScanBasis, ScanContext, scan_context};
pub(crate) use selection::{Selection, without_architecture};
pub(crate) use soak::SOAK;
pub use soak::STABLE_AFTER;
pub use soak::UnitVerdict;
pub use trial::{
    Fallback, KernelTrials, NoFallback, Trial, TrialStage, TrialTerms, present_routes, source_address_for,
};
pub use unused_versions::UnusedVersions;
pub use updater_block::UpdaterBlock;
pub use updaters::Updater;
pub use warnings::{Matter, Warning};
pub use wish::{Adopted, PatchWish, RestartRules, RollbackWish};
