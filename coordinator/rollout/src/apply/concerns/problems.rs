//! Records the start and the end of the problems that the leader has found.

use crate::apply::Transition;
use crate::model::answer::Reply;
use crate::model::history::Event;
use crate::model::problem::{MAX_PROBLEMS, ProblemChanges, ProblemEvent};

impl Transition<'_> {
    /// A repeated change does nothing.
    pub(in crate::apply) fn note_problems(&mut self, changes: &ProblemChanges) -> Reply {
        for key in &changes.ended {
            if self.state.problems.remove(key).is_some() {
                self.emit(Event::Problem(Box::new(ProblemEvent::Ended(key.clone()))));
            }
        }
        for problem in &changes.started {
            if self.state.problems.len() < MAX_PROBLEMS && !self.state.problems.contains_key(&problem.key) {
                self.state.problems.insert(problem.key.clone(), problem.clone());
                self.emit(Event::Problem(Box::new(ProblemEvent::Started(problem.clone()))));
            }
        }
        Reply::Done
    }
}
