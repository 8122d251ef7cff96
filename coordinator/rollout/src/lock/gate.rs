//! The gates of a lock. The command may reboot the machine, so every group on it must allow that.

use crate::gate::{holds_no_token, is_not_held, is_present};
use crate::{Group, Node, Service, State, WaitingOn, machine, quorum};

/// The node's declared groups, with its service in each.
pub(crate) fn groups_of<'a>(state: &'a State, node: &'a Node) -> impl Iterator<Item = (&'a Group, &'a Service)> {
    node.services.iter().filter_map(|(name, service)| Some((state.groups.get(name)?, service)))
}

/// Whether the node's waiting lock may be granted now.
pub(crate) fn may_lock(state: &State, node: &Node) -> Result<(), WaitingOn> {
    is_present(node)?;
    holds_no_token(state, node)?;
    may_go_down(state, node)
}

/// Whether the node's lock may pass a commit point.
pub(crate) fn may_go_down(state: &State, node: &Node) -> Result<(), WaitingOn> {
    is_not_held(node)?;
    groups_of(state, node).try_for_each(|(group, service)| machine::spares(state, node, group, service))?;
    quorum::survives_without(state, node)
}

/// The first service of a connected node that keeps its lock from ending.
pub(crate) fn unhealthy_service<'a>(state: &'a State, node: &'a Node) -> Option<(&'a Group, &'a Service)> {
    groups_of(state, node).find(|(group, _)| node.is_broken(&group.name, group.policy.on_warning))
}
