//! Whose logs a call reads: a group's members, or a task's machines.

use rollcall_ident::{GroupName, NodeId, RolloutId, StableSort as _, natural_key};
use rollcall_proto::v1;
use rollcall_proto::v1::log_selection::Source;
use rollcall_rollout::{JobKind, Node, Phase, Rejection, State, Step, Task, task_steps_in_order};
use tonic::Status;

use crate::api::calls::{Caller, find_node};
use crate::messages::convert::{self, FieldError};

/// BOUND: the name of a hook, which goes to the agent.
const MAX_HOOK_BYTES: usize = 64;

/// What a selection of logs is about.
#[derive(Clone)]
pub(super) enum LogSubject {
    Group(GroupName),
    Task(RolloutId),
}

impl LogSubject {
    pub fn parse(selection: &v1::LogSelection) -> Result<Self, FieldError> {
        match &selection.source {
            None => Err(FieldError::new("selection.source", "is missing, or of a newer version")),
            Some(Source::Hook(name)) if name.len() > MAX_HOOK_BYTES => {
                Err(FieldError::new("selection.hook", "is too long for the name of a hook"))
            }
            Some(Source::Task(_)) if !selection.group.is_empty() => {
                Err(FieldError::new("selection.group", "must be empty for the output of a task"))
            }
            Some(Source::Task(id)) => convert::required("selection.task", id).map(Self::Task),
            Some(Source::Hook(_) | Source::Service(_)) => {
                convert::required("selection.group", &selection.group).map(Self::Group)
            }
        }
    }

    /// A group's logs need its operator, and a task's output the rights of starting it.
    pub fn authorize(&self, caller: &Caller, state: &State) -> Result<(), Status> {
        match self {
            Self::Group(group) => caller.authorize_inspection(state, Some(group)),
            Self::Task(id) => {
                let task = find_task(state, *id)?;
                caller.authorize_task(state, task.kind, task.steps.keys())
            }
        }
    }

    /// The node that `named` names, or else all that have a log, or will have one for a follower.
    pub fn nodes<'a>(&self, state: &'a State, named: &str, is_followed: bool) -> Result<Vec<&'a Node>, Status> {
        let named = Some(named).filter(|name| !name.is_empty()).map(|name| find_node(state, name)).transpose()?;
        match self {
            Self::Group(group) => members(state, group, named),
            Self::Task(id) => machines(state, find_task(state, *id)?, named, is_followed),
        }
    }

    /// Whether the node has nothing to read yet, but may have later.
    pub fn is_to_come(&self, state: &State, node: NodeId) -> bool {
        self.step_of(state, node).is_some_and(|(task, step)| task.is_active() && is_before_job(step))
    }

    /// Whether a task has done nothing on the node that could have left output.
    pub fn has_spared(&self, state: &State, node: NodeId) -> bool {
        self.step_of(state, node).is_some_and(|(_, step)| !has_output(step))
    }

    fn step_of<'a>(&self, state: &'a State, node: NodeId) -> Option<(&'a Task, &'a Step)> {
        let Self::Task(id) = self else { return None };
        let task = state.tasks().get(id)?;
        Some((task, task.steps.get(&node)?))
    }
}

fn find_task(state: &State, id: RolloutId) -> Result<&Task, Status> {
    let problem = match (state.tasks().get(&id), state.rollouts().get(&id)) {
        (Some(task), _) if task.kind != JobKind::Drain => return Ok(task),
        (Some(_), _) => {
            format!("{id} is a drain, which has no output; `rollcall logs GROUP --hook drain` shows its hooks")
        }
        (None, Some(rollout)) => {
            format!("{id} is neither a run nor a patch; `rollcall logs {}` shows the logs of its group", rollout.group)
        }
        (None, None) => return Err(convert::refused(&Rejection::UnknownRollout(id))),
    };
    Err(FieldError::new("selection.task", problem).into())
}

/// They come in the order of their names.
fn members<'a>(state: &'a State, name: &GroupName, named: Option<&'a Node>) -> Result<Vec<&'a Node>, Status> {
    let group = state.groups().get(name).ok_or_else(|| convert::refused(&Rejection::UnknownGroup(name.clone())))?;
    let Some(node) = named else {
        let mut members: Vec<&Node> = state.members(group).map(|(node, _)| node).collect();
        members.stable_sort_by_key(|node| natural_key(node.name.as_str()));
        return Ok(members);
    };
    if !node.services.contains_key(name) {
        return Err(convert::refused(&Rejection::NotAMember { node: node.id, group: name.clone() }));
    }
    Ok(vec![node])
}

/// They come in the order of their turns.
fn machines<'a>(
    state: &'a State,
    task: &Task,
    named: Option<&'a Node>,
    is_followed: bool,
) -> Result<Vec<&'a Node>, Status> {
    let Some(node) = named else {
        let is_read = |step: &&Step| has_output(step) || (is_followed && is_before_job(step));
        let steps = task_steps_in_order(task).into_iter().filter(is_read);
        return Ok(steps.filter_map(|step| state.nodes().get(&step.node)).collect());
    };
    if !task.steps.contains_key(&node.id) {
        return Err(convert::refused(&Rejection::NoSuchStep { node: node.id, rollout: task.id }));
    }
    Ok(vec![node])
}

fn is_before_job(step: &Step) -> bool {
    matches!(step.phase, Phase::Queued | Phase::Granted | Phase::Preparing | Phase::Draining)
}

/// A patch's download can fail before any turn, and its reboot can wait for an inhibitor lock before the drain.
fn has_output(step: &Step) -> bool {
    let has_failed_download = step.failure.as_ref().is_some_and(|failure| failure.reason == "not_prepared");
    let may_be_inhibited =
        step.phase == Phase::Preparing && step.machine().plan.as_ref().is_some_and(|it| !it.reboot.is_empty());
    has_failed_download || may_be_inhibited || step.history.iter().any(|(phase, ..)| phase.is_past_b())
}
