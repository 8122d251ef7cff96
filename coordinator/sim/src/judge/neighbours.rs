//! Checks that no step succeeds while a service that its packages have broken is still broken.
//!
//! INVARIANT I-53. The machines say what they break and which checks pass, and the log says what succeeds.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::RolloutId;
use rollcall_rollout::{Event, Phase, StepChange};

use super::Violation;

/// The members of one group that another group's steps or patches have broken, and that have passed no check since.
#[derive(Default)]
pub(super) struct Neighbours {
    broken: BTreeSet<(String, RolloutId)>,
    /// The rollouts that roll back, each with the nodes whose way back has begun.
    rollbacks: BTreeMap<RolloutId, BTreeSet<String>>,
}

impl Neighbours {
    /// Records that a step of `rollout` has broken a member which the log knew as healthy at commit point B.
    pub fn broken(&mut self, node: &str, rollout: RolloutId) {
        // A forward step can still install before its agent hears of the rollback.
        let is_late_forward_step = self.rollbacks.get(&rollout).is_some_and(|begun| !begun.contains(node));
        if !is_late_forward_step {
            self.broken.insert((node.to_owned(), rollout));
        }
    }

    pub fn passed_check(&mut self, node: &str) {
        self.broken.retain(|(broken, _)| broken != node);
    }

    /// Checks the log's next event. The way back may leave the member broken.
    pub fn follow(&mut self, event: &Event) -> Option<Violation> {
        match event {
            Event::RollbackBegun { rollout, .. } => {
                self.broken.retain(|(_, broken_by)| broken_by != rollout);
                self.rollbacks.entry(*rollout).or_default();
                None
            }
            Event::StepEntered { rollout, name, phase: Phase::Granted, .. } => {
                self.rollbacks.get_mut(rollout)?.insert(name.to_string());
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
