//! Counts of steps by phase.

use bincode::{Decode, Encode};
use strum::{EnumCount as _, IntoEnumIterator as _};

use super::Phase;

/// The number of a rollout's steps in each phase.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub struct Tally([u32; Phase::COUNT]);

impl Tally {
    /// The number of steps in `phase`.
    #[must_use]
    pub fn of(&self, phase: Phase) -> usize {
        self.0[phase as usize] as usize
    }

    /// The number of steps in any of `phases`.
    #[must_use]
    pub fn of_any(&self, phases: &[Phase]) -> usize {
        phases.iter().map(|phase| self.of(*phase)).sum()
    }

    /// Each phase with its number.
    pub fn iter(&self) -> impl Iterator<Item = (Phase, usize)> {
        Phase::iter().map(|phase| (phase, self.of(phase)))
    }

    pub(crate) fn add(&mut self, phase: Phase) {
        self.0[phase as usize] += 1;
    }

    pub(crate) fn remove(&mut self, phase: Phase) {
        self.0[phase as usize] -= 1;
    }
}
