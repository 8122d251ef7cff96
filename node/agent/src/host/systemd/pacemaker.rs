//! Recognises the units that Pacemaker may run. It alone knows on which machine such a unit may start.

use std::path::Path;

use super::{Bus, UnitState};

const PACEMAKER_UNITS: [&str; 2] = ["pacemaker.service", "pacemaker_remote.service"];

/// Each machine of a Pacemaker cluster has its configuration there.
const CLUSTER_CONFIGURATION: &str = "/var/lib/pacemaker/cib/cib.xml";

/// Follows the name of such a unit in messages.
pub const LEFT_TO_PACEMAKER: &str = "is disabled beside Pacemaker, so Rollcall neither starts nor upgrades it: \
                                     release its group, or enable the unit if Pacemaker does not run it";

impl Bus {
    /// Whether the unit is disabled on a machine with Pacemaker. Many sites start Pacemaker by hand after a boot.
    pub async fn is_left_to_pacemaker(&mut self, unit: &UnitState) -> bool {
        let is_in_use = |pacemaker: UnitState| {
            pacemaker.is_enabled()
                || pacemaker.is_active()
                || (pacemaker.is_disabled() && Path::new(CLUSTER_CONFIGURATION).exists())
        };
        for name in PACEMAKER_UNITS.into_iter().filter(|_| unit.is_disabled()) {
            if self.peek(name).await.is_ok_and(is_in_use) {
                return true;
            }
        }
        false
    }
}
