//! Checks that no step succeeds while a service that its packages have broken is still broken.
//!
//! INVARIANT I-53. The machines say what they break and which checks pass, and the log says what succeeds.

use std::collections::BTreeSet;

use rollcall_ident::RolloutId;
use rollcall_rollout::{Event, Phase, StepChange};

use super::Violation;

/// The members of one group that another group's steps or patches have broken, and that have passed no check since.
#[derive(Default)]
pub(super) struct Neighbours {
    broken: BTreeSet<(String, RolloutId)>,
}

impl Neighbours {
    /// Records that a step of `rollout` has broken a member which the log knew as healthy at commit point B.
    pub fn broken(&mut self, node: &str, rollout: RolloutId) {
        self.broken.insert((node.to_owned(), rollout));
    }

    pub fn passed_check(&mut self, node: &str) {
        self.broken.retain(|(broken, _)| broken != node);
    }

    /// Checks the log's next event. The way back may leave the member broken.
    pub fn follow(&mut self, event: &Event) -> Option<Violation> {
        match event {
            Event::RollbackBegun { rollout, .. } => {
                self.broken.retain(|(_, broken_by)| broken_by != rollout);
                None
            }
            Event::StepEntered { rollout, name, phase: Phase::Succeeded, .. } => self.succeeds(name.as_str(), *rollout),
            Event::Task(task) => match task.step()? {
                (_, name, StepChange::Entered(Phase::Succeeded)) => self.succeeds(name.as_str(), task.rollout),
                _ => None,
            },
            _ => None,
        }
    }

    fn succeeds(&self, node: &str, rollout: RolloutId) -> Option<Violation> {
        let what = || format!("{rollout} goes on after {node}, whose other service its packages have broken");
        self.broken.contains(&(node.to_owned(), rollout)).then(|| Violation::new("I-53", what()))
    }
}
