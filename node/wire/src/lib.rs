//! Converts between the session API's messages and the types of `rollcall-steps`, for the agent and the simulator.
//!
//! This is a separate crate because the generated messages depend on tonic and tokio, which `rollcall-steps` must not
//! reach.

mod machine;
mod orders;
mod reports;
mod task;

pub use machine::machine_orders;
pub use orders::{OrderError, group_orders};
pub use reports::{package_plan, pending_updates, report, service_status};
pub use task::{patch_plan, patch_rules, task_order, version_sets};
