//! The `systemd` driver: rolls a unit that already exists.
//!
//! systemd owns the process and restarts it as the unit says. The agent stops and starts the unit in steps, and reports
//! its state at all times.

mod actor;
mod companions;
mod package_scripts;
mod start_block;
mod switched_off;

pub(super) use actor::UnitActor;
pub use package_scripts::ServiceStartPolicy;
pub use start_block::StartBlock;
pub use switched_off::{SWITCHED_OFF, is_switched_off};

use crate::host::systemd::{Bus, LEFT_TO_PACEMAKER, UnitName, UnitState, check_with_companions};

/// Checks that the unit can be rolled, and installs the drop-in that steps need. The service is not disturbed.
///
/// # Errors
/// What is wrong, and how to fix it.
pub async fn prepare_unit(name: &UnitName) -> Result<UnitState, String> {
    let mut bus = Bus::default();
    let (mut state, _) = check_with_companions(&mut bus, name).await?;
    if bus.is_left_to_pacemaker(&state).await {
        return Err(format!("{} {LEFT_TO_PACEMAKER}", state.id));
    }
    let block = StartBlock::of(name);
    block.install().map_err(|error| format!("{name}: {error}"))?;
    if state.needs_reload || !block.is_known_to(&state) {
        bus.call("Reload", &()).await.map_err(|error| format!("{name}: {error}"))?;
        // The reload also applies changes that others made to the unit's files.
        (state, _) = check_with_companions(&mut bus, name).await?;
    }
    Ok(state)
}
