//! A task acts with the rights of whoever started it, and pauses when those are withdrawn.

use rollcall_ident::{Feature, KeyId, RolloutId};

use crate::apply::Transition;
use crate::model::access::{KeyHolder, Proof};
use crate::model::answer::Rejection;
use crate::model::log::RolloutVerb;
use crate::model::state::PauseCause;
use crate::model::task::{Task, TaskChange};
use crate::rules::access::{actor_of_holder, is_same_person};

impl Transition<'_> {
    /// Gives the task the caller's name, rights and key.
    pub(super) fn make_caller_starter(&self, task: &mut Task) -> Result<(), Rejection> {
        let identity = self.proof.map(|proof| self.state.identify(proof, self.now)).transpose()?;
        task.machines.may_take_any = identity.is_none_or(|it| self.state.may_take_any_machine(it, task.kind));
        task.machines.starter_key = self.proof.filter(|_| self.state.has(Feature::TaskConsent)).and_then(Proof::key);
        task.started_by = self.actor.clone();
        task.limit = self.limit.clone();
        Ok(())
    }

    /// Pauses the active tasks that were started with this key of the holder, or without `key` with any of them. A task from
    /// below feature level 8 has only its starter's name.
    pub(in crate::apply) fn pause_tasks_started_with(&mut self, key: Option<KeyId>, holder: &KeyHolder) {
        let Some(actor) = actor_of_holder(holder).filter(|_| self.state.has(Feature::TaskConsent)) else { return };
        let is_its =
            |task: &&Task| task.machines.starter_key.zip(key).map_or(task.started_by == actor, |(own, key)| own == key);
        for id in self.state.open_tasks().filter(is_its).map(|task| task.id).collect::<Vec<RolloutId>>() {
            self.pause_task(id, PauseCause::StarterRemoved);
        }
    }

    /// Makes the caller of `resume` the starter of a task that has lost its own.
    ///
    /// INVARIANT I-56: nobody approves their own task, so an approver who takes it over needs somebody else's approval.
    pub(super) fn take_task_over(&mut self, id: RolloutId) -> Result<(), Rejection> {
        let mut task = self.state.tasks[&id].clone();
        if !task.pause_causes.contains(&PauseCause::StarterRemoved) {
            return Ok(());
        }
        let former = task.started_by.clone();
        self.make_caller_starter(&mut task)?;
        let approvals = task.decisions.iter().filter(|decision| decision.verb == RolloutVerb::Approve);
        if approvals.map(|it| &it.by).chain(&task.approved_by).any(|by| is_same_person(&by.0, &self.actor.0)) {
            task.approved_groups.clear();
            task.approved_by = None;
        }
        self.state.tasks.insert(id, task);
        self.emit_task(id, TaskChange::TakenOver { from: former });
        Ok(())
    }
}
