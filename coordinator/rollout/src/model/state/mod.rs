//! The replicated state: what every peer holds in memory, and every snapshot on disk.

mod absences;
mod agenda;
mod channel;
mod claimant;
mod course;
mod deadline;
mod deletions;
mod drain;
mod facts;
mod group;
mod lock;
mod node;
mod outcomes;
mod package_plan;
mod pause_origin;
mod peer;
mod phase;
mod profile;
mod quarantine;
mod queue_place;
mod rank;
mod records;
mod releases;
mod resoak;
mod rollout;
mod rollouts;
mod step;
mod step_set;
mod tally;

pub(crate) use absences::{Absences, Absent, AbsentCount};
pub(crate) use agenda::Agenda;
pub use channel::{Channel, ChannelRelease};
pub(crate) use claimant::Claimant;
pub use course::{OfGroup, RolloutOf};
pub use deadline::{AlarmKey, DeadlineKey};
pub(crate) use deletions::{Deletable, Deletions};
pub use drain::{DrainProblem, Obstacle};
pub(crate) use drain::{DrainRecord, MissedWork};
pub(crate) use facts::Copies;
pub use facts::{FetchFacts, ServiceFacts};
pub(crate) use group::member_count;
pub use group::{Group, GroupPatch};
pub(crate) use lock::LONG_LOCK;
pub use lock::{Lock, LockChange, LockClaim, LockPhase, LockProgress};
pub(crate) use node::is_old_agent;
pub use node::{Health, HealthOverride, Hold, Instance, Node, Out, Prefetch, Presence, Service, Session};
pub(crate) use outcomes::Outcomes;
pub(crate) use package_plan::{Effect, IndexedPlan, PlanIndex};
pub use package_plan::{PackageChange, PackagePlan};
pub(crate) use pause_origin::PauseOrigin;
pub use peer::{Peer, PeerFacts, PeerStanding};
pub use phase::Phase;
pub use profile::{Profile, ProfilePatch};
pub use quarantine::Quarantine;
pub(crate) use quarantine::{Crash, Culprit};
pub(crate) use queue_place::{Queue, QueuePlace, Seniority};
pub use rank::Rank;
pub(crate) use rank::Urgency;
pub(crate) use releases::{KnownRelease, ReleaseHistory, Restored};
pub use releases::{PackageManager, PackageVersion, Upgrade, VersionCopy};
pub(crate) use resoak::{Resoak, Resoaks};
pub use rollout::{
    Batch, EndRequest, EndedBy, GoingBack, PauseCause, PausedBy, Rollout, RolloutKind, RolloutStatus, Source,
};
pub(crate) use rollouts::Rollouts;
pub use step::{AfterTurnBack, RebootAnswer, SkipCause, Step, StepFailure, StepTimings, Token, Way};
pub(crate) use step::{NEIGHBOUR_UNHEALTHY, NEIGHBOUR_WAS_UNHEALTHY, Replaced, last_line_of};
pub(crate) use step_set::{StepIndex, StepSet};
pub use tally::Tally;

use std::cmp::Ordering;
use std::ops::Bound;

use rollcall_ident::{
    ChannelName, ClusterId, ClusterTime, Feature, FreezeId, GroupName, NodeId, NodeName, PeerId, ReleaseIdent,
    Revision, RolloutId, SessionEpoch, StableSort as _, WallTime,
};

use crate::legacy;
use crate::model::access::Access;
use crate::model::alerts::Alerting;
use crate::model::concern::{ConcernKey, ConcernRecord, MessageDelay, Standstill};
use crate::model::disruption::Disruption;
use crate::model::history::ChainHead;
use crate::model::log::Stamp;
use crate::model::map::Map;
use crate::model::notify::Notifications;
use crate::model::policy::{Freeze, Openness, covering, openness};
use crate::model::problem::{Condition, Problem, ProblemKey};
use crate::model::store::Store;
use crate::model::task::{Suspects, Task};

/// The replicated state. A clone is cheap because it shares all maps.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct State {
    pub(crate) revision: Revision,
    pub(crate) now: Stamp,
    pub(crate) feature_level: u32,
    pub(crate) cluster_id: Option<ClusterId>,
    pub(crate) profile: Profile,
    pub(crate) audit: ChainHead,
    pub(crate) peers: Map<PeerId, Peer>,
    /// The last peer that announced itself as leader.
    pub(crate) leader: Option<PeerId>,
    /// The nodes whose machines host each peer.
    pub(crate) hosts: Map<(PeerId, NodeId), ()>,
    pub(crate) nodes: Map<NodeId, Node>,
    pub(crate) node_names: Map<NodeName, NodeId>,
    /// Removed nodes. They can't rejoin with the same identity.
    pub(crate) removed_nodes: Map<NodeId, Stamp>,
    pub(crate) groups: Map<GroupName, Group>,
    pub(crate) channels: Map<ChannelName, Channel>,
    pub(crate) rollouts: Rollouts,
    pub(crate) tasks: Map<RolloutId, Task>,
    /// The tasks that are active or have a step in flight.
    pub(crate) open_tasks: Map<RolloutId, ()>,
    /// The nodes that do missed work after a drain, or whose drain a restore has lost. Every entry looks at them.
    pub(crate) followed_drains: Map<NodeId, ()>,
    pub(crate) disruptions: Map<NodeId, Disruption>,
    /// The nodes with an open disruption that no group's budget covers.
    pub(crate) uncovered: Map<NodeId, ()>,
    /// The members that say that they are the only primary of a cluster, by group and cluster.
    pub(crate) sole_primaries: Map<(GroupName, String, NodeId), ()>,
    pub(crate) locks: Map<NodeId, Lock>,
    /// The waiting locks of connected nodes.
    pub(crate) lock_queues: Map<QueuePlace, ()>,
    /// The same locks for each of their groups, in the order of their turns.
    pub(crate) locks_in_order: Map<(GroupName, Seniority), ()>,
    /// The other groups whose replica sets can block a step of each rollout. See [`Rollout::watched_groups`].
    pub(crate) set_watchers: Map<(GroupName, RolloutId), ()>,
    /// Releases, without configuration, that announce a reboot or have asked for one.
    pub(crate) rebooting_releases: Map<ReleaseIdent, ()>,
    /// Rollouts whose next reboot is blocked, and the group that blocks it.
    pub(crate) blocked_reboots: Map<RolloutId, GroupName>,
    pub(crate) sessions: Map<(PeerId, SessionEpoch), NodeId>,
    pub(crate) quarantine: Map<ReleaseIdent, Quarantine>,
    pub(crate) freezes: Map<FreezeId, Freeze>,
    pub(crate) deadlines: Agenda<ClusterTime, DeadlineKey>,
    pub(crate) alarms: Agenda<WallTime, AlarmKey>,
    pub(crate) outcomes: Outcomes,
    pub(crate) deletions: Deletions,
    pub(crate) access: Access,
    /// The peer at whose local socket each of these invitations was made.
    pub(crate) inviting_peers: Map<rollcall_ident::SecretHash, PeerId>,
    /// The clusters that this one was recovered from, oldest first.
    pub(crate) former_clusters: Vec<ClusterId>,
    pub(crate) store: Store,
    pub(crate) notifications: Notifications,
    /// The open concerns, also those for which another one stands. Since feature level 7.
    pub(crate) concerns: Map<ConcernKey, ConcernRecord>,
    /// The lasting errors of `doctor`, as the leader has found them. Since feature level 8.
    pub(crate) problems: Map<ProblemKey, Problem>,
    /// The rollouts and tasks that stand still. Since feature level 8.
    pub(crate) standstills: Map<RolloutId, Standstill>,
    /// The concerns that have not lasted long enough for a message. Since feature level 9.
    pub(crate) message_delays: Map<ConcernKey, MessageDelay>,
    /// The findings that the state alone shows. Since feature level 11.
    pub(crate) conditions: Map<ProblemKey, Condition>,
    /// The host names that the peers have announced. Since feature level 8.
    pub(crate) peer_names: Map<PeerId, NodeName>,
    /// The agents that came with a live node's identity and another name. Since feature level 9.
    pub(crate) claimants: Map<NodeId, Vec<Claimant>>,
    /// The finished members that soak again, for each active rollout and task. Since feature level 9.
    pub(crate) resoaks: Map<(RolloutId, NodeId), Resoaks>,
    /// Each key is in `tasks`. Since feature level 9.
    pub(crate) suspects: Map<RolloutId, Suspects>,
    /// Since feature level 9.
    pub(crate) schedules: Map<rollcall_ident::ScheduleName, crate::model::schedule::Schedule>,
    pub(crate) alerting: Alerting,
    pub(crate) legacy: legacy::Tables,
}

impl State {
    /// The index of the last entry that was applied.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Cluster time at that entry.
    #[must_use]
    pub fn clock(&self) -> ClusterTime {
        self.now.cluster_time
    }

    /// Both times at that entry.
    #[must_use]
    pub fn now(&self) -> Stamp {
        self.now
    }

    /// The feature level of the cluster.
    #[must_use]
    pub fn feature_level(&self) -> u32 {
        self.feature_level
    }

    /// Whether the cluster's level has this feature.
    #[must_use]
    pub fn has(&self, feature: Feature) -> bool {
        feature.is_in(self.feature_level)
    }

    /// Sets the feature level directly, for tests. Peers raise it through the log.
    #[cfg(debug_assertions)]
    #[must_use]
    pub fn at_level(self, feature_level: u32) -> Self {
        let store = Store { restricts_downloads: Feature::RestrictedDownloads.is_in(feature_level), ..self.store };
        Self { feature_level, store, ..self }
    }

    /// The cluster's id, from its first entry on.
    #[must_use]
    pub fn cluster_id(&self) -> Option<ClusterId> {
        self.cluster_id
    }

    /// The clusters that this one was recovered from, oldest first. Their agents are accepted here.
    #[must_use]
    pub fn former_clusters(&self) -> &[ClusterId] {
        &self.former_clusters
    }

    /// The registered peers.
    #[must_use]
    pub fn peers(&self) -> &Map<PeerId, Peer> {
        &self.peers
    }

    /// The last peer that announced itself as leader. Raft may know a newer one.
    #[must_use]
    pub fn leader(&self) -> Option<PeerId> {
        self.leader
    }

    /// The host names that the peers have announced.
    #[must_use]
    pub fn peer_names(&self) -> &Map<PeerId, NodeName> {
        &self.peer_names
    }

    /// The registered nodes.
    #[must_use]
    pub fn nodes(&self) -> &Map<NodeId, Node> {
        &self.nodes
    }

    /// A node by its name.
    #[must_use]
    pub fn node_named(&self, name: &NodeName) -> Option<&Node> {
        self.node_names.get(name).and_then(|id| self.nodes.get(id))
    }

    /// The nodes in the byte order of their names, starting after `after`.
    pub fn nodes_by_name(&self, after: Option<&NodeName>) -> impl Iterator<Item = &Node> {
        let begin = after.map_or(Bound::Unbounded, |name| Bound::Excluded(name.clone()));
        self.node_names.range((begin, Bound::Unbounded)).filter_map(|(_, id)| self.nodes.get(id))
    }

    /// The declared groups.
    #[must_use]
    pub fn groups(&self) -> &Map<GroupName, Group> {
        &self.groups
    }

    /// The channels.
    #[must_use]
    pub fn channels(&self) -> &Map<ChannelName, Channel> {
        &self.channels
    }

    /// The active rollouts and the retained ended ones.
    #[must_use]
    pub fn rollouts(&self) -> &Map<RolloutId, Rollout> {
        &self.rollouts
    }

    /// The open disruptions, by node.
    #[must_use]
    pub fn disruptions(&self) -> &Map<NodeId, Disruption> {
        &self.disruptions
    }

    /// Collects the tokens, by the node that holds each.
    #[must_use]
    pub fn tokens(&self) -> Map<NodeId, Token> {
        self.disruptions.iter().filter_map(|(node, open)| Some((*node, open.token()?))).collect()
    }

    /// The group and the rollout of the node's step in flight.
    pub(crate) fn step_of(&self, node: NodeId) -> Option<(&GroupName, RolloutId)> {
        self.disruptions.get(&node)?.step()
    }

    /// The node's declared groups, with its service in each.
    pub(crate) fn groups_of<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = (&'a Group, &'a Service)> {
        node.services.iter().filter_map(|(name, service)| Some((self.groups.get(name)?, service)))
    }

    /// The groups that the node declares.
    pub(crate) fn group_names_of(&self, node: NodeId) -> Vec<GroupName> {
        self.nodes.get(&node).into_iter().flat_map(|node| node.services.keys().cloned()).collect()
    }

    /// The group's rollouts, the oldest first. Below feature level 8, they are in the order of their ids.
    #[must_use]
    pub fn rollouts_of(&self, group: &GroupName) -> Vec<&Rollout> {
        let mut rollouts: Vec<&Rollout> = self.rollouts.of_group(group).collect();
        if self.has(Feature::WayBack) {
            rollouts.stable_sort_by_key(|rollout| rollout.start_order());
        }
        rollouts
    }

    /// The latest target that the group has reached, other than its current one, or else the release that all its
    /// members began with.
    pub(crate) fn earlier_target(&self, group: &Group) -> Option<&ReleaseIdent> {
        let own = self.rollouts_of(&group.name);
        let updates = || own.iter().copied().filter(|it| !it.kind.is_restart() && !it.has_changed_nothing());
        let reached = updates().rev().filter(|it| it.status == RolloutStatus::Succeeded).map(|it| &it.target);
        // A stopped rollout leaves its target, so no later one is the first.
        let was_stopped = |it: &Rollout| it.status == RolloutStatus::Stopped && self.has(Feature::UndoAfterEarlyStop);
        let is_first = |it: &&Rollout| it.previous.is_none() && (it.begun || was_stopped(it));
        let first = updates().find(is_first).filter(|_| self.has(Feature::UndoToAdopted));
        let adopted = first
            .filter(|it| it.unchanged.is_empty())
            .into_iter()
            .filter_map(Rollout::common_origin)
            .filter(|it| *it.package() == group.package);
        reached.chain(adopted).find(|target| group.target.as_ref() != Some(target))
    }

    /// Whether a group may be disturbed now, and when that changes.
    pub(crate) fn openness_of(&self, group: &Group) -> Openness {
        openness(group.windows.values(), covering(&self.freezes, &group.name), self.now.wall_time)
    }

    /// The same for the nodes that no budget covers. Only a freeze of all groups stops them.
    pub(crate) fn openness_of_uncovered(&self) -> Openness {
        openness([].iter(), self.freezes.values().filter(|freeze| freeze.groups.is_empty()), self.now.wall_time)
    }

    /// The lock that each node holds or waits for.
    #[must_use]
    pub fn locks(&self) -> &Map<NodeId, Lock> {
        &self.locks
    }

    pub(crate) fn held_lock(&self, node: NodeId) -> Option<&Lock> {
        self.locks().get(&node).filter(|lock| lock.phase.is_held())
    }

    /// The sessions hosted by `peer`, oldest first.
    pub fn sessions_of(&self, peer: PeerId) -> impl Iterator<Item = (SessionEpoch, NodeId)> {
        self.sessions
            .range((peer, SessionEpoch(0))..=(peer, SessionEpoch(u64::MAX)))
            .map(|((_, epoch), node)| (*epoch, *node))
    }

    /// The peers that host sessions, in the order of their ids.
    pub fn session_hosts(&self) -> Vec<PeerId> {
        let mut hosts = Vec::new();
        let mut from = Bound::Unbounded;
        while let Some(((host, _), _)) = self.sessions.range((from, Bound::Unbounded)).next() {
            hosts.push(*host);
            from = Bound::Excluded((*host, SessionEpoch(u64::MAX)));
        }
        hosts
    }

    /// The cluster time of the next deadline.
    #[must_use]
    pub fn next_deadline(&self) -> Option<ClusterTime> {
        self.deadlines.next().map(|(at, _)| *at)
    }

    /// All deadlines, earliest first.
    pub fn deadlines_in_order(&self) -> impl Iterator<Item = &DeadlineKey> {
        self.deadlines.iter().map(|(_, key)| key)
    }

    /// When the next alarm is due, by the wall clock.
    #[must_use]
    pub fn next_alarm(&self) -> Option<WallTime> {
        self.alarms.next().map(|(at, _)| *at)
    }

    /// When a certain alarm is due, if it is set.
    #[must_use]
    pub fn alarm(&self, key: &AlarmKey) -> Option<WallTime> {
        self.alarms.get(key)
    }

    /// The quarantined releases.
    #[must_use]
    pub fn quarantine(&self) -> &Map<ReleaseIdent, Quarantine> {
        &self.quarantine
    }

    /// The change freezes that weren't lifted.
    #[must_use]
    pub fn freezes(&self) -> &Map<FreezeId, Freeze> {
        &self.freezes
    }

    /// When a certain deadline is due, if it is set.
    #[must_use]
    pub fn deadline(&self, key: &DeadlineKey) -> Option<ClusterTime> {
        self.deadlines.get(key)
    }

    /// The rollout of `group` that has not ended.
    #[must_use]
    pub fn active_rollout(&self, group: &GroupName) -> Option<&Rollout> {
        self.groups.get(group).and_then(|group| group.active_rollout).and_then(|id| self.rollouts.get(&id))
    }

    /// The group's active rollout, unless it is a restart.
    pub(crate) fn active_update(&self, group: &GroupName) -> Option<&Rollout> {
        self.active_rollout(group).filter(|rollout| !rollout.kind.is_restart())
    }

    /// The group's active rollout, or else its latest.
    #[must_use]
    pub fn latest_rollout(&self, group: &GroupName) -> Option<&Rollout> {
        self.groups.get(group).and_then(|group| group.latest_rollout).and_then(|id| self.rollouts.get(&id))
    }

    /// The members of `group` with their service there, in the order of their ids.
    pub fn members<'a>(&'a self, group: &'a Group) -> impl Iterator<Item = (&'a Node, &'a Service)> {
        group.members.keys().filter_map(move |id| {
            let node = self.nodes.get(id)?;
            Some((node, node.services.get(&group.name)?))
        })
    }

    /// The quarantine that bars `group` from a release, with or without its configuration.
    #[must_use]
    pub fn quarantined(&self, group: &GroupName, release: &ReleaseIdent) -> Option<&Quarantine> {
        let entry = |key: &ReleaseIdent| self.quarantine.get(key).filter(|entry| entry.groups.allow(group.as_str()));
        entry(release).or_else(|| entry(&release.bare()))
    }

    /// The groups that run the package of `release`.
    pub(crate) fn groups_running<'a>(&'a self, release: &'a ReleaseIdent) -> impl Iterator<Item = &'a Group> {
        self.groups.values().filter(|group| group.package == *release.package())
    }

    /// Compares releases as this cluster does to choose the newer one.
    #[must_use]
    pub fn compare_releases(&self, a: &ReleaseIdent, b: &ReleaseIdent) -> Ordering {
        if self.has(Feature::NaturalOrder) { a.cmp_by_version(b) } else { a.cmp(b) }
    }

    /// A node's name, or its id if it has been removed.
    pub(crate) fn name_of(&self, node: NodeId) -> NodeName {
        match self.nodes.get(&node) {
            Some(node) => node.name.clone(),
            None => node.to_string().parse().expect("an id is a well-formed name"),
        }
    }
}

/// A recovered cluster starts at a multiple of this. It is 31 years at 1,000 entries per second, so no lost majority
/// can be that far ahead. An id such as `r2000000000042` also shows that there were two recoveries.
pub(crate) const RECOVERY_STEP: u64 = 1_000_000_000_000;

impl State {
    /// The first revision after the latest recovery or restore, if there was one.
    pub(crate) fn restored_at(&self) -> Option<Revision> {
        Some(Revision(self.revision.0 / RECOVERY_STEP * RECOVERY_STEP)).filter(|at| at.0 > 0)
    }
}
