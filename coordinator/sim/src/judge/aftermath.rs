//! Checks that work does not go on past the harm that it has done, or that a lock has done to a member that it has updated.
//!
//! The machines say what they kill and break, and which checks pass. The log says what is granted and what succeeds.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{GroupName, NodeId, RolloutId};
use rollcall_rollout::{Event, Health, Phase, RolloutStatus, State, StepChange, TaskChange, Work};

use super::Violation;
use crate::groups::GROUPS;

/// What has broken a service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Culprit {
    /// The command of a lock.
    Lock,
    /// The command of this run.
    Run(RolloutId),
}

/// The harm that the machines have seen.
#[derive(Default)]
pub(super) struct Harms {
    latest: Option<State>,
    /// The services that have passed no check since, by node and group.
    broken: BTreeMap<(String, usize), Culprit>,
    /// The machines on which each task has killed a service since an operator last resumed it.
    kills: BTreeSet<(RolloutId, String)>,
    /// Those of them whose step has succeeded.
    finished_kills: BTreeMap<RolloutId, String>,
    /// The machines that have had a turn in each task.
    begun: BTreeSet<(RolloutId, String)>,
    /// For each machine with such a unit: the patch that makes it fail, and when.
    failing_units: BTreeMap<String, (RolloutId, u64)>,
    /// When each task last granted a turn.
    granted_at_ms: BTreeMap<RolloutId, u64>,
}

impl Harms {
    pub fn broken(&mut self, node: &str, group: usize, culprit: Culprit) {
        self.broken.insert((node.to_owned(), group), culprit);
    }

    pub fn passed_check(&mut self, node: &str, group: usize) {
        self.broken.retain(|(broken, of), _| (broken.as_str(), *of) != (node, group));
    }

    pub fn killed(&mut self, node: &str, task: RolloutId) {
        self.kills.insert((task, node.to_owned()));
    }

    pub fn unit_fails(&mut self, node: &str, failure: Option<(RolloutId, u64)>) {
        self.failing_units.remove(node);
        self.failing_units.extend(failure.map(|failure| (node.to_owned(), failure)));
    }

    /// Checks that no patch has just succeeded past a unit that was down before its last turn began.
    fn unit_left_down(&self, before: &State, state: &State) -> Option<Violation> {
        self.failing_units.iter().find_map(|(name, (id, failed_at_ms))| {
            let node = state.nodes().values().find(|node| node.name.as_str() == name)?;
            let (earlier, task) = before.tasks().get(id).zip(state.tasks().get(id))?;
            let has_succeeded = earlier.is_active() && task.status == RolloutStatus::Succeeded;
            let is_finished = task.steps.get(&node.id)?.phase == Phase::Succeeded;
            let is_left_alone = node.out.is_none() && !state.disruptions().contains_key(&node.id);
            (has_succeeded && is_finished && is_left_alone && failed_at_ms < self.granted_at_ms.get(id)?)
                .then(|| Violation::new("I-65", format_args!("{id} succeeds, and has left a unit on {name} down")))
        })
    }

    /// Checks that a task which has killed a service begins on another machine only after an operator has resumed it.
    pub fn follow(&mut self, event: &Event, now_ms: u64) -> Option<Violation> {
        let Event::Task(event) = event else { return None };
        let id = event.rollout;
        if matches!(event.step(), Some((.., StepChange::Granted(_)))) {
            self.granted_at_ms.insert(id, now_ms);
        }
        match (&event.change, event.step()) {
            (TaskChange::Resumed, _) => {
                self.kills.retain(|(task, _)| *task != id);
                self.finished_kills.remove(&id);
            }
            (_, Some((_, name, StepChange::Entered(Phase::Succeeded)))) => {
                self.finished_kills.extend(self.kills.take(&(id, name.to_string())));
            }
            (_, Some((_, name, StepChange::Granted(_)))) if self.begun.insert((id, name.to_string())) => {
                let node = self.finished_kills.get(&id)?;
                return Some(Violation::new(
                    "R23",
                    format_args!("{id} goes on after it has killed a service on {node}"),
                ));
            }
            _ => {}
        }
        None
    }

    /// Checks a state, if it directly follows the newest one.
    pub fn reached(&mut self, state: &State) -> Option<Violation> {
        if self.latest.as_ref().is_some_and(|latest| latest.revision() >= state.revision()) {
            return None;
        }
        let before = self.latest.replace(state.clone()).filter(|it| it.revision().0 + 1 == state.revision().0)?;
        if let Some(violation) = self.unit_left_down(&before, state) {
            return Some(violation);
        }
        self.broken.iter().find_map(|((name, group), culprit)| {
            let node = state.nodes().values().find(|node| node.name.as_str() == name)?.id;
            let group: GroupName = GROUPS[*group].name.parse().expect("the name is well-formed");
            [&before, state].iter().all(|state| is_known_as_broken(state, node, &group)).then_some(())?;
            let what = match *culprit {
                Culprit::Lock => format!("{} succeeds, and a lock", succeeds_past(&before, state, node, &group)?),
                Culprit::Run(id) => goes_on_past(&before, state, node, id).then(|| format!("{id} goes on, and it"))?,
            };
            Some(Violation::new("I-61", format_args!("{what} has left {group} on {name} broken")))
        })
    }
}

/// Whether the log has the member as critical, and no operator has said that it does not count.
fn is_known_as_broken(state: &State, id: NodeId, group: &GroupName) -> bool {
    state.nodes().get(&id).is_some_and(|node| {
        let is_critical = node.services.get(group).is_some_and(|service| service.health == Health::Critical);
        is_critical && node.session().is_some() && node.out.is_none() && node.health_override.is_none()
    })
}

/// The rollout that has just succeeded, if the member had had its turn in it.
fn succeeds_past(before: &State, state: &State, node: NodeId, group: &GroupName) -> Option<RolloutId> {
    let rollout = before.active_rollout(group)?;
    rollout.steps.get(&node).filter(|step| step.phase == Phase::Succeeded && step.fence.is_some())?;
    (state.rollouts().get(&rollout.id)?.status == RolloutStatus::Succeeded).then_some(rollout.id)
}

/// Whether the task has just succeeded, or has begun another turn, after it had finished with the node.
fn goes_on_past(before: &State, state: &State, node: NodeId, id: RolloutId) -> bool {
    let Some((earlier, task)) = before.tasks().get(&id).zip(state.tasks().get(&id)) else { return false };
    let has_finished = earlier.steps.get(&node).is_some_and(|step| step.phase == Phase::Succeeded);
    let has_succeeded = earlier.is_active() && task.status == RolloutStatus::Succeeded;
    let mut turns = state.disruptions().values();
    let has_granted = turns.any(|open| open.work == Work::Task(id) && open.fence.0 == state.revision().0);
    // Other work on the machine may be its repair.
    let is_left_alone = [before, state].iter().all(|state| !state.disruptions().contains_key(&node));
    has_finished && (has_succeeded || (has_granted && is_left_alone))
}
