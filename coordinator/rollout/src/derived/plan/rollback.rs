//! Previews a rollback, by starting it on a copy of the state.

use std::collections::BTreeMap;

use rollcall_ident::{GroupName, NodeName, ReleaseIdent, RolloutId, StableSort as _, natural_key};

use super::simulation::propose;
use crate::model::answer::{NameList, Rejection};
use crate::model::log::Command;
use crate::model::state::{Group, Rollout, State, Step, Way};
use crate::model::task::{JobKind, Task};
use crate::rules::releases::way_back::WayBack;

/// What a rollback would do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RollbackPreview {
    /// The update that it takes back, or the rollback that it continues. `None` if the caller has chosen the target.
    pub update: Option<RolloutId>,
    /// The unfinished updates that go back with it, the newest first.
    pub replaced: Vec<RolloutId>,
    /// It aborts the update. Otherwise it starts a rollout.
    pub aborts: bool,
    /// It goes on with a rollback that was stopped.
    pub continues: bool,
    /// The members that it changes.
    pub moves: Vec<Move>,
    /// The patches and runs that have reached a member since then, the newest first. Nothing takes them back.
    pub later_tasks: Vec<RolloutId>,
}

/// The members that go from one release to another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    /// What they run.
    pub from: Option<ReleaseIdent>,
    /// What they get.
    pub to: ReleaseIdent,
    /// Their names.
    pub nodes: NameList,
}

/// Previews the rollback of the group's latest update, or else one to the target of the rollout `to`.
///
/// # Errors
/// The rejection that the rollback would get.
pub fn preview_rollback(real: &State, name: &GroupName, to: Option<RolloutId>) -> Result<RollbackPreview, Rejection> {
    let (mut state, group) = (real.clone(), name.clone());
    let way = to.is_none().then(|| WayBack::of(real, name)).transpose()?;
    let command =
        if to.is_some() { Command::UndoRollout { group, to } } else { Command::TakeBack { group, update: None } };
    propose(&mut state, command)?;
    let group = &state.groups[name];
    let since = way.as_ref().map(WayBack::first).or_else(|| real.rollouts.get(&to?)).map(Rollout::start_order);
    let is_later = |task: &&Task| {
        let is_after = |step: &Step| since < Some(task.start_order().max((step.phase_since.cluster_time, task.id)));
        let mut reached = task.steps.values().filter(|it| it.fence.is_some() && group.members.contains_key(&it.node));
        task.kind != JobKind::Drain && reached.any(is_after)
    };
    let replaced = way.iter().flat_map(|way| &way.replaced);
    Ok(RollbackPreview {
        update: way.as_ref().map(|way| way.update.id),
        replaced: replaced.map(|rollout| rollout.id).collect(),
        aborts: way.as_ref().is_some_and(WayBack::aborts),
        continues: way.as_ref().is_some_and(WayBack::continues),
        moves: state.active_rollout(name).map(|rollout| moves_of(&state, group, rollout)).unwrap_or_default(),
        later_tasks: real.tasks.values().rev().filter(is_later).map(|task| task.id).collect(),
    })
}

fn moves_of(state: &State, group: &Group, rollout: &Rollout) -> Vec<Move> {
    let mut moves = BTreeMap::<_, Vec<&NodeName>>::new();
    for (node, service) in state.members(group) {
        let Some(step) = rollout.steps.get(&node.id).filter(|step| !step.phase.is_settled()) else { continue };
        // A step in flight gets its way back when it ends.
        let is_turning = rollout.going_back.is_some() && step.way == Way::Forward;
        let to =
            if is_turning { step.origin.as_ref().filter(|_| step.is_disturbed) } else { Some(rollout.target_of(step)) };
        to.into_iter().for_each(|to| moves.entry((service.release.as_ref(), to)).or_default().push(&node.name));
    }
    let as_move = |((from, to), mut names): ((Option<&ReleaseIdent>, &ReleaseIdent), Vec<&NodeName>)| {
        names.stable_sort_by_key(|name| natural_key(name.as_str()));
        Move { from: from.cloned(), to: to.clone(), nodes: NameList::of(names.iter().copied(), names.len()) }
    };
    moves.into_iter().map(as_move).collect()
}
