//! `node let-go`: an operator lets an unhealthy member take one turn, although other members are worse off.

use rollcall_ident::NodeId;

use crate::apply::Transition;
use crate::model::answer::{Cause, Rejection, Reply};
use crate::model::disruption::Cost;
use crate::model::history::Event;
use crate::model::state::{Group, Service};

impl Transition<'_> {
    pub(in crate::apply) fn let_node_go(&mut self, id: NodeId) -> Result<Reply, Rejection> {
        self.expect_node_unchanged(id)?;
        let node = &self.state.nodes[&id];
        let name = node.name.clone();
        if node.is_let_go {
            return Err(Rejection::AlreadySo(Cause::NodeIsLetGo { node: name }.into()));
        }
        let waits_for_worse =
            |group: &Group| matches!(Cost::of(self.state, group, node), Cost::Warning | Cost::Critical);
        if !self.state.groups_of(node).any(|(group, _)| waits_for_worse(group)) {
            return Err(Rejection::AlreadySo(Cause::NothingToLetGo { node: name }.into()));
        }
        self.node_mut(id)?.is_let_go = true;
        self.emit(Event::NodeLetGo { node: id, name });
        self.touch_groups_of(id);
        Ok(Reply::Done)
    }

    /// Ends the permission, which must not outlast the repair for which it was given.
    pub(in crate::apply) fn end_let_go(&mut self, id: NodeId) {
        if self.state.nodes[&id].is_let_go
            && let Ok(node) = self.node_mut(id)
        {
            node.is_let_go = false;
            self.touch_services(id);
        }
    }

    /// Ends the permission if no service of the node is unhealthy.
    pub(in crate::apply) fn end_let_go_if_recovered(&mut self, id: NodeId) {
        let Some(node) = self.state.nodes.get(&id).filter(|node| node.is_let_go) else { return };
        let is_good = |(group, service): (&Group, &Service)| {
            service.release.is_none() || node.health_of(service).is_good(group.policy.on_warning)
        };
        if self.state.groups_of(node).all(is_good) {
            self.end_let_go(id);
        }
    }
}
