//! The decisions of `rollcall adopt`, `upgrade` and `patch`: inventories and history in, a plan or a [`Refusal`] out.
//!
//! # Invariants
//! - Only a version that a person names can be lower than an installed one.
//! - A group is up to date only if nothing is known that could hide a newer version or an old process.
//! - Choosing again after a successful rollout changes nothing.
//!
//! # Deliberately absent
//! Clocks, files and the API's types. The crate `planning` collects the facts, for the peer and for the CLI.

#![forbid(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod adopt;
mod check;
mod inventory;
mod node_texts;
pub mod patch;
mod pins;
mod refusal;
pub mod upgrade;
mod version;
mod version_sets;

pub use check::Check;
pub use inventory::{Installed, Inventory, Successor, Unit};
pub use node_texts::NodeTexts;
pub use pins::{Pin, Pins};
pub use refusal::Refusal;
pub use rollcall_ident::{SettingChange, ident_version, is_named};
pub use version::Manager;
pub use version_sets::VersionSets;
