//! Service groups.

use std::sync::Arc;

use rollcall_ident::{
    ChannelName, ConfigId, Digest, GroupName, Millis, NodeId, PackageName, ReleaseIdent, Revision, RolloutId, SetNames,
    WindowId,
};

use super::{Absences, PackageChange, ReleaseHistory};
use crate::model::access::Patterns;
use crate::model::assignment::Assignment;
use crate::model::log::{Actor, Stamp};
use crate::model::map::Map;
use crate::model::placement::Layout;
use crate::model::policy::{Closed, Policy, PolicyPatch, UpdateCondition, Window};

/// The nodes that run one package under one policy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    /// `service.group`
    pub name: GroupName,
    /// The package that its members run.
    pub package: PackageName,
    /// The channel that it follows.
    pub channel: Option<ChannelName>,
    /// Which head of the channel starts a rollout.
    pub update_condition: UpdateCondition,
    /// The update policy. It is shared, so changing the group does not copy it.
    pub policy: Arc<Policy>,
    /// The position of each name in the policy's inventory.
    pub(crate) places: Map<String, u64>,
    /// The maintenance windows. A group without any is always open.
    pub windows: Map<WindowId, Window>,
    /// The number of windows ever added, used for window ids.
    pub(crate) windows_made: u64,
    /// The window or freeze that blocks updates now. Maintained only while a rollout is active.
    pub closed: Option<Closed>,
    /// The configuration for new rollouts.
    pub config: Option<ConfigId>,
    /// Its configurations as TOML. BOUND: only the newest are kept.
    pub configs: Map<ConfigId, String>,
    /// The nodes that it assigns. It is shared, like the policy.
    pub assignment: Option<Arc<Assignment>>,
    /// An assignment that waits for its approval.
    pub proposed_assignment: Option<Arc<Assignment>>,
    /// The nodes that declare it.
    pub members: Map<NodeId, ()>,
    /// Provisioned members that are held or not known to be healthy.
    pub unavailable: Map<NodeId, ()>,
    /// Members that hold a token of this group.
    pub updaters: Map<NodeId, ()>,
    /// Provisioned members that an open disruption covers.
    pub open: Map<NodeId, ()>,
    /// Members that use the budget: those in an open disruption, and unavailable ones that are not discounted.
    pub disrupted: Map<NodeId, ()>,
    /// Those of them that a member with a warning counts: the ones in an open disruption, critical or down.
    pub(crate) worse_than_warning: Map<NodeId, ()>,
    /// Those of them that a critical member counts: the ones in an open disruption or down.
    pub(crate) worse_than_critical: Map<NodeId, ()>,
    /// Members that are down without a turn or an operator's `node out` to explain it. Since feature level 7.
    pub(crate) down: Map<NodeId, ()>,
    /// Members whose check another group's step has broken, with that step's changes. Since feature level 7.
    pub(crate) broken_by_packages: Map<NodeId, Vec<PackageChange>>,
    /// Members that the active rollout has stopped while their node was out. They are not discounted.
    pub(crate) updated_while_out: Map<NodeId, ()>,
    /// Unavailable members without an open disruption whose node is out.
    pub discounted: Map<NodeId, ()>,
    /// Discounted members for which the majority was not waived.
    pub(crate) guarded: Map<NodeId, ()>,
    /// Members that have never run the service.
    pub(crate) unprovisioned: Map<NodeId, ()>,
    /// The replica sets and failure domains of its members.
    pub(crate) layout: Layout,
    /// The release that lent its hooks when the latest rollout began. Since feature level 8.
    pub(crate) former_hooks: Option<ReleaseIdent>,
    /// The members of each set in the layout. Since feature level 8.
    pub(crate) set_members: Map<(Arc<str>, NodeId), ()>,
    /// The members that don't serve. Since feature level 8.
    pub(crate) absences: Absences,
    /// When its last outage ended. Since feature level 8.
    pub outage_ended_at: Option<Stamp>,
    /// The release on which `finalize` has last succeeded. Since feature level 8.
    pub finalized: Option<ReleaseIdent>,
    /// The release for which a finalization has last begun. `finalize_after` starts no second one for its version.
    pub(crate) finalize_tried_for: Option<ReleaseIdent>,
    /// Who has last set or shortened `finalize_after`. Since feature level 9.
    pub(crate) delay_author: Option<Actor>,
    /// Provisioned members of which a majority must stay up.
    pub(crate) voters: Map<NodeId, ()>,
    /// A release, and the contents of the first copy of it that a member was told to install.
    pub(crate) contents: Option<(ReleaseIdent, Digest)>,
    /// The digests with which it has installed releases, each with the revision that set it.
    pub(crate) digests: Map<ReleaseIdent, (Digest, Revision)>,
    /// What it knows about its releases, and what an operator has chosen for its members.
    pub(crate) releases: ReleaseHistory,
    /// The limit of whoever chose its target. A catch-up takes down no group outside it.
    pub(crate) target_limit: Patterns,
    /// Whether a limited key wrote its declaration last.
    pub(crate) has_limited_author: bool,
    /// Connected members that don't run the target, and are not skipped, discounted or kept from a downgrade.
    pub astray: Map<NodeId, ()>,
    /// Those of them whose catch-up waits for an occurrence of a schedule. Since feature level 9.
    pub deferred: Map<NodeId, ()>,
    /// The available members that report `cannot_serve`. Since feature level 9.
    pub not_serving: Map<NodeId, ()>,
    /// Members that an operator skipped for the current target.
    pub left_out: Map<NodeId, ()>,
    /// The release that the group is moving to or has reached.
    pub target: Option<ReleaseIdent>,
    /// A release that was denied, rolled back or passed over by an operator. It does not start automatically.
    pub declined: Option<ReleaseIdent>,
    /// The releases that were demoted from a channel while it followed that. Some may be back in it. Since feature level 10.
    pub(crate) demoted: Map<ReleaseIdent, ChannelName>,
    /// It was created at feature level 11 or later, so agents close its releases to other accounts.
    pub(crate) closes_releases: bool,
    /// Whether the last rollout reached its target. Catch-ups start only if it did.
    pub settled: bool,
    /// The rollout that has not ended.
    pub active_rollout: Option<RolloutId>,
    /// The active rollout, or else the one that ended last.
    pub latest_rollout: Option<RolloutId>,
    /// The moving average of the time from a grant to the step's success.
    pub typical_step: Option<Millis>,
    /// When the declaration changed last.
    pub modified_revision: Revision,
}

impl Group {
    /// The replica sets that a member reports or has by its label, if they are known.
    #[must_use]
    pub fn sets_of(&self, member: NodeId) -> Option<&SetNames> {
        self.layout.sets_of(member)
    }

    /// Whether this release is known to install a system package.
    #[must_use]
    pub fn pins_a_package(&self, release: &ReleaseIdent) -> bool {
        self.releases.get(release).is_some_and(|known| known.version.is_some())
    }

    /// Its present configuration, as TOML.
    #[must_use]
    pub fn config_text(&self) -> Option<&String> {
        self.configs.get(&self.config?)
    }
}

pub(crate) fn member_count(group: &Group) -> u32 {
    u32::try_from(group.members.len()).unwrap_or(u32::MAX)
}

/// The keys that a group file sets. Other keys keep their value or get their default.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupPatch {
    /// The group.
    pub name: GroupName,
    /// Needed in a new group, fixed afterwards.
    pub package: Option<PackageName>,
    /// `Some(None)`: follow no channel.
    pub channel: Option<Option<ChannelName>>,
    /// Which head of the channel starts a rollout.
    pub update_condition: Option<UpdateCondition>,
    /// The policy's fields.
    pub policy: PolicyPatch,
    /// The configuration for hooks, as TOML. `Some(None)` removes it.
    pub config: Option<Option<String>>,
    /// The complete list of windows, if the file has one.
    pub windows: Option<Vec<Window>>,
}
