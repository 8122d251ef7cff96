//! Collects the facts of an upgrade or a patch, has `rollcall-upgrades` decide, and puts the plan into the API's messages.
//!
//! A peer hosts this code behind `UpgradeService`. The CLI hosts it for upgrades that need an upload.
//! Each implements [`Cluster`].
//!
//! # Deliberately absent
//! Terminals, connections, clocks and writes to the cluster. The host stores the release and starts the rollout.

mod cluster;
mod inventory;
mod lock_wait;
pub mod patch;
pub mod schedule_command;
mod stored;
pub mod upgrade;

pub use cluster::Cluster;
pub use inventory::{Inspected, package_version};
pub use lock_wait::{LockWait, NodeAnswer};
pub use stored::{PackRelease, Stored, bare_release, hop_from_wire, hop_to_wire};
