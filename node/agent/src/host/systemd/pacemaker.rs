//! Recognises the units that Pacemaker may run. It alone knows on which machine such a unit may start.

use super::{Bus, UnitState};

const PACEMAKER_UNITS: [&str; 2] = ["pacemaker.service", "pacemaker_remote.service"];

/// Follows the name of such a unit in messages.
pub const LEFT_TO_PACEMAKER: &str = "is disabled beside Pacemaker, so Rollcall neither starts nor upgrades it: \
                                     release its group, or enable the unit if Pacemaker does not run it";

impl Bus {
    /// Whether the unit is disabled on a machine with Pacemaker. Many sites start Pacemaker by hand after a boot.
    pub async fn is_left_to_pacemaker(&mut self, unit: &UnitState) -> bool {
        for name in PACEMAKER_UNITS.into_iter().filter(|_| unit.is_disabled()) {
            if self.peek(name).await.is_ok_and(|pacemaker| pacemaker.is_enabled() || pacemaker.is_active()) {
                return true;
            }
        }
        false
    }
}
