//! The second soak of a member that was stopped on purpose after its turn, as by logrotate or Puppet, or whose machine has booted.

use std::collections::BTreeMap;

use bincode::record;
use rollcall_ident::{ClusterTime, GroupName, NodeId, Revision, RolloutId};

use super::State;
use crate::model::disruption::Affected;

/// The services of one node that soak again for one rollout or task. It is never empty.
pub(crate) type Resoaks = BTreeMap<GroupName, Resoak>;

/// One service that soaks again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Resoak {
    pub service: Affected,
    /// The latest request for a check. While its orders have one, the agent samples as it does in a turn.
    pub request: Revision,
    /// The end of `healthy_deadline`, counted from the first stop or from a boot.
    pub due: ClusterTime,
    /// How often the machine has booted before this soak could pass. Since feature level 11.
    pub boot_count: u32,
}

record! { Resoak {
    required: [request, due],
    optional: [1 service, 2 boot_count],
}}

impl State {
    /// The nodes that soak again for this rollout or task.
    pub(crate) fn resoaks_of(&self, id: RolloutId) -> impl Iterator<Item = (NodeId, &Resoaks)> {
        let keys = (id, NodeId([0; 16]))..=(id, NodeId([u8::MAX; 16]));
        let entries = (!self.resoaks.is_empty()).then(|| self.resoaks.range(keys));
        entries.into_iter().flatten().map(|((_, node), services)| (*node, services))
    }

    pub(crate) fn resoak(&self, id: RolloutId, node: NodeId, group: &GroupName) -> Option<&Resoak> {
        if self.resoaks.is_empty() { None } else { self.resoaks.get(&(id, node))?.get(group) }
    }

    /// The group's active rollout, and the open tasks. Only these can have finished with one of its members.
    pub(crate) fn open_work_for(&self, group: &GroupName) -> impl Iterator<Item = RolloutId> {
        let rollout = self.groups.get(group).and_then(|group| group.active_rollout);
        rollout.into_iter().chain(self.open_tasks.keys().copied())
    }

    /// The rollouts and tasks for which the member soaks again.
    pub(crate) fn resoaks_of_member(&self, node: NodeId, group: &GroupName) -> Vec<(RolloutId, &Resoak)> {
        if self.resoaks.is_empty() {
            return Vec::new();
        }
        self.open_work_for(group).filter_map(|id| Some((id, self.resoak(id, node, group)?))).collect()
    }
}
