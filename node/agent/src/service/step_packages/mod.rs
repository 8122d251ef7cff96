//! The system packages of a step: what a release wants installed, and what that does to the machine's other services.
//! [`crate::tools::package_worker`] does the installation.

mod effects;
mod stale;
mod wishes;

pub use stale::watch_stale_units;
