//! The decisions of `upgrade`, in their order:
//!
//! 1. [`UnfinishedTarget::is_abandoned`] says which release the upgrade builds on.
//! 2. [`VersionOptions::origin`] says where the versions come from.
//! 3. [`CheckedVersions::make`] chooses them within the pack's hops, and says which rights they need.
//! 4. [`History::check`] refuses what a timer must not decide.

mod base;
mod choice;
mod decision;
mod group;
mod history;
mod hops;
mod intent;
mod offers;
mod order;
mod trouble;
mod versions;

pub use base::UnfinishedTarget;
pub use choice::{ChosenVersions, Move, VersionInputs, WantedVersions};
pub use decision::{CheckedVersions, Excess, Facts};
pub use group::{Group, Machine, Member, Survey};
pub use history::{Fate, History, Proven, Record, Retry, Source, Status};
pub use hops::{Hops, Next};
pub use intent::{VersionOptions, VersionOrigin};
pub use order::Followed;
pub use rollcall_ident::Hop;
