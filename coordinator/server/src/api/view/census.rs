//! The counts and orders of the members. Each is computed when the first view asks for it.
//!
//! A census starts from the one before it, and visits only the members that have changed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock};

use rollcall_ident::{GroupName, NodeId, NodeName, ReleaseIdent, SetNames, StableSort as _, natural_key};
use rollcall_rollout::{
    Explanation, Group, Health, Map, MapValue, Node, Phase, Rollout, Service, State, Subject, Work, explain,
};

use super::concerns::ConcernTexts;
use super::course::Course;
use super::schedule::ScheduleScans;
use super::task::TaskScans;
use crate::host::mutex::lock;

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

type NodeList = Arc<Vec<(NodeName, NodeId)>>;

/// What is known of one revision.
#[derive(Default)]
pub struct Census {
    groups: Mutex<BTreeMap<GroupName, Arc<GroupCensus>>>,
    nodes: OnceLock<NodeList>,
    pub concern_texts: ConcernTexts,
    pub task_scans: TaskScans,
    pub schedule_scans: ScheduleScans,
    earlier: Option<Earlier>,
}

/// What the views of an earlier revision have computed.
struct Earlier {
    state: State,
    groups: BTreeMap<GroupName, Arc<GroupCensus>>,
    nodes: Option<NodeList>,
}

pub struct GroupCensus {
    roster: Arc<Roster>,
    pub counts: Counts,
    pub chain: Vec<Explanation>,
    /// That of the group's latest rollout.
    pub course: Course,
}

/// The facts that a rollout seldom changes.
struct Roster {
    /// By id.
    members: Vec<Member>,
    /// The positions in `members`, for each arrangement.
    orders: [OnceLock<Vec<usize>>; 3],
}

#[derive(Debug, PartialEq)]
pub struct Member {
    pub id: NodeId,
    pub name: NodeName,
    sets: Option<SetNames>,
    domain: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Counts {
    /// In the order of the roster.
    each: Vec<Standing>,
    pub standings: BTreeMap<Standing, usize>,
    versions: BTreeMap<String, usize>,
    pub releases: BTreeMap<ReleaseIdent, usize>,
    pub drifted: usize,
    pub healthy: usize,
}

impl Census {
    /// The empty census that follows this one, which is that of `state`.
    pub fn successor(&self, state: &State) -> Self {
        // A view that still scans holds the lock, and the runtime must not wait for it.
        let groups = self.groups.try_lock().map(|groups| groups.clone()).unwrap_or_default();
        let earlier = Earlier { state: state.clone(), groups, nodes: self.nodes.get().cloned() };
        Self { earlier: Some(earlier), ..Self::default() }
    }

    pub fn of_group(&self, state: &State, group: &Group) -> Arc<GroupCensus> {
        let take = || {
            let updated = self.earlier.as_ref().and_then(|earlier| earlier.update(state, group));
            debug_assert!(updated.as_ref().is_none_or(|(roster, counts)| {
                let scanned = scan(state, group);
                (&roster.members, counts) == (&scanned.0.members, &scanned.1)
            }));
            let (roster, counts) = updated.unwrap_or_else(|| scan(state, group));
            let subject = group.active_rollout.map_or_else(|| Subject::Group(group.name.clone()), Subject::Rollout);
            let mut chain = explain(state, &subject).unwrap_or_default();
            chain.truncate(MAX_LINKS);
            Arc::new(GroupCensus { roster, counts, chain, course: Course::default() })
        };
        // The lock is held during the scan, so that other watchers wait for it and don't repeat it.
        lock(&self.groups).entry(group.name.clone()).or_insert_with(take).clone()
    }

    /// All nodes, in the natural order of their names.
    pub fn nodes(&self, state: &State) -> &[(NodeName, NodeId)] {
        self.nodes.get_or_init(|| {
            let has_same_names = |earlier: &&Earlier| {
                let mut changes = earlier.state.nodes().changes(state.nodes());
                changes.all(|(_, old, new)| old.map(|node| &node.name) == new.map(|node| &node.name))
            };
            self.earlier.as_ref().filter(has_same_names).and_then(|earlier| earlier.nodes.clone()).unwrap_or_else(
                || {
                    let mut nodes: Vec<_> = state.nodes().values().map(|node| (node.name.clone(), node.id)).collect();
                    nodes.stable_sort_by_key(|(name, _)| natural_key(name.as_str()));
                    Arc::new(nodes)
                },
            )
        })
    }
}

impl Earlier {
    /// Recounts the members that have changed. `None` if a change concerns the roster, or all members.
    fn update(&self, state: &State, group: &Group) -> Option<(Arc<Roster>, Counts)> {
        let (census, old) = (self.groups.get(&group.name)?, self.state.groups().get(&group.name)?);
        let (old_rollout, rollout) = (self.state.active_rollout(&group.name), state.active_rollout(&group.name));
        let course = |rollout: &Rollout| (rollout.id, rollout.going_back.is_some());
        let is_comparable = old_rollout.map(course) == rollout.map(course)
            && (&old.target, &old.policy) == (&group.target, &group.policy)
            && changed(&old.members, &group.members).next().is_none();
        if !is_comparable {
            return None;
        }
        let ids: BTreeSet<NodeId> = changed(self.state.nodes(), state.nodes())
            .chain(changed(self.state.locks(), state.locks()))
            .chain(changed(self.state.disruptions(), state.disruptions()))
            .chain(changed(&old.updaters, &group.updaters))
            .chain(changed(&old.disrupted, &group.disrupted))
            .chain(old_rollout.zip(rollout).into_iter().flat_map(|(old, new)| changed(&old.steps, &new.steps)))
            .collect();
        let (members, mut counts) = (&census.roster.members, census.counts.clone());
        for index in ids.iter().filter_map(|id| members.binary_search_by_key(id, |member| member.id).ok()) {
            let (member, node) = (&members[index], state.nodes().get(&members[index].id)?);
            if Member::of(group, node) != *member {
                return None;
            }
            let service = node.services.get(&group.name)?;
            let old_node = self.state.nodes().get(&node.id)?;
            counts.add(-1, counts.each[index], old_node, old_node.services.get(&group.name)?);
            counts.each[index] = standing(state, group, rollout, node, service);
            counts.add(1, counts.each[index], node, service);
        }
        Some((census.roster.clone(), counts))
    }
}

fn changed<'a, V: MapValue + PartialEq>(
    old: &'a Map<NodeId, V>,
    new: &'a Map<NodeId, V>,
) -> impl Iterator<Item = NodeId> + 'a {
    old.changes(new).map(|(id, ..)| *id)
}

fn scan(state: &State, group: &Group) -> (Arc<Roster>, Counts) {
    let (rollout, mut members, mut counts) = (state.active_rollout(&group.name), Vec::new(), Counts::default());
    for (node, service) in state.members(group) {
        let standing = standing(state, group, rollout, node, service);
        counts.each.push(standing);
        counts.add(1, standing, node, service);
        members.push(Member::of(group, node));
    }
    (Arc::new(Roster { members, orders: Default::default() }), counts)
}

impl Counts {
    fn add(&mut self, amount: isize, standing: Standing, node: &Node, service: &Service) {
        add_to(&mut self.standings, standing, amount);
        if let Some(release) = &service.release {
            let reported = Some(service.facts.version.as_str()).filter(|version| !version.is_empty());
            add_to(&mut self.versions, reported.unwrap_or(release.version()).to_owned(), amount);
            add_to(&mut self.releases, release.clone(), amount);
        }
        if node.shown_health_of(service) == Health::Healthy {
            self.healthy = self.healthy.saturating_add_signed(amount);
        }
        if !service.facts.drift.is_empty() {
            self.drifted = self.drifted.saturating_add_signed(amount);
        }
    }

    /// The members by release, for the releases that share their version with another build here or with `target`.
    pub fn builds(&self, target: Option<&ReleaseIdent>) -> BTreeMap<ReleaseIdent, usize> {
        let mut by_version = BTreeMap::<&str, BTreeSet<&str>>::new();
        for release in self.releases.keys().chain(target) {
            by_version.entry(release.version()).or_default().insert(release.release());
        }
        let mut builds = BTreeMap::new();
        for (release, members) in self.releases.iter().filter(|(release, _)| by_version[release.version()].len() > 1) {
            *builds.entry(release.bare()).or_default() += members;
        }
        builds
    }

    /// The most common first.
    pub fn versions(&self) -> Vec<(&str, usize)> {
        let mut versions: Vec<_> = self.versions.iter().map(|(version, count)| (version.as_str(), *count)).collect();
        versions.stable_sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        versions
    }
}

/// Keeps no count of zero.
fn add_to<K: Ord>(counts: &mut BTreeMap<K, usize>, key: K, amount: isize) {
    let count = counts.remove(&key).unwrap_or_default().saturating_add_signed(amount);
    if count > 0 {
        counts.insert(key, count);
    }
}

impl GroupCensus {
    /// By set if the members are split into several, and otherwise by domain if they have one.
    pub fn natural_arrangement(&self) -> Arrangement {
        let members = &self.roster.members;
        let mut only_sets = members.iter().filter_map(|it| it.sets.as_ref().filter(|sets| sets.as_slice().len() == 1));
        if only_sets.next().is_some_and(|first| only_sets.any(|other| other != first)) {
            Arrangement::Set
        } else if members.iter().any(|member| member.domain.is_some()) {
            Arrangement::Domain
        } else {
            Arrangement::Name
        }
    }

    pub fn arranged(&self, by: Arrangement) -> impl Iterator<Item = (&Member, Standing)> {
        let Roster { members, orders } = &*self.roster;
        let order = orders[by as usize].get_or_init(|| {
            let mut order: Vec<usize> = (0..members.len()).collect();
            let key = |member: &Member| (natural_key(member.unit(by)), natural_key(member.name.as_str()));
            order.stable_sort_by_key(|index| key(&members[*index]));
            order
        });
        order.iter().map(|index| (&members[*index], self.counts.each[*index]))
    }
}

impl Member {
    fn of(group: &Group, node: &Node) -> Self {
        let label = Some(group.policy.failure_domain.as_str()).filter(|label| !label.is_empty()).unwrap_or(ZONE_LABEL);
        let (sets, domain) = (group.sets_of(node.id).cloned(), node.labels.get(label).cloned());
        Self { id: node.id, name: node.name.clone(), sets, domain }
    }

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
    // A service that is verified after a failed job is still in its turn, unless it is unwell.
    let is_in_task = group.open.contains_key(&node.id)
        && state.disruptions().get(&node.id).is_some_and(|open| matches!(open.work, Work::Task(_)))
        && (state.task_of(node.id).is_some() || node.health_of(service) == Health::Healthy);
    let is_on_its_way = rollout.is_some_and(|rollout| rollout.going_back.is_some() || rollout.kind.is_restart());
    let is_off_target = !is_on_its_way && group.target.is_some() && service.release != group.target;
    match phase {
        Some(Phase::Failed) => Standing::Failed,
        _ if holds_lock || is_in_task || group.updaters.contains_key(&node.id) => Standing::Updating,
        _ if node.out.is_some() => Standing::Out,
        _ if node.hold.is_some() => Standing::Held,
        _ if group.disrupted.contains_key(&node.id) => Standing::Unhealthy,
        Some(Phase::Queued) => Standing::Queued,
        _ if service.release.is_none() => Standing::New,
        _ if is_off_target || !service.facts.drift.is_empty() => Standing::Outdated,
        _ => Standing::Healthy,
    }
}
