//! Converts a rollout once for all its watchers, and finds what has changed between two of its states.
//!
//! A *frame* is a rollout or a task at one revision. It converts only the steps that may have changed since the frame
//! before it. What a queued step waits on can depend on anything, so each frame asks the gates again for all of them. Most
//! get the same answer, which is converted and sent once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rollcall_ident::{ClusterTime, NodeId, RolloutId};
use rollcall_proto::v1;
use rollcall_rollout::{
    Phase, Rollout, RolloutOf, State, Step, Task, WaitingOn, task_step_waits_on, task_steps_in_order, turns,
};

use crate::messages::convert;

/// A rollout or a task at one revision.
pub struct Frame {
    /// It lacks the steps and the unchanged nodes.
    head: v1::Rollout,
    unchanged_nodes: Vec<String>,
    steps: Vec<ShownStep>,
    positions: BTreeMap<NodeId, usize>,
}

struct ShownStep {
    node: NodeId,
    /// A queued one lacks `waiting_on`.
    step: Arc<v1::Step>,
    /// What a queued step waits on, without `since`.
    wait: Option<Arc<v1::WaitingOn>>,
}

/// The steps of an earlier frame, and the nodes for which they no longer hold.
struct Reusable<'a> {
    frame: &'a Frame,
    outdated: BTreeSet<NodeId>,
}

impl Frame {
    /// Returns `None` if the state has no such rollout. `now` is used for soak progress. `earlier` is a frame with its state.
    pub fn new(state: &State, id: RolloutId, now: ClusterTime, earlier: Option<(&Self, &State)>) -> Option<Self> {
        let (head, unchanged_nodes, steps) = if let Some(rollout) = state.rollouts().get(&id) {
            let reusable = earlier.and_then(|earlier| Reusable::of_rollout(earlier, state, rollout));
            let convert = |step: &Step, on| convert::step(state, rollout, step, on, now);
            let notes = convert::rollout_notes(state, rollout);
            let steps = show(state, turns(state, rollout), reusable.as_ref(), &convert);
            let head = v1::Rollout { notes, ..convert::rollout_head(state, rollout) };
            (head, convert::unchanged_nodes(state, rollout), steps)
        } else {
            let task = state.tasks().get(&id)?;
            let reusable = earlier.and_then(|earlier| Reusable::of_task(earlier, state, task));
            let convert = |step: &Step, _| convert::task_step(state, task, step, now);
            let turns = task_steps_in_order(task).into_iter().map(|step| (step, task_step_waits_on(state, task, step)));
            let head = v1::Rollout { notes: convert::notes_of_task(state, task), ..convert::task_head(state, task) };
            (head, Vec::new(), show(state, turns.collect(), reusable.as_ref(), &convert))
        };
        let positions = steps.iter().enumerate().map(|(position, shown)| (shown.node, position)).collect();
        Some(Self { head, unchanged_nodes, steps, positions })
    }

    /// The number of nodes that the rollout names.
    pub fn node_count(&self) -> usize {
        self.steps.len() + self.unchanged_nodes.len()
    }

    /// The rollout with all its steps.
    pub fn whole(&self) -> v1::Rollout {
        let steps = self.steps.iter().map(ShownStep::whole).collect();
        v1::Rollout { steps, unchanged_nodes: self.unchanged_nodes.clone(), ..self.head.clone() }
    }

    /// Whether anything but the progress of a soak has changed.
    pub fn differs_from(&self, earlier: &Self) -> bool {
        let without_soak = |step: &v1::Step| v1::Step { soaked_ms: 0, ..step.clone() };
        let is_same = |(new, old): (&ShownStep, &ShownStep)| {
            new.wait == old.wait
                && (Arc::ptr_eq(&new.step, &old.step) || without_soak(&new.step) == without_soak(&old.step))
        };
        self.head != earlier.head
            || self.unchanged_nodes != earlier.unchanged_nodes
            || self.steps.len() != earlier.steps.len()
            || !self.steps.iter().zip(&earlier.steps).all(is_same)
    }

    /// The rollout for a client that has `earlier`. Returns `None` if only the whole rollout can tell the change.
    pub fn changes_since(&self, earlier: &Self) -> Option<(v1::Rollout, v1::StepChanges)> {
        if self.unchanged_nodes != earlier.unchanged_nodes {
            return None;
        }
        let mut runs: Vec<v1::StepRun> = Vec::new();
        for (position, new) in self.steps.iter().enumerate() {
            let is_same = |(_, old): &(usize, &ShownStep)| Arc::ptr_eq(&old.step, &new.step) || old.step == new.step;
            let Some((from, old)) = earlier.find(new.node, position).filter(is_same) else {
                runs.push(v1::StepRun { changed: Some(new.whole()), ..Default::default() });
                continue;
            };
            let from = u32::try_from(from).ok()?;
            let wait = new.wait.as_deref().filter(|_| new.wait != old.wait);
            match runs.last_mut() {
                Some(run) if run.count > 0 && run.from + run.count == from && run.waiting_on.as_ref() == wait => {
                    run.count += 1;
                }
                _ => runs.push(v1::StepRun { changed: None, from, count: 1, waiting_on: wait.cloned() }),
            }
        }
        Some((self.head.clone(), v1::StepChanges { runs }))
    }

    /// A node's step and its position. Most steps stay where they were, so it looks at `likely` first.
    fn find(&self, node: NodeId, likely: usize) -> Option<(usize, &ShownStep)> {
        let is_there = self.steps.get(likely).is_some_and(|shown| shown.node == node);
        let position = if is_there { likely } else { *self.positions.get(&node)? };
        Some((position, &self.steps[position]))
    }
}

impl ShownStep {
    fn whole(&self) -> v1::Step {
        let mut step = v1::Step::clone(&self.step);
        if let Some(wait) = &self.wait {
            step.waiting_on = Some(v1::WaitingOn { since: step.phase_since, ..v1::WaitingOn::clone(wait) });
        }
        step
    }
}

fn show(
    state: &State,
    turns: Vec<(&Step, WaitingOn)>,
    reusable: Option<&Reusable<'_>>,
    convert: &dyn Fn(&Step, WaitingOn) -> v1::Step,
) -> Vec<ShownStep> {
    let mut last_wait: Option<(WaitingOn, Arc<v1::WaitingOn>)> = None;
    let mut steps = Vec::with_capacity(turns.len());
    for (position, (step, on)) in turns.into_iter().enumerate() {
        let is_queued = step.phase == Phase::Queued;
        if is_queued && last_wait.as_ref().is_none_or(|(last, _)| *last != on) {
            last_wait = Some((on.clone(), Arc::new(convert::wait_reason(state, &on, None))));
        }
        let wait = last_wait.as_ref().filter(|_| is_queued).map(|(_, wait)| wait.clone());
        let converted = reusable.and_then(|reusable| reusable.get(step, position)).unwrap_or_else(|| {
            let mut converted = convert(step, on);
            converted.waiting_on.take_if(|_| is_queued);
            Arc::new(converted)
        });
        steps.push(ShownStep { node: step.node, step: converted, wait });
    }
    steps
}

impl<'a> Reusable<'a> {
    /// The policy decides a member's sets.
    fn of_rollout((frame, before): (&'a Frame, &State), state: &State, rollout: &Rollout) -> Option<Self> {
        let earlier = before.rollouts().get(&rollout.id)?;
        let [old_policy, policy] =
            [before, state].map(|state| state.groups().get(&rollout.group).map(|group| &group.policy));
        (earlier.target == rollout.target && old_policy == policy)
            .then(|| Self::new(frame, [before, state], earlier, rollout))
    }

    fn of_task((frame, before): (&'a Frame, &State), state: &State, task: &Task) -> Option<Self> {
        let earlier = before.tasks().get(&task.id)?;
        let mut reusable = Self::new(frame, [before, state], earlier, task);
        let has_other_problem =
            |node: &NodeId| earlier.machines.unit_problem_of(*node) != task.machines.unit_problem_of(*node);
        reusable.outdated.extend(task.steps.keys().copied().filter(has_other_problem));
        Some(reusable)
    }

    fn new<Of: RolloutOf>(
        frame: &'a Frame,
        [before, state]: [&State; 2],
        earlier: &Rollout<Of>,
        rollout: &Rollout<Of>,
    ) -> Self {
        let nodes = before.nodes().changes(state.nodes()).map(|(node, ..)| *node);
        let steps = earlier.steps.changes(&rollout.steps).map(|(node, ..)| *node);
        Self { frame, outdated: nodes.chain(steps).collect() }
    }

    /// A step that is under way or has failed shows more than its own record and its node's, so it is never reused.
    fn get(&self, step: &Step, position: usize) -> Option<Arc<v1::Step>> {
        let is_at_rest = step.phase == Phase::Queued || step.phase.is_settled();
        let found = self.frame.find(step.node, position).filter(|_| is_at_rest && !self.outdated.contains(&step.node));
        found.map(|(_, shown)| shown.step.clone())
    }
}
