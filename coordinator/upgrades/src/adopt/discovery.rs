//! Sorts the services that the nodes have found into clusters, and says how each is adopted.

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
    /// Why the pack can't tell.
    pub problem: String,
    /// The TCP ports on which it listens.
    pub ports: Vec<u32>,
}

/// Units of no group that belong together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cluster {
    /// Its members, in the order of their nodes.
    pub members: Vec<Sighting>,
    /// The arguments of `rollcall adopt`, or why it needs a person.
    pub adoption: Result<Vec<String>, String>,
}

/// The clusters with members that no group has. `taken` are the names of the groups, of which new ones get none.
#[must_use]
pub fn clusters_among(sightings: &[Sighting], taken: &BTreeSet<String>) -> Vec<Cluster> {
    let mut by_cluster = BTreeMap::<_, Vec<&Sighting>>::new();
    for sighting in sightings {
        let unit = if sighting.cluster.is_empty() { sighting.unit.as_str() } else { "" };
        let key = (sighting.pack.is_empty(), &sighting.pack, &sighting.cluster, unit, &sighting.problem);
        by_cluster.entry(key).or_default().push(sighting);
    }
    let mut taken = taken.clone();
    let clusters = by_cluster.into_values().filter_map(|all| {
        let members: Vec<Sighting> = all.iter().filter(|it| it.group.is_empty()).map(|it| (*it).clone()).collect();
        // A new member shares the budget of the cluster's other members.
        let group = all.iter().find(|it| !it.group.is_empty() && !it.cluster.is_empty()).map(|it| it.group.as_str());
        (!members.is_empty())
            .then(|| Cluster { adoption: adoption_of(&members, group, sightings, &mut taken), members })
    });
    clusters.collect()
}

fn adoption_of(
    members: &[Sighting],
    group: Option<&str>,
    all: &[Sighting],
    taken: &mut BTreeSet<String>,
) -> Result<Vec<String>, String> {
    let first = &members[0];
    let nodes: Vec<&str> = members.iter().map(|member| member.node.as_str()).collect();
    if !first.problem.is_empty() {
        return Err(format!("the pack {} can't tell its cluster: {}", first.pack, first.problem));
    } else if nodes.iter().collect::<BTreeSet<_>>().len() < nodes.len() {
        return Err("a machine has several of its members, but a group has one on each machine".to_owned());
    } else if first.pack.is_empty() && first.package.is_empty() {
        return Err("no package has its unit; see `rollcall deploy --help`".to_owned());
    }
    let is_unsure = |it: &&Sighting| it.pack == first.pack && !it.group.is_empty() && !it.problem.is_empty();
    if let Some(other) = all.iter().find(is_unsure).filter(|_| group.is_none() && !first.cluster.is_empty()) {
        return Err(format!(
            "it may belong to {}, whose member {} can't tell: {}",
            other.group, other.node, other.problem
        ));
    }
    let name = group.map_or_else(|| free_name(first, taken), str::to_owned);
    let mut arguments = vec![name, "--nodes".to_owned(), nodes.join(",")];
    let mut add = |option: &str, value: &str| arguments.extend([option.to_owned(), value.to_owned()]);
    match (group, first.pack.as_str()) {
        (Some(_), _) => {}
        (None, "") => {
            add("--package", &first.package);
            let is_common = |port: &&u32| members.iter().all(|member| member.ports.contains(port));
            first.ports.iter().find(is_common).into_iter().for_each(|port| add("--check", &port.to_string()));
        }
        (None, pack) => add("--pack", pack),
    }
    let has_twin = |member: &Sighting| {
        all.iter().any(|it| it.node == member.node && it.unit != member.unit && it.package == member.package)
    };
    if first.pack.is_empty() || members.iter().any(has_twin) {
        if members.iter().any(|member| member.unit != first.unit) {
            return Err("its units have different names; adopt its machines one by one, with --unit".to_owned());
        }
        add("--unit", &first.unit);
    }
    Ok(arguments)
}

/// `redis` for the pack `redis-cluster`, and `redis-2` if that is taken.
fn free_name(sighting: &Sighting, taken: &mut BTreeSet<String>) -> String {
    let source = if sighting.pack.is_empty() { &sighting.unit } else { &sighting.pack };
    let stem = source.split(|it: char| !it.is_ascii_alphanumeric()).find(|word| !word.is_empty()).unwrap_or("service");
    let numbered = (2..).map(|number| format!("{stem}-{number}"));
    let mut names = [stem.to_owned()].into_iter().chain(numbered).map(|name| name.to_ascii_lowercase());
    names.find(|name| taken.insert(format!("{name}.default"))).expect("there are enough numbers")
}

/// The pack for `adopt` without one. Of several packs that every node has, the group's name chooses.
///
/// # Errors
/// What the nodes run instead.
pub fn pack_for(group: &str, nodes: &[&str], sightings: &[Sighting]) -> Result<String, String> {
    let is_free = |it: &&Sighting| !it.pack.is_empty() && (it.group.is_empty() || it.group == group);
    let known: Vec<&Sighting> = sightings.iter().filter(is_free).collect();
    let all: BTreeSet<&str> = known.iter().map(|it| it.pack.as_str()).collect();
    let runs = |node: &&str, pack: &str| known.iter().any(|it| it.node == *node && it.pack == pack);
    let mut common: Vec<&str> = all.iter().copied().filter(|pack| nodes.iter().all(|node| runs(node, pack))).collect();
    let service = group.split(['.', '-']).next().unwrap_or_default();
    let is_named = |pack: &&str| pack.split('-').any(|word| word == service);
    if all.iter().any(is_named) {
        common.retain(is_named);
    }
    let [pack] = common[..] else {
        let nodes_of =
            |pack: &str| nodes.iter().copied().filter(|node| runs(node, pack)).collect::<Vec<_>>().join(", ");
        let found: Vec<String> = all.iter().map(|pack| format!("{pack} on {}", nodes_of(pack))).collect();
        return Err(if found.is_empty() {
            "no pack knows what they run".to_owned()
        } else {
            format!("they run {}", found.join("; "))
        });
    };
    match known.iter().find(|it| it.pack == pack && !it.problem.is_empty()) {
        Some(unsure) => Err(format!("the pack {pack} can't tell on {}: {}", unsure.node, unsure.problem)),
        None => Ok(pack.to_owned()),
    }
}
