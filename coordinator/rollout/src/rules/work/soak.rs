//! When a soak begins, restarts and ends.

use rollcall_ident::{Millis, Revision};

use crate::model::disruption::{Affected, Soak};
use crate::model::log::Stamp;
use crate::model::state::Instance;
use crate::model::testing::planted::{Planted, is_planted};

/// What a soak depends on.
pub(crate) struct Observation {
    pub is_good: bool,
    /// The step has started the process, so no sample of it is older than the work.
    pub is_new_process: bool,
    /// The latest request that a good check has answered. `None` if no check can be requested.
    pub confirmed: Option<Revision>,
    pub min_healthy_time: Millis,
    pub now: Stamp,
    pub revision: Revision,
}

impl Affected {
    /// Advances the soak. Another process than before restarts it.
    pub fn observe(&mut self, instance: Option<&Instance>, seen: &Observation) {
        if self.instance.as_ref() != instance && !is_planted(Planted::SoakGoesOn) {
            self.instance = instance.cloned();
            self.soak = self.soak.restarted();
        }
        self.soak = self.soak.after(seen);
    }
}

impl Soak {
    /// INVARIANT I-05: any bad sample restarts the soak, and time alone does not complete it.
    pub fn after(self, seen: &Observation) -> Self {
        let can_check = seen.confirmed.is_some() && !is_planted(Planted::SilenceCounts);
        let is_sample_fresh = seen.is_new_process && seen.min_healthy_time.0 == 0;
        match self {
            _ if !seen.is_good && (self == Self::NotBegun || !is_planted(Planted::SoakGoesOn)) => self.restarted(),
            Self::NotNeeded => self,
            Self::NotBegun if can_check && !seen.is_new_process => Self::FirstCheck(seen.revision),
            Self::FirstCheck(asked) | Self::LastCheck(asked) if can_check && seen.confirmed < Some(asked) => self,
            Self::NotBegun | Self::FirstCheck(_) => Self::Running(seen.now).after(seen),
            Self::Running(since) if seen.now.cluster_time < since.cluster_time + seen.min_healthy_time => self,
            Self::Running(_) if can_check && !is_sample_fresh => Self::LastCheck(seen.revision),
            Self::Running(_) | Self::LastCheck(_) | Self::Complete => Self::Complete,
        }
    }
}
