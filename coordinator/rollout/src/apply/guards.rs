//! Gives new work the guards of its turns, and records what a person accepts in spite of them.

use rollcall_ident::{Accepted, Feature, RolloutId};

use super::Transition;
use crate::model::answer::Reply;
use crate::model::history::Event;
use crate::model::log::Command;
use crate::model::task::{JobKind, TaskChange, TaskEvent};

impl Transition<'_> {
    /// Those of work that begins now.
    pub(super) fn new_guards(&self) -> Option<Accepted> {
        self.state.has(Feature::TurnGuards).then(Accepted::default)
    }

    /// Follows a command that has succeeded. Work from before level 11 gets the guards with its first acceptance.
    pub(super) fn note_acceptance_of(&mut self, command: &Command, reply: &Reply) {
        let Some(accepted) = self.accepted else { return };
        let id = match (command, reply) {
            (_, Reply::RolloutStarted(id)) | (Command::Steer { rollout: id, .. }, _) => *id,
            _ => return,
        };
        self.accept_for(id, accepted);
        // The words of this event name no kind of work.
        let kind = self.state.tasks.get(&id).map_or(JobKind::Patch, |task| task.kind);
        let change = TaskChange::Accepted { by: self.actor.clone(), names: accepted.names() };
        self.emit(Event::Task(Box::new(TaskEvent { rollout: id, kind, change })));
    }

    fn accept_for(&mut self, id: RolloutId, accepted: &Accepted) {
        if let Some(rollout) = self.state.rollouts.get_mut(&id) {
            rollout.guards.get_or_insert_default().add(accepted);
        } else if let Some(task) = self.state.tasks.get_mut(&id) {
            task.guards.get_or_insert_default().add(accepted);
        }
    }
}
