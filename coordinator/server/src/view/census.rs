//! The counts and orders that need a scan of the members. Each is computed when the first view asks for it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};

use rollcall_ident::{GroupName, NodeId, NodeName, SetNames, natural_key};
use rollcall_rollout::{Explanation, Group, Node, Phase, Rollout, Service, State, Subject, explain};

use crate::security::lock;

/// BOUND: the links of an explanation.
pub const MAX_LINKS: usize = 12;

/// The label that arranges members if the policy names no failure domain.
const ZONE_LABEL: &str = "zone";

/// Where a member stands. The order is that of a group's bar.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::Display, strum::EnumString, strum::VariantNames,
)]
#[strum(serialize_all = "snake_case", ascii_case_insensitive)]
pub enum Standing {
    Healthy,
    Updating,
    Queued,
    Outdated,
    New,
    Held,
    Out,
    Unhealthy,
    Failed,
}

/// How members are arranged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display, strum::EnumString, strum::VariantNames)]
#[strum(serialize_all = "snake_case", ascii_case_insensitive)]
pub enum Arrangement {
    #[strum(to_string = "set", serialize = "shard")]
    Set,
    #[strum(to_string = "domain", serialize = "zone")]
    Domain,
    Name,
}

/// What is known of one revision.
#[derive(Default)]
pub struct Census {
    groups: Mutex<BTreeMap<GroupName, Arc<GroupCensus>>>,
    nodes: OnceLock<Vec<(NodeName, NodeId)>>,
}

pub struct GroupCensus {
    members: Vec<Member>,
    pub standings: BTreeMap<Standing, usize>,
    /// The most common first.
    pub versions: Vec<(String, usize)>,
    pub drifted: usize,
    pub chain: Vec<Explanation>,
    /// The positions in `members`, for each arrangement.
    orders: [OnceLock<Vec<usize>>; 3],
}

pub struct Member {
    pub id: NodeId,
    pub name: NodeName,
    pub standing: Standing,
    sets: Option<SetNames>,
    domain: Option<String>,
}

impl Census {
    pub fn of_group(&self, state: &State, group: &Group) -> Arc<GroupCensus> {
        // The lock is held during the scan, so that other watchers wait for it and don't repeat it.
        lock(&self.groups).entry(group.name.clone()).or_insert_with(|| Arc::new(GroupCensus::of(state, group))).clone()
    }

    /// All nodes, in the natural order of their names.
    pub fn nodes(&self, state: &State) -> &[(NodeName, NodeId)] {
        self.nodes.get_or_init(|| {
            let mut nodes: Vec<_> = state.nodes().values().map(|node| (node.name.clone(), node.id)).collect();
            nodes.sort_by_cached_key(|(name, _)| natural_key(name.as_str()));
            nodes
        })
    }
}

impl GroupCensus {
    fn of(state: &State, group: &Group) -> Self {
        let rollout = state.active_rollout(&group.name);
        let label = Some(group.policy.failure_domain.as_str()).filter(|label| !label.is_empty()).unwrap_or(ZONE_LABEL);
        let (mut standings, mut versions, mut drifted) = (BTreeMap::new(), BTreeMap::new(), 0);
        let mut members = Vec::with_capacity(group.members.len());
        for (node, service) in state.members(group) {
            let standing = standing(state, group, rollout, node, service);
            *standings.entry(standing).or_default() += 1;
            if let Some(release) = &service.release {
                let reported = Some(service.facts.version.as_str()).filter(|version| !version.is_empty());
                *versions.entry(reported.unwrap_or(release.version())).or_default() += 1;
            }
            drifted += usize::from(!service.facts.drift.is_empty());
            let (sets, domain) = (group.sets_of(node.id).cloned(), node.labels.get(label).cloned());
            members.push(Member { id: node.id, name: node.name.clone(), standing, sets, domain });
        }
        let mut versions: Vec<(String, usize)> =
            versions.into_iter().map(|(it, count)| (it.to_owned(), count)).collect();
        versions.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        let subject =
            rollout.map_or_else(|| Subject::Group(group.name.clone()), |rollout| Subject::Rollout(rollout.id));
        let mut chain = explain(state, &subject).unwrap_or_default();
        chain.truncate(MAX_LINKS);
        Self { members, standings, versions, drifted, chain, orders: Default::default() }
    }

    /// By set if the members are split into several, and otherwise by domain if they have one.
    pub fn natural_arrangement(&self) -> Arrangement {
        let mut only_sets =
            self.members.iter().filter_map(|it| it.sets.as_ref().filter(|sets| sets.as_slice().len() == 1));
        if only_sets.next().is_some_and(|first| only_sets.any(|other| other != first)) {
            Arrangement::Set
        } else if self.members.iter().any(|member| member.domain.is_some()) {
            Arrangement::Domain
        } else {
            Arrangement::Name
        }
    }

    pub fn arranged(&self, by: Arrangement) -> impl Iterator<Item = &Member> {
        let order = self.orders[by as usize].get_or_init(|| {
            let mut order: Vec<usize> = (0..self.members.len()).collect();
            let key = |member: &Member| (natural_key(member.unit(by)), natural_key(member.name.as_str()));
            order.sort_by_cached_key(|index| key(&self.members[*index]));
            order
        });
        order.iter().map(|index| &self.members[*index])
    }
}

impl Member {
    /// Its first set or its domain. Empty if it has none.
    pub fn unit(&self, by: Arrangement) -> &str {
        let unit = match by {
            Arrangement::Set => self.sets.as_ref().and_then(|sets| sets.as_slice().first()),
            Arrangement::Domain => self.domain.as_ref(),
            Arrangement::Name => None,
        };
        unit.map_or("", String::as_str)
    }
}

fn standing(state: &State, group: &Group, rollout: Option<&Rollout>, node: &Node, service: &Service) -> Standing {
    let phase = rollout.and_then(|rollout| rollout.steps.get(&node.id)).map(|step| step.phase);
    let holds_lock = state.locks().get(&node.id).is_some_and(|lock| lock.phase.is_held());
    let is_on_its_way = rollout.is_some_and(|rollout| rollout.going_back.is_some() || rollout.kind.is_restart());
    let is_off_target = !is_on_its_way && group.target.is_some() && service.release != group.target;
    match phase {
        Some(Phase::Failed) => Standing::Failed,
        _ if holds_lock || group.updaters.contains_key(&node.id) => Standing::Updating,
        _ if node.out.is_some() => Standing::Out,
        _ if node.hold.is_some() => Standing::Held,
        _ if group.disrupted.contains_key(&node.id) => Standing::Unhealthy,
        Some(Phase::Queued) => Standing::Queued,
        _ if service.release.is_none() => Standing::New,
        _ if is_off_target || !service.facts.drift.is_empty() => Standing::Outdated,
        _ => Standing::Healthy,
    }
}
