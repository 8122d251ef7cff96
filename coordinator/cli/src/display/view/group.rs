//! Groups, their policies and members.

use std::collections::BTreeMap;

use rollcall_ident::StableSort as _;
use rollcall_proto::{ShortName as _, v1};
use serde::Serialize;

use super::common::{WaitingOnView, cluster_ms, empty_as_none, wall};
use super::window::WindowView;
use super::{AssignmentView, OutMemberView, SetsView};

/// A group as it stands.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct GroupView {
    pub name: String,
    pub package: Option<String>,
    pub channel: Option<String>,
    pub update_condition: Option<String>,
    /// The release it is going to or has reached.
    pub target: Option<String>,
    pub active_rollout_id: Option<String>,
    pub waiting_on: Option<WaitingOnView>,
    pub modified_revision: u64,
    /// By name.
    pub members: Vec<MemberView>,
    pub policy: PolicyView,
    /// None: always open.
    pub windows: Vec<WindowView>,
    /// What its hooks are given, below each node's own; empty: nothing.
    pub config: toml::Table,
    /// The caller may not read the secrets of `config`, which are `***`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub config_masked: bool,
    /// Nodes that an operator left out of the way to the present target.
    pub left_out_nodes: Vec<String>,
    /// How long a step takes here, by those of its rollouts.
    pub typical_step_ms: Option<u64>,
    /// The nodes that it assigns.
    pub assignment: Option<AssignmentView>,
    /// An assignment that waits for its approval.
    pub proposed_assignment: Option<AssignmentView>,
    /// Its outage, or a member that is unhealthy or away outside a turn.
    pub trouble: Option<String>,
    /// When its last outage ended.
    pub outage_ended_at: Option<String>,
    pub outage_ended_at_cluster_ms: Option<u64>,
    /// The release on which `finalize` has last succeeded.
    pub finalized: Option<String>,
    /// The release that waits for `finalize`.
    pub unfinalized: Option<String>,
}

/// A group with what only its nodes know.
#[derive(Debug, Serialize)]
pub struct GroupDetailView {
    #[serde(flatten)]
    pub group: GroupView,
    pub out_nodes: Vec<OutMemberView>,
    /// `None` unless its release is stored and was made from a pack.
    pub settings: Option<SettingsView>,
}

/// The settings of a release from a pack.
#[derive(Debug, Serialize)]
pub struct SettingsView {
    pub release: String,
    pub pack: String,
    /// Those that are set. `None`: only those who may download the release see the value.
    pub values: BTreeMap<String, Option<String>>,
}

macro_rules! policy_view {
    ($(
        $(#[$doc:meta])+ $tag:literal $key:ident: $type:ty = $default:expr, $(since $feature:ident else $earlier:expr,)?
            file $file:ty, api $api:ident: $json:ty;
    )+) => {
        /// A policy with every field, under its name in the API.
        #[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
        pub struct PolicyView {
            $(pub $api: Option<$json>,)+
        }

        impl From<v1::Policy> for PolicyView {
            fn from(policy: v1::Policy) -> Self {
                Self { $($api: policy.$api.map(IntoJson::into_json),)+ }
            }
        }
    };
}

rollcall_ident::policy_keys!(policy_view);

/// Converts a policy value from the API to its JSON type. Only lists differ.
trait IntoJson<T> {
    fn into_json(self) -> T;
}

impl<T> IntoJson<T> for T {
    fn into_json(self) -> T {
        self
    }
}

impl IntoJson<Vec<String>> for v1::StringList {
    fn into_json(self) -> Vec<String> {
        self.values
    }
}

/// One node's part in a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MemberView {
    pub node_id: String,
    pub node_name: String,
    pub presence: String,
    pub release: Option<String>,
    pub health: String,
    pub health_detail: Option<String>,
    pub health_since_at: Option<String>,
    pub health_since_at_cluster_ms: Option<u64>,
    pub primary: bool,
    pub priority: Option<u64>,
    pub instance: Option<InstanceView>,
    /// The version that its process runs.
    pub version: Option<String>,
    /// How its machine differs from its release.
    pub drift: Option<String>,
    /// The pack from which its release was made.
    pub pack: Option<String>,
    /// What the group's clients lose while it is down.
    pub outage: Option<String>,
    /// Why its `drain` hook could only wait.
    pub cannot_drain: Option<String>,
    /// The systemd units that stop and start with it.
    pub dependents: Vec<String>,
    /// Its replica sets. `None` if it names none.
    pub sets: Option<SetsView>,
}

/// One running process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct InstanceView {
    pub pid: u32,
    /// Clock ticks after boot.
    pub start_time: u64,
    pub boot_id: String,
    pub release: String,
}

impl From<v1::Group> for GroupView {
    fn from(group: v1::Group) -> Self {
        let spec = group.spec.unwrap_or_default();
        let mut members: Vec<_> = group.members.into_iter().map(MemberView::from).collect();
        members.stable_sort_by_key(|member| rollcall_ident::natural_key(&member.node_name));
        Self {
            name: spec.name,
            package: spec.package,
            channel: spec.channel.and_then(empty_as_none),
            update_condition: spec.update_condition,
            target: empty_as_none(group.target),
            active_rollout_id: empty_as_none(group.active_rollout_id),
            waiting_on: WaitingOnView::from_wire(group.waiting_on),
            modified_revision: group.modified_revision,
            members,
            policy: spec.policy.map(PolicyView::from).unwrap_or_default(),
            windows: spec.windows.unwrap_or_default().values.into_iter().map(WindowView::from).collect(),
            config: spec.config.and_then(|config| config.parse().ok()).unwrap_or_default(),
            config_masked: group.config_masked,
            left_out_nodes: group.left_out_nodes,
            typical_step_ms: group.typical_step_ms,
            assignment: group.assignment.map(Into::into),
            proposed_assignment: group.proposed_assignment.map(Into::into),
            trouble: empty_as_none(group.trouble),
            outage_ended_at: wall(group.outage_ended_at.as_ref()),
            outage_ended_at_cluster_ms: cluster_ms(group.outage_ended_at.as_ref()),
            finalized: Some(group.finalized).filter(|release| !release.is_empty()),
            unfinalized: Some(group.unfinalized).filter(|release| !release.is_empty()),
        }
    }
}

impl GroupView {
    /// Whether `rollcall adopt` has given it members.
    pub fn is_adopted(&self) -> bool {
        self.assignment.as_ref().is_some_and(|assignment| !assignment.adopted.is_empty())
    }

    /// Members that are known to be healthy.
    pub fn healthy_count(&self) -> usize {
        self.members.iter().filter(|member| member.health == "healthy").count()
    }

    /// The members that a word about versions must not pass off as well, each with the reason.
    pub fn unwell_members(&self) -> impl Iterator<Item = (&str, String)> {
        let unwell = self.members.iter().filter(|member| matches!(member.health.as_str(), "critical" | "unknown"));
        unwell.map(|member| (member.node_name.as_str(), format!("its health is {}", member.health)))
    }

    /// Members that run the target, without drift.
    pub fn on_target_count(&self) -> usize {
        let runs_target = |member: &&MemberView| member.release == self.target && member.drift.is_none();
        self.members.iter().filter(|member| self.target.is_some() && runs_target(member)).count()
    }

    /// The members whose machines differ from their release, each with the difference.
    pub fn drifted(&self) -> impl Iterator<Item = (&str, &str)> {
        self.members.iter().filter_map(|member| Some((member.node_name.as_str(), member.drift.as_deref()?)))
    }
}

impl From<v1::Member> for MemberView {
    fn from(member: v1::Member) -> Self {
        let health = member.health().short_name();
        let facts = member.facts.unwrap_or_default();
        Self {
            health,
            version: empty_as_none(facts.version),
            drift: empty_as_none(facts.drift),
            pack: empty_as_none(facts.pack),
            outage: empty_as_none(facts.outage),
            cannot_drain: empty_as_none(facts.cannot_drain),
            dependents: facts.dependents,
            sets: facts.sets.map(SetsView::from),
            health_since_at: wall(member.health_since.as_ref()),
            health_since_at_cluster_ms: cluster_ms(member.health_since.as_ref()),
            node_id: member.node_id,
            node_name: member.node_name,
            presence: member.presence,
            release: empty_as_none(member.release),
            health_detail: empty_as_none(member.health_detail),
            primary: member.primary,
            priority: member.priority,
            instance: member.instance.map(|instance| InstanceView {
                pid: instance.pid,
                start_time: instance.start_time,
                boot_id: instance.boot_id,
                release: instance.release,
            }),
        }
    }
}
