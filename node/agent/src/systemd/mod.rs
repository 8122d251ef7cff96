//! A client for systemd. It knows nothing of releases or steps.

mod bus;
mod journal;
mod name;
mod state;

pub use bus::{Bus, BusError};
pub use journal::{last_messages, last_output};
pub use name::UnitName;
pub use state::{UnitState, check_unit};
