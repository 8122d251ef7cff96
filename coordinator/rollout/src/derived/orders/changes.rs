//! Finds the nodes whose orders may have changed, so that a peer does not recompute them for every session.

use std::collections::BTreeSet;
use std::sync::Arc;

use rollcall_ident::{NodeId, PeerId, SessionEpoch};

use crate::model::state::{Group, Node, Rollout, State};
use crate::model::task::Task;
use crate::rules::gates::gate::is_not_frozen;
use crate::rules::gates::lock_queue::first_in_queues;
use crate::rules::schedule::exclusive::blocks_changed;

/// The nodes whose orders may differ between `before` and `after`. The cost is proportional to the change.
#[must_use]
pub fn orders_changed(before: &State, after: &State) -> BTreeSet<NodeId> {
    let mut nodes: BTreeSet<NodeId> = before.nodes.changes(&after.nodes).map(|(node, ..)| *node).collect();
    nodes.extend(before.disruptions.changes(&after.disruptions).map(|(node, ..)| *node));
    nodes.extend(before.resoaks.changes(&after.resoaks).map(|((_, node), ..)| *node));
    for (_, was, is) in before.groups.changes(&after.groups) {
        if !was.zip(is).is_some_and(|(was, is)| group_orders_are_equal(was, is)) {
            nodes.extend(was.into_iter().chain(is).flat_map(|group| group.members.keys()));
        }
        let [was, is] = [was, is].map(|group| group.and_then(|group| group.assignment.as_ref()));
        if was != is {
            let is_selected = |node: &&Node| was.into_iter().chain(is).any(|it| it.selector.matches(node));
            nodes.extend(after.nodes.values().filter(is_selected).map(|node| node.id));
        }
    }
    for (_, was, is) in before.rollouts.changes(&after.rollouts) {
        match was.zip(is) {
            Some((was, is)) if rollout_orders_are_equal(was, is) => {
                nodes.extend(was.steps.changes(&is.steps).map(|(node, ..)| *node));
            }
            _ => nodes.extend(was.into_iter().chain(is).flat_map(|rollout| rollout.steps.keys())),
        }
    }
    for (_, was, is) in before.tasks.changes(&after.tasks) {
        match was.zip(is).filter(|(was, is)| task_orders_are_equal(was, is)) {
            Some((was, is)) => nodes.extend(was.steps.changes(&is.steps).map(|(node, ..)| *node)),
            None => nodes.extend(is.into_iter().chain(was).flat_map(|task| task.steps.keys())),
        }
    }
    nodes.extend(before.locks().changes(after.locks()).map(|(node, ..)| *node));
    // The first of a queue is told what it waits for, which can depend on anything.
    nodes.extend(first_in_queues(before).chain(first_in_queues(after)).map(|node| node.id));
    nodes.extend(blocks_changed(before, after));
    if before.feature_level != after.feature_level {
        nodes.extend(after.nodes.keys());
    }
    let has_suspects = !before.suspects.is_empty() || !after.suspects.is_empty();
    if has_suspects && before.suspects.changes(&after.suspects).next().is_some() {
        let heeding = after.open_tasks().filter(|task| task.leaves_suspects_out());
        nodes.extend(heeding.flat_map(|task| task.steps.keys()));
    }
    if before.quarantine.changes(&after.quarantine).next().is_some() {
        // A quarantine holds up the swap of hooks.
        let active = after.groups.keys().filter_map(|group| after.active_update(group));
        nodes.extend(active.flat_map(|rollout| rollout.steps.keys()));
    }
    if before.channels.changes(&after.channels).next().is_some() {
        // Rollback steps may take their digests from the channels.
        let ordered = after.disruptions.values().filter_map(|open| Some(open.step()?.1));
        let rollouts: BTreeSet<_> = after.groups.values().filter_map(|it| it.active_rollout).chain(ordered).collect();
        let rollouts = rollouts.iter().filter_map(|id| after.rollouts.get(id));
        nodes.extend(rollouts.filter(|it| it.going_back.is_some()).flat_map(|it| it.steps.keys()));
    }
    nodes
}

/// The sessions with `host` that were opened between two states.
pub fn sessions_opened<'a>(
    before: &'a State,
    after: &'a State,
    host: PeerId,
) -> impl Iterator<Item = (SessionEpoch, NodeId)> + use<'a> {
    let opened = before.sessions.changes(&after.sessions).filter_map(|(session, _, node)| Some((*session, *node?)));
    opened.filter(move |((at, _), _)| *at == host).map(|((_, epoch), node)| (epoch, node))
}

/// Whether the fields of a group that go into orders are unchanged.
fn group_orders_are_equal(was: &Group, is: &Group) -> bool {
    was.package == is.package
        && was.policy == is.policy
        && was.active_rollout == is.active_rollout
        && was.latest_rollout == is.latest_rollout
        && was.windows == is.windows
        && was.configs == is.configs
        && is_not_frozen(was).is_ok() == is_not_frozen(is).is_ok()
        && was.digests == is.digests
        && was.channel == is.channel
        && was.closes_releases == is.closes_releases
}

/// Whether the fields of a rollout that go into orders are unchanged.
fn rollout_orders_are_equal(was: &Rollout, is: &Rollout) -> bool {
    was.target == is.target
        && was.digest == is.digest
        && was.kind == is.kind
        && was.guards == is.guards
        && was.group == is.group
        && was.awaits_own_approval() == is.awaits_own_approval()
        && was.status.is_moving() == is.status.is_moving()
}

/// Whether the fields of a task that go into orders are unchanged.
fn task_orders_are_equal(was: &Task, is: &Task) -> bool {
    was.is_active() == is.is_active() && Arc::ptr_eq(&was.target, &is.target) && was.guards == is.guards
}
