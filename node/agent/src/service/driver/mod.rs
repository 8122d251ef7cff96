//! Drivers, which start and stop services.

mod actor;
mod leftovers;
mod log;
mod output;
mod record;
mod supervise;
mod unit;

pub(crate) use leftovers::exited as leftovers_exited;
pub(crate) use output::OutputSink;
pub use record::{Found, find_running};
pub use rollcall_release::NO_STOP_TIMEOUT;
pub(crate) use supervise::{BeforeKill, StopCaller, stop_service};
pub use supervise::{StartFailed, StopFailed, Stopped, Supervisor};
pub use unit::{SWITCHED_OFF, ServiceStartPolicy, StartBlock, is_switched_off, prepare_unit};
