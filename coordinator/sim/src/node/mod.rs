//! A simulated node: a machine with one or two services, and its agent.
//!
//! The agent runs the real rules from `rollcall-steps` and the real conversion from `rollcall-wire`, over the real
//! session API. This module models the IO around them: disks, hooks, processes and health checks.

mod agent;
mod defect;
mod engine;
mod fresh_check;
mod in_place;
mod lock;
mod machine;
mod model;
mod packages;
mod patch;
mod phases;
mod service;
mod session;
mod system;
mod tasks;
mod trial;
mod undrain;
mod upgrade;
mod way_back;

pub use agent::run;
pub use machine::Machine;
pub use model::{HookRates, Process, ServiceModel};
pub use system::{PLATFORM, Package, PackageVersions};
pub use tasks::REBOOT_COMMAND;
