//! `node replace`: a new machine takes the place of a lost one.

use std::sync::Arc;

use rollcall_ident::{Feature, GroupName, NodeId, NodeName};

use crate::apply::Transition;
use crate::model::answer::{Rejection, Reply};
use crate::model::assignment::Assignment;
use crate::model::history::Event;
use crate::model::state::Group;

impl Transition<'_> {
    /// Removes the old node, which frees its name. If the new node has joined under another name, it keeps that name
    /// and takes the old node's place in inventories and among the groups' members.
    pub(in crate::apply) fn replace_node(&mut self, old: NodeId, new: NodeId, force: bool) -> Result<Reply, Rejection> {
        self.replace_node_by(old, new, self.state.nodes.get(&new).map(|node| node.name.clone()), force)
    }

    pub(in crate::apply) fn replace_node_by(
        &mut self,
        old: NodeId,
        new: NodeId,
        new_name: Option<NodeName>,
        force: bool,
    ) -> Result<Reply, Rejection> {
        if old == new {
            return Err(Rejection::ReplacedByItself(new));
        }
        if self.state.removed_nodes.contains_key(&new) {
            return Err(Rejection::NodeRemoved(new));
        }
        let before = self.state.nodes.get(&old).ok_or_else(|| Rejection::UnknownNode(old.to_string()))?;
        let (name, groups) = (before.name.clone(), before.services.keys().cloned().collect::<Vec<_>>());
        let selects_by_name = |group: &&Group| {
            group.assignment.as_ref().is_some_and(|it| !it.selector.names.is_empty() && it.selector.matches(before))
        };
        let selecting: Vec<GroupName> =
            self.state.groups.values().filter(selects_by_name).map(|group| group.name.clone()).collect();
        self.remove_node(old, force)?;
        if let Some(new_name) = new_name.as_ref().filter(|_| self.state.has(Feature::ReplacementMemberships)) {
            selecting.iter().for_each(|group| self.select_replacement(group, new_name));
        }
        for group in new_name.iter().flat_map(|new_name| groups.iter().map(move |group| (group, new_name))) {
            self.replace_in_inventory(group.0, &name, group.1);
        }
        self.emit(Event::NodeReplaced { node: old, name, new, new_name });
        Ok(Reply::Done)
    }

    /// Adds the name to the group's patterns, unless one of them matches it.
    fn select_replacement(&mut self, name: &GroupName, new: &NodeName) {
        let revision = self.revision;
        let Some(group) = self.state.groups.get_mut(name) else { return };
        let lacks_name = |it: &&mut Arc<Assignment>| !it.selector.names.iter().any(|known| known.matches(new.as_str()));
        let Some((assignment, pattern)) = group.assignment.as_mut().filter(lacks_name).zip(new.as_str().parse().ok())
        else {
            return;
        };
        Arc::make_mut(assignment).selector.names.push(pattern);
        group.modified_revision = revision;
        self.touch(name);
        self.emit(Event::AssignmentChanged { group: name.clone() });
    }

    /// Replaces the old name in the group's inventory, unless the new name is already listed.
    fn replace_in_inventory(&mut self, group: &GroupName, old: &NodeName, new: &NodeName) {
        let revision = self.revision;
        let Some(found) = self.state.groups.get_mut(group) else { return };
        let inventory = &found.policy.inventory;
        let Some(place) = inventory.iter().position(|name| name == old.as_str()) else { return };
        if inventory.iter().any(|name| name == new.as_str()) {
            return;
        }
        Arc::make_mut(&mut found.policy).inventory[place] = new.to_string();
        found.places = found.policy.inventory.iter().cloned().zip(0..).collect();
        found.modified_revision = revision;
        self.emit(Event::GroupApplied { group: group.clone() });
        self.touch_all_members(group);
    }
}
