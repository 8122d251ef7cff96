//! The last check that the unit would run the step's target.

use rollcall_steps::{Failure, FailureReason};

use super::engine::{Engine, failure};

impl Engine {
    /// A failure if the unit would not run the target. The unit or its link may have changed since the prefetch.
    pub(super) async fn target_left_unused(&self) -> Option<Failure> {
        let step = self.step();
        let target = self.context.load(&step.opened.to).ok()?;
        let problem = self.context.check_unit_runs(&target).await.err()?;
        let detail = format!("{problem}. Then run `rollcall rollout retry {}`", step.opened.rollout);
        Some(failure(FailureReason::UnitFailed, detail))
    }
}
