//! The drivers that the config may name.

use serde::Deserialize;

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
