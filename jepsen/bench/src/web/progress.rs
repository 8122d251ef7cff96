//! Follows the steps of a fleet's first rollout.

use anyhow::{Result, ensure};
use tokio::sync::watch;

use crate::fleet::Fleet;

/// The share of the steps for which [`Progress::advance`] waits.
const ADVANCE_PERCENT: usize = 3;

/// The number of finished steps.
pub struct Progress {
    finished: watch::Receiver<usize>,
    step_count: usize,
}

impl Progress {
    pub fn of(fleet: &Fleet) -> Self {
        Self { finished: fleet.watch_finished(), step_count: fleet.count() }
    }

    /// Waits until some more steps have finished. Fails if none is left then.
    pub async fn advance(&mut self) -> Result<()> {
        let target = *self.finished.borrow() + self.step_count * ADVANCE_PERCENT / 100;
        self.finished.wait_for(|finished| *finished >= target.min(self.step_count)).await?;
        self.ensure_unfinished()
    }

    /// Fails if all steps have finished.
    pub fn ensure_unfinished(&self) -> Result<()> {
        ensure!(*self.finished.borrow() < self.step_count, "the rollout has ended before the last sample");
        Ok(())
    }
}
