//! Makes whole messages from those of a watch with `changes_only`.

use std::fmt;

use crate::v1;

/// What a client knows of a rollout from one stream. Each new stream needs a new one.
#[derive(Debug, Default)]
pub struct WatchedRollout {
    steps: Vec<v1::Step>,
    unchanged_nodes: Vec<String>,
}

/// A message refers to steps that its stream has not sent.
#[derive(Debug, PartialEq, Eq)]
pub struct UnknownSteps;

impl fmt::Display for UnknownSteps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the watch refers to steps that it has not sent")
    }
}

impl std::error::Error for UnknownSteps {}

impl WatchedRollout {
    /// Takes the stream's next message, and returns it with all steps.
    ///
    /// # Errors
    /// The message does not follow from the one before.
    pub fn complete(&mut self, mut message: v1::GetRolloutResponse) -> Result<v1::GetRolloutResponse, UnknownSteps> {
        let Some(rollout) = &mut message.rollout else { return Ok(message) };
        if let Some(changes) = message.changes.take() {
            rollout.steps = self.steps_after(changes)?;
            rollout.unchanged_nodes = std::mem::take(&mut self.unchanged_nodes);
        }
        self.steps.clone_from(&rollout.steps);
        self.unchanged_nodes.clone_from(&rollout.unchanged_nodes);
        Ok(message)
    }

    fn steps_after(&mut self, changes: v1::StepChanges) -> Result<Vec<v1::Step>, UnknownSteps> {
        let mut steps = Vec::with_capacity(self.steps.len());
        for run in changes.runs {
            steps.extend(run.changed);
            let known = self.steps.get_mut(run.from as usize..).and_then(|rest| rest.get_mut(..run.count as usize));
            for mut step in known.ok_or(UnknownSteps)?.iter_mut().map(std::mem::take) {
                if let Some(wait) = &run.waiting_on {
                    step.waiting_on = Some(v1::WaitingOn { since: step.phase_since, ..wait.clone() });
                }
                steps.push(step);
            }
        }
        Ok(steps)
    }
}
