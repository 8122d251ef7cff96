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
//! | `install_patch(&PatchPlan, &GuardedUnits, &Lock)` | `()`. No script restarts a running unit. The downloads are removed. |
//! | `restart_after_patch(&RestartRules)` | The restarted units. Call it while the drained units are stopped. |
//! | `check_patch(&RestartRules)` | A [`PatchCheck`]. It changes nothing. |
//! | `discard_patch()` | `()`. Removes the downloads of a patch that will not be installed. |
//!
//! A patch only upgrades and adds packages, and keeps no way back.

mod installation;
mod kernels;
mod outcome;
mod owed;
mod pending;
mod planning;
mod restarts;
mod selection;
mod units;
mod updaters;
mod wish;

pub use outcome::{LeftOut, Omission, PatchCheck, PatchPlan, RebootCause, Urgency};
pub use pending::{Pending, pending, pending_inputs};
pub use updaters::Updater;
pub use wish::{Adopted, PatchWish, RestartRules};
