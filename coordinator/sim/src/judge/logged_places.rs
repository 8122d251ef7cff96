//! Reads the members' sets and labels from the applied states, because they have no events.
//!
//! It reads only what nodes have reported and the records of disruptions, and none of the gate's indexes. A peer may
//! apply several entries at once, so an entry lies between two states.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{GroupName, NodeId, RolloutId};
use rollcall_rollout::{Health, Node, Phase, Service, SetReport, State};

use crate::placement::{SET_LABEL, Statement, set_name};

/// The recent states, as far as they concern one group.
pub(super) struct LoggedPlaces {
    pub group: GroupName,
    /// By revision: the last state before the records that are still to be checked, and all later ones.
    states: BTreeMap<u64, State>,
    /// What each node's service has really said, in order.
    said: BTreeMap<String, Vec<Statement>>,
    /// The nodes whose labels have changed. The log may still place them by the old ones.
    relabelled: BTreeSet<String>,
}

impl LoggedPlaces {
    pub fn new(group: GroupName) -> Self {
        Self { group, states: BTreeMap::new(), said: BTreeMap::new(), relabelled: BTreeSet::new() }
    }

    pub fn relabelled(&mut self, node: &str) {
        self.relabelled.insert(node.to_owned());
    }

    pub fn says(&mut self, node: &str, says: &Statement) {
        self.said.entry(node.to_owned()).or_default().push(says.clone());
    }

    pub fn latest(&self) -> Option<&State> {
        self.states.values().next_back()
    }

    pub fn add(&mut self, state: &State) {
        self.states.insert(state.revision().0, state.clone());
    }

    /// Drops the states that no record after `revision` needs.
    pub fn forget_before(&mut self, revision: u64) {
        while self.states.range(..=revision).nth(1).is_some() {
            self.states.pop_first();
        }
    }

    /// The last state before the entry, and the first one that includes it.
    pub fn around(&self, revision: u64) -> Option<[&State; 2]> {
        Some([self.states.range(..revision).next_back()?.1, self.states.range(revision..).next()?.1])
    }

    pub fn members<'a>(&'a self, state: &'a State) -> impl Iterator<Item = (&'a Node, &'a Service)> {
        state.nodes().values().filter_map(|node| Some((node, node.services.get(&self.group)?)))
    }

    /// Whether the log has each member's latest statement, no work is open, and each member is healthy or away and out.
    pub fn is_calm(&self) -> bool {
        let Some(state) = self.latest() else { return false };
        let is_ready = |(node, service): &(&Node, &Service)| match node.session() {
            Some(_) => {
                let is_heard = number_of(service).is_some_and(|it| it + 1 == self.said[node.name.as_str()].len());
                is_heard && service.health == Health::Healthy && node.hold.is_none()
            }
            None => node.out.is_some(),
        };
        state.disruptions().is_empty()
            && state.locks().is_empty()
            && state.open_tasks().next().is_none()
            && state.active_rollout(&self.group).is_none()
            && self.members(state).all(|member| is_ready(&member))
    }

    /// The members that have made a new statement between the latest state and `state`.
    pub fn moved_in<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a str> {
        let has_moved = |(node, now): &(&Node, &Service)| {
            self.earlier(node.id).is_some_and(|before| number_of(before) != number_of(now))
        };
        self.members(state).filter(has_moved).map(|(node, _)| node.name.as_str())
    }

    fn earlier(&self, node: NodeId) -> Option<&Service> {
        self.latest()?.nodes().get(&node)?.services.get(&self.group)
    }

    /// Checks that a new state holds the sets that each member has really named, and those that it must keep.
    pub fn misrecorded(&self, state: &State) -> Option<String> {
        self.members(state).find_map(|(node, service)| {
            let said = &self.said[node.name.as_str()][number_of(service)?];
            let has = |set: &str| service.sets.as_ref().is_some_and(|sets| sets.contains(set));
            let is_heard = match (said, &service.facts.sets) {
                // A check that does not pass may name only the first sets.
                (Statement::Named(sets), SetReport::Named(names)) => {
                    let sets: Vec<_> = sets.iter().copied().map(set_name).collect();
                    let names = names.as_slice();
                    service.sets.is_some() && sets.starts_with(names) && names.iter().all(|set| has(set))
                }
                (Statement::Named(_) | Statement::Missing, SetReport::Missing) => true,
                (Statement::Unreadable, SetReport::Unreadable(_)) => service.sets.is_none(),
                _ => false,
            };
            let kept = self.earlier(node.id).map(|before| sets_to_keep(before, service, said)).unwrap_or_default();
            let is_kept = kept.iter().all(|set| has(set));
            (!is_heard || !is_kept).then(|| {
                let (name, report, sets) = (&node.name, &service.facts.sets, &service.sets);
                format!("{name} says {said:?} and must keep {kept:?}, but the log has {report:?} and {sets:?}")
            })
        })
    }

    /// Checks that a rollout waits for a set only if no queued replica is in sets whose other members are all up.
    pub fn held_up(&self, state: &State) -> Option<String> {
        let rollout = state.active_rollout(&self.group).filter(|_| self.relabelled.is_empty())?;
        rollout.waiting.as_ref().filter(|waiting| waiting.on.name() == "set_budget_exhausted")?;
        let is_up = |node: &Node, service: &Service| {
            let is_idle = node.hold.is_none() && !node.is_drained() && !state.disruptions().contains_key(&node.id);
            is_idle && node.session().is_some() && service.health == Health::Healthy
        };
        // A step that reboots also waits for the sets of the machine's other service.
        let services =
            state.nodes().values().flat_map(|node| node.services.values().map(move |service| (node, service)));
        let down = services.filter(|(node, service)| !is_up(node, service));
        let blocked: BTreeSet<&str> = down.filter_map(|(node, service)| sets_of(node, service)).flatten().collect();
        // A step that reboots the machine of another group's primary waits like a primary.
        let is_whole =
            |node: &Node, service: &Service| sets_of(node, service).is_some_and(|sets| sets.is_disjoint(&blocked));
        let is_free = |(node, service): &(&Node, &Service)| {
            rollout.steps.get(&node.id).is_some_and(|step| step.phase == Phase::Queued)
                && is_up(node, service)
                && node.services.values().all(|service| !service.primary && is_whole(node, service))
        };
        let (node, _) = self.members(state).find(is_free)?;
        let on = &rollout.waiting.as_ref()?.on;
        Some(format!("{} waits on {on}, although the sets of {} are whole", rollout.id, node.name))
    }

    /// Whether the node's step is queued before and after the entry, with no attempt in between. The steps with which a
    /// rollout starts have no event.
    pub fn stays_queued(&self, revision: u64, rollout: RolloutId, node: &str) -> bool {
        let queued_with = |state: &State| {
            let (node, _) = self.members(state).find(|(it, _)| it.name.as_str() == node)?;
            let step = state.rollouts().get(&rollout)?.steps.get(&node.id)?;
            (step.phase == Phase::Queued).then_some(step.fence)
        };
        self.around(revision)
            .is_some_and(|states| matches!(states.map(queued_with), [Some(old), Some(new)] if old == new))
    }

    /// Whether the node's turn around the entry has taken over an earlier one.
    pub fn continues_turn(&self, revision: u64, node: &str) -> bool {
        let continues = |state: &State| {
            let own = state.disruptions().iter().find(|(id, _)| state.nodes()[*id].name.as_str() == node);
            own.is_some_and(|(_, open)| open.first_fence < open.fence)
        };
        self.around(revision).is_some_and(|states| states.into_iter().any(continues))
    }

    /// Whether two members share a set before and after the entry.
    pub fn share_a_set(&self, revision: u64, nodes: [&str; 2]) -> bool {
        let Some(states) = self.around(revision) else { return false };
        let lasting_sets = |name: &str| {
            let members = states.map(|state| self.members(state).find(|(node, _)| node.name.as_str() == name));
            let [(node, before), (_, after)] = [members[0]?, members[1]?];
            let is_settled = is_next(before, after) && !self.relabelled.contains(name);
            Some(&sets_of(node, before).filter(|_| is_settled)? & &sets_of(node, after)?)
        };
        matches!(nodes.map(lasting_sets), [Some(one), Some(other)] if !one.is_disjoint(&other))
    }
}

/// The number of the statement that the log holds. See [`crate::node::ServiceModel::say`].
fn number_of(service: &Service) -> Option<usize> {
    service.facts.pack_revision.map(|number| number as usize)
}

/// Whether no statement lies between those of the two.
fn is_next(before: &Service, after: &Service) -> bool {
    number_of(after) <= Some(number_of(before).map_or(0, |number| number + 1))
}

/// The sets of `before` that `after` must still have. It has `said` last.
fn sets_to_keep<'a>(before: &'a Service, after: &Service, said: &Statement) -> Vec<&'a String> {
    // Only a check that passes or warns may drop a set, and an unreadable statement drops all.
    let has_stayed_bad = !matches!(after.health, Health::Healthy | Health::Warning)
        && (before.health, before.health_since) == (after.health, after.health_since)
        && is_next(before, after)
        && *said != Statement::Unreadable;
    let is_still_named = |name: &String| {
        matches!(said, Statement::Named(sets) if sets.iter().any(|set| set_name(*set) == *name))
            && number_of(before) == number_of(after)
    };
    before.sets.iter().flat_map(|sets| sets.as_slice()).filter(|name| has_stayed_bad || is_still_named(name)).collect()
}

/// The member's reported and labelled sets, or `None` if they are unknown.
fn sets_of<'a>(node: &'a Node, service: &'a Service) -> Option<BTreeSet<&'a str>> {
    let label = node.labels.get(SET_LABEL);
    let is_known = service.sets.is_some() || (label.is_some() && service.facts.sets == SetReport::Missing);
    let reported = service.sets.iter().flat_map(|sets| sets.as_slice());
    is_known.then(|| reported.chain(label).map(String::as_str).collect())
}
