//! Drivers, which start and stop services.

mod actor;
mod backoff;
mod leftovers;
mod log;
mod output;
mod record;
mod supervise;
mod unit;

use serde::Deserialize;

pub use backoff::Backoff;
pub(crate) use leftovers::exited as leftovers_exited;
pub(crate) use output::{OutputSink, WRITER_MARK};
pub(crate) use record::INSTANCE_MARK;
pub use record::{Found, find_running};
pub use rollcall_release::NO_STOP_TIMEOUT;
pub use supervise::{ProcessView, StartFailed, StopFailed, Stopped, Supervisor};
pub use unit::{
    Dependents, Installation, SWITCHED_OFF, ServiceStartPolicy, StartBlock, UNATTENDED, UnitRecord, is_switched_off,
    prepare_unit,
};

/// The driver of a service, as the config names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DriverKind {
    /// The agent runs the `run` hook in the foreground, as its child.
    #[default]
    Supervise,
    /// A systemd unit.
    Systemd,
    /// The hooks `start`, `stop`, `status`.
    Hooks,
}

/// The configured driver is not implemented.
#[derive(Debug, thiserror::Error)]
#[error("driver = {name:?} is not built yet: use driver = \"supervise\" or \"systemd\"")]
pub struct NotBuilt {
    name: &'static str,
}

impl DriverKind {
    /// Checks that this agent implements the driver.
    ///
    /// # Errors
    /// [`NotBuilt`], whose message names the supported driver.
    pub fn check_built(self) -> Result<(), NotBuilt> {
        match self {
            Self::Supervise | Self::Systemd => Ok(()),
            Self::Hooks => Err(NotBuilt { name: "hooks" }),
        }
    }
}
