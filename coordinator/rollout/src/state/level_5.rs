//! What feature level 5 adds to the state: restarts and locks. A snapshot stores it in a section of its own.

use bincode::{Decode, Encode};
use rollcall_ident::{BootId, Digest, GroupName, NodeId, ReleaseIdent, RolloutId, SessionEpoch};

use super::{Instance, Node, Rollout, RolloutKind, RolloutStatus, State, StoredApart};
use crate::lock::QueuePlace;
use crate::{Lock, Map};

/// What level 5 adds. Empty below that level.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Level5 {
    /// The latest session in which each node's agent has shown that it knows this level.
    pub(crate) capable_sessions: Map<NodeId, SessionEpoch>,
    /// What ran at commit point B of each step of a restart.
    pub(crate) replaced: Map<RolloutId, Map<NodeId, Replaced>>,
    pub(crate) locks: Map<NodeId, Lock>,
    /// The waiting locks of connected nodes.
    pub(crate) lock_queues: Map<QueuePlace, ()>,
}

/// The process and the boot that a step of a restart found.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Replaced {
    pub instance: Option<Instance>,
    pub boot_id: BootId,
}

impl State {
    /// What feature level 5 adds. A snapshot stores it apart from the rest.
    #[must_use]
    pub fn level_5(&self) -> &Level5 {
        &self.level_5.0
    }

    /// Restores the section of level 5.
    #[must_use]
    pub fn with_level_5(self, section: Level5) -> Self {
        Self { level_5: StoredApart(section), ..self }
    }

    /// The lock that each node holds or waits for.
    #[must_use]
    pub fn locks(&self) -> &Map<NodeId, Lock> {
        &self.level_5().locks
    }

    pub(crate) fn held_lock(&self, node: NodeId) -> Option<&Lock> {
        self.locks().get(&node).filter(|lock| lock.phase.is_held())
    }

    /// Whether the node is connected through an agent that knows restarts and locks.
    pub(crate) fn has_capable_agent(&self, node: &Node) -> bool {
        node.session().is_some_and(|session| self.level_5().capable_sessions.get(&node.id) == Some(&session.epoch))
    }

    /// The group's active rollout, unless it is a restart.
    pub(crate) fn active_update(&self, group: &GroupName) -> Option<&Rollout> {
        self.active_rollout(group).filter(|rollout| !rollout.kind.is_restart())
    }

    /// INVARIANT I-29: a restart needs a new process, and a reboot needs a new boot.
    pub(crate) fn proves_restart(&self, rollout: &Rollout, node: NodeId, instance: &Instance) -> bool {
        let replaced = self.level_5().replaced.get(&rollout.id).and_then(|steps| steps.get(&node));
        match rollout.kind {
            RolloutKind::Restart => replaced.is_some_and(|old| old.instance.as_ref() != Some(instance)),
            RolloutKind::Reboot => replaced.is_some_and(|old| old.boot_id != instance.boot_id),
            RolloutKind::Update | RolloutKind::Rollback | RolloutKind::CatchUp => true,
        }
    }

    /// The digest with which the group last reached a release. A node that downloads it later needs that digest.
    pub(crate) fn reached_digest(&self, group: &GroupName, release: &ReleaseIdent) -> Option<Digest> {
        if self.feature_level < 5 {
            return None;
        }
        let of_group = self.rollouts.values().rev().filter(|it| it.group == *group && !it.kind.is_restart());
        let mut reached = of_group.filter(|it| it.is_active() || it.status == RolloutStatus::Succeeded);
        reached.find(|it| it.target.bare() == release.bare())?.digest
    }
}
