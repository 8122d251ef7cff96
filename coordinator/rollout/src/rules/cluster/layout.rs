//! What a group's [`Layout`](crate::model::placement::Layout) says of each member.

use rollcall_ident::NodeId;

use crate::model::placement::{Placed, Share, sets_of, shared_domain_of};
use crate::model::state::{Group, State, Urgency};

impl Placed {
    /// What the layout should say of a member. Reads the group's other indexes.
    pub fn of(state: &State, group: &Group, id: NodeId) -> Option<Self> {
        let policy = &group.policy;
        let node = state.nodes.get(&id)?;
        let service = node.services.get(&group.name).filter(|service| service.release.is_some())?;
        let has_sets = service.sets.is_some() || !policy.set_label.is_empty();
        if !has_sets && !policy.limits_sets() && policy.failure_domain.is_empty() {
            return None;
        }
        let step = state.active_rollout(&group.name).filter(|_| policy.limits_sets()).and_then(|it| it.steps.get(&id));
        let is_open = group.open.contains_key(&id);
        let share = Share {
            is_down: group.disrupted.contains_key(&id),
            is_discounted: group.discounted.contains_key(&id),
            is_guarded: group.guarded.contains_key(&id),
            is_open,
        };
        Some(Self {
            sets: sets_of(policy, node, service).ok(),
            domain: shared_domain_of(group, node).map(str::to_owned),
            share: Some(share).filter(|share| *share != Share::default()),
            is_queued_replica: step
                .and_then(|step| step.rank.as_ref())
                .is_some_and(|rank| rank.is_replica(Urgency::Healthy)),
            is_at_work: is_open && state.disruptions.get(&id).is_some_and(|open| !open.is_work_over()),
        })
    }
}
