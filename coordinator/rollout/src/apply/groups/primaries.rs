//! Two primaries in one cluster. Neither may be able to see the other, so each names its cluster, and the state compares.

use rollcall_ident::{GroupName, NodeId};

use crate::apply::Transition;
use crate::model::state::ServiceFacts;

impl Transition<'_> {
    /// Stores a service's facts, and updates the health of a member that gains its first rival or loses its last.
    pub(in crate::apply) fn store_facts(&mut self, id: NodeId, group: &GroupName, facts: ServiceFacts) {
        let claimed = facts.sole_primary_of.clone();
        let dropped = std::mem::replace(&mut self.service_mut(id, group).facts, facts).sole_primary_of;
        if dropped == claimed {
            return;
        }
        for (cluster, is_claimed) in [(dropped, false), (claimed, true)].into_iter().filter(|it| !it.0.is_empty()) {
            self.state.sole_primaries.put((group.clone(), cluster.clone(), id), is_claimed.then_some(()));
            let others: Vec<_> = self.state.sole_primaries_of(group, &cluster).filter(|it| *it != id).take(2).collect();
            if let [other] = others[..] {
                let service = self.service_mut(other, group);
                let own = (service.health, service.health_detail.clone());
                let (health, detail) = service.overruled.take().map_or(own, |checked| *checked);
                self.store_health(other, group, health, detail);
                self.on_service_changed(other, group);
            }
        }
    }

    /// Stops counting a member as a primary, because it has left or nobody has heard from it.
    pub(in crate::apply) fn drop_primary_claim(&mut self, id: NodeId, group: &GroupName) {
        let service = self.state.nodes.get(&id).and_then(|node| node.services.get(group));
        if let Some(facts) = service.map(|it| &it.facts).filter(|facts| !facts.sole_primary_of.is_empty()) {
            self.store_facts(id, group, ServiceFacts { sole_primary_of: String::new(), ..facts.clone() });
        }
    }
}
