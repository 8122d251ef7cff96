//! Decides which running units belong together.
//!
//! Units of one pack are apart only if both name a cluster or links, and share none. Units without a pack go by their name.

use std::collections::{BTreeMap, BTreeSet};

/// One running unit of one node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sighting {
    /// The node's name.
    pub node: String,
    /// The unit.
    pub unit: String,
    /// The group that has it, or empty.
    pub group: String,
    /// The package with its unit file, or empty.
    pub package: String,
    /// The pack that has recognized it or can't tell, or empty.
    pub pack: String,
    /// What all members of its cluster say, or empty.
    pub cluster: String,
    /// Units of one pack that share one of these belong together.
    pub links: Vec<String>,
    /// The other units of the node that it needs.
    pub needed_units: Vec<String>,
    /// Those that it starts and stops itself.
    pub started_units: Vec<String>,
    /// A patch would not restart it.
    pub is_only_listed: bool,
    /// It is disabled on a machine with Pacemaker.
    pub is_left_to_pacemaker: bool,
    /// It is enabled.
    pub is_enabled: bool,
    /// Why the pack can't tell.
    pub problem: String,
    /// The settings without which it can't, each as `NAME=PLACEHOLDER`.
    pub missing_settings: Vec<String>,
    /// The TCP ports on which it listens.
    pub ports: Vec<u32>,
}

impl Sighting {
    fn keys(&self) -> impl Iterator<Item = &str> {
        self.links.iter().chain([&self.cluster]).map(String::as_str).filter(|key| !key.is_empty())
    }

    /// Whether it says anything that could set it apart from another unit of its pack.
    #[must_use]
    pub fn has_identity(&self) -> bool {
        self.keys().next().is_some()
    }

    pub(super) fn is_recognized(&self) -> bool {
        !self.pack.is_empty() && self.problem.is_empty()
    }
}

/// Units of no group that need one budget.
pub(super) struct Partners<'a> {
    pub members: Vec<&'a Sighting>,
    /// The groups that have partners of them.
    pub groups: BTreeSet<&'a str>,
}

/// Those with a pack come first. The members keep their order.
pub(super) fn partners_among<'a>(sightings: impl Iterator<Item = &'a Sighting>) -> Vec<Partners<'a>> {
    let mut kinds = BTreeMap::<_, Vec<&Sighting>>::new();
    for sighting in sightings {
        let unit = if sighting.is_recognized() { "" } else { sighting.unit.as_str() };
        kinds.entry((sighting.pack.is_empty(), &sighting.pack, unit, &sighting.problem)).or_default().push(sighting);
    }
    let of_kind = |all: Vec<&'a Sighting>| {
        let (free, adopted): (Vec<_>, Vec<_>) = all.into_iter().partition(|sighting| sighting.group.is_empty());
        match free.first() {
            Some(first) if first.is_recognized() => partners_of_pack(&free, &adopted),
            Some(_) => vec![Partners { members: free, groups: BTreeSet::new() }],
            None => Vec::new(),
        }
    };
    kinds.into_values().flat_map(of_kind).collect()
}

/// A shared key decides before a unit without any does.
fn partners_of_pack<'a>(free: &[&'a Sighting], adopted: &[&'a Sighting]) -> Vec<Partners<'a>> {
    let mut groups_by_key = BTreeMap::<&str, BTreeSet<&str>>::new();
    for member in adopted {
        member.keys().for_each(|key| groups_by_key.entry(key).or_default().extend([member.group.as_str()]));
    }
    let has_anonymous = free.iter().any(|sighting| !sighting.has_identity());
    let possible = adopted.iter().filter(|member| has_anonymous || !member.has_identity());
    let possible_groups: BTreeSet<&str> = possible.map(|member| member.group.as_str()).collect();
    let partners = |indexes: BTreeSet<usize>, groups| Partners {
        members: indexes.into_iter().map(|index| free[index]).collect(),
        groups,
    };
    let mut all = Vec::new();
    let mut inseparable = BTreeSet::new();
    for linked in linked_sets(free) {
        let keys = linked.iter().flat_map(|index| free[*index].keys());
        let groups: BTreeSet<&str> = keys.filter_map(|key| groups_by_key.get(key)).flatten().copied().collect();
        if groups.is_empty() && (has_anonymous || !possible_groups.is_empty()) {
            inseparable.extend(linked);
        } else {
            all.push(partners(linked, groups));
        }
    }
    all.extend((!inseparable.is_empty()).then(|| partners(inseparable, possible_groups)));
    all
}

/// The indexes of the units that share keys, also through other units.
fn linked_sets(sightings: &[&Sighting]) -> Vec<BTreeSet<usize>> {
    let mut by_key = BTreeMap::<&str, Vec<usize>>::new();
    for (index, sighting) in sightings.iter().enumerate() {
        sighting.keys().for_each(|key| by_key.entry(key).or_default().push(index));
    }
    let mut unsorted: BTreeSet<usize> = (0..sightings.len()).collect();
    let mut sets = Vec::new();
    while let Some(first) = unsorted.pop_first() {
        let mut set = BTreeSet::new();
        let mut open = vec![first];
        while let Some(index) = open.pop() {
            set.insert(index);
            let sharing = sightings[index].keys().filter_map(|key| by_key.remove(key)).flatten();
            open.extend(sharing.filter(|other| unsorted.remove(other)));
        }
        sets.push(set);
    }
    sets
}
