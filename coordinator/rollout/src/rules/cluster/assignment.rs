//! Which nodes a group assigns.

use rollcall_ident::{GroupName, NodeId};

use crate::model::assignment::AssignedService;
use crate::model::state::{Group, Node, State};

impl State {
    /// Whether the node's invitation lets it run the group's service.
    #[must_use]
    pub fn may_join(&self, node: NodeId, group: &GroupName) -> bool {
        self.access().nodes.get(&node).is_none_or(|enrolled| enrolled.groups.allow(group.as_str()))
    }

    /// Whether the group assigns the node.
    ///
    /// INVARIANT I-41: a group assigns no node whose invitation excludes it.
    #[must_use]
    pub fn assigns(&self, group: &Group, node: &Node) -> bool {
        group.assignment.as_ref().is_some_and(|it| it.selector.matches(node)) && self.may_join(node.id, &group.name)
    }

    /// The services that groups assign to the node.
    pub(crate) fn assigned_services(&self, node: &Node) -> Box<[AssignedService]> {
        let groups = self.groups.values().filter(|group| self.assigns(group, node));
        let services = groups.filter_map(|group| {
            let assignment = group.assignment.as_ref()?;
            let adoption = assignment.adopted.get(&node.id);
            Some(AssignedService {
                group: group.name.clone(),
                unit: adoption.map(|adoption| &adoption.unit).or(assignment.unit.as_ref()).cloned(),
                adopt: adoption.map(|adoption| adoption.release.clone()),
            })
        });
        services.collect()
    }
}
