//! A client for systemd. It knows nothing of releases or steps.

mod bus;
mod companions;
mod inhibitors;
mod journal;
mod pacemaker;
mod planned_stop;
mod shutdown;
mod state;

pub use bus::{Bus, BusError};
pub use companions::{Companions, check_with_companions, is_trigger};
pub use inhibitors::shutdown_inhibitor;
pub use journal::{last_output, sync_journal};
pub use pacemaker::LEFT_TO_PACEMAKER;
pub use planned_stop::PlannedStop;
pub use rollcall_ident::UnitName;
pub use shutdown::{
    is_running, is_shutdown_pending, is_shutdown_pending_since, shutdown_schedule, until_booted,
    until_shutdown_is_cancelled,
};
pub use state::{UnitCommand, UnitState};
