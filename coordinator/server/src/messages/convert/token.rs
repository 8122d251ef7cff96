//! Tokens.

use rollcall_ident::{ClusterTime, NodeId, RolloutId};
use rollcall_proto::v1;
use rollcall_rollout::{DeadlineKey, Phase, State, Step};

use super::moment;
use super::node::phase;

/// The tokens of the groups' steps, and then those of the tasks' steps, which have no group.
pub fn tokens(state: &State, now: ClusterTime) -> Vec<v1::Token> {
    let held = state.tokens();
    let of_groups = held.iter().map(|(id, held)| {
        let step = state.rollouts().get(&held.rollout).and_then(|rollout| rollout.steps.get(id));
        v1::Token {
            group: held.group.to_string(),
            fence: held.fence.0,
            granted_at: Some(moment(held.granted_at)),
            ..token(state, (held.rollout, *id), step, now)
        }
    });
    let of_tasks = state.disruptions().iter().filter_map(|(id, open)| {
        let task = state.tasks().get(&state.task_of(*id)?)?;
        Some(v1::Token {
            fence: open.fence.0,
            granted_at: Some(moment(open.granted_at)),
            ..token(state, (task.id, *id), task.steps.get(id), now)
        })
    });
    of_groups.chain(of_tasks).collect()
}

/// A token's step and its next deadline, without the grant.
fn token(state: &State, (rollout, id): (RolloutId, NodeId), step: Option<&Step>, now: ClusterTime) -> v1::Token {
    let keys = [
        DeadlineKey::ReadyTimeout(rollout, id),
        DeadlineKey::DrainTimeout(rollout, id),
        DeadlineKey::HealthyDeadline(rollout, id),
        DeadlineKey::MinHealthyTime(rollout, id),
        DeadlineKey::RebootTimeout(rollout, id),
        DeadlineKey::TaskTimeout(id),
        DeadlineKey::ProgressDeadline(rollout),
    ];
    let next = keys.iter().filter_map(|key| Some((state.deadline(key)?, key.name()))).min();
    v1::Token {
        node_id: id.to_string(),
        node_name: state.nodes().get(&id).map_or_else(|| id.to_string(), |node| node.name.to_string()),
        rollout_id: rollout.to_string(),
        phase: phase(step.map_or(Phase::Granted, |step| step.phase)).into(),
        next_deadline: next.map(|(_, name)| name.to_owned()).unwrap_or_default(),
        next_deadline_in_ms: next.map_or(0, |(at, _)| at.since(now).0),
        ..v1::Token::default()
    }
}
