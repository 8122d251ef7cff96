//! Says what becomes of each service that the nodes have found: how it is adopted, or why it is not.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{is_machine_daemon, is_only_listed, is_template_instance};

use super::grouping::{Partners, Sighting, partners_among};

/// The pack for any package.
const GENERIC: &str = "generic";

/// The pack whose handover interrupts the clients if no standby takes over.
const KEEPALIVED: &str = "keepalived";

/// Linux chooses a port from here on for a server that asks for any, so it changes with a restart.
const FIRST_EPHEMERAL_PORT: u32 = 32768;

/// A group that exists.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExistingGroup {
    /// Its full name.
    pub name: String,
    /// Its pack, if a member has reported one.
    pub pack: Option<String>,
    /// The units that its members were adopted with.
    pub units: BTreeSet<String>,
    /// How many members it has.
    pub member_count: usize,
}

/// Units of no group that belong together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cluster {
    /// Its members, in the order of their nodes.
    pub members: Vec<Sighting>,
    /// The arguments of `rollcall adopt`, or why there are none.
    pub adoption: Result<Vec<String>, NotAdopted>,
}

/// Why `discover` does not adopt some units.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotAdopted {
    /// A group would tie unrelated machines to one budget.
    #[error("it is a usual daemon of every machine")]
    MachineDaemon,
    /// The upgrade of a group would restart it.
    #[error("a patch only lists it, but an upgrade would restart it")]
    OnlyListed,
    /// This other unit decides where it runs.
    #[error("{0} starts and stops it")]
    StartedBy(String),
    /// A start by the agent could add a second server on the same data.
    #[error("it is disabled on a machine with Pacemaker, which may start and stop it")]
    Pacemaker,
    /// Instances with other names may be its cluster, and a group of one would go down beside them.
    #[error("it is an instance of a template without a pack, so its partners are unknown")]
    TemplateInstance,
    /// The user has said so.
    #[error("--exclude names it")]
    Excluded,
    /// Its cluster or its group is unknown.
    #[error("{0}")]
    Unknown(String),
    /// No single command can adopt it.
    #[error("{0}")]
    Unsupported(String),
}

impl NotAdopted {
    /// The name of the reason, if it needs no person.
    #[must_use]
    pub fn left_to_patch(&self) -> Option<&'static str> {
        match self {
            Self::MachineDaemon => Some("machine_daemon"),
            Self::OnlyListed => Some("only_listed"),
            Self::StartedBy(_) => Some("started_by_other"),
            Self::Pacemaker => Some("pacemaker"),
            Self::TemplateInstance => Some("template_instance"),
            Self::Excluded => Some("excluded"),
            Self::Unknown(_) | Self::Unsupported(_) => None,
        }
    }
}

impl Cluster {
    /// What `--exclude` compares with: its units, packages, pack and group.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let of_members = self.members.iter().flat_map(|member| [&member.unit, &member.package, &member.pack]);
        let names = of_members.chain(self.adoption.iter().map(|arguments| &arguments[0]));
        let names = names.filter(|name| !name.is_empty());
        names.flat_map(|name| [name.as_str(), name.trim_end_matches(".service").trim_end_matches(".default")])
    }
}

/// The clusters with members that no group has. It never splits or merges the existing groups.
#[must_use]
pub fn clusters_among(sightings: &[Sighting], groups: &[ExistingGroup]) -> Vec<Cluster> {
    let mut estate = Estate::of(sightings, groups);
    let (started, others): (Vec<_>, Vec<_>) =
        sightings.iter().partition(|sighting| sighting.group.is_empty() && estate.starter_of(sighting).is_some());
    let all = partners_among(others.into_iter()).into_iter().chain(partners_among(started.into_iter()));
    let cluster = |partners: Partners<'_>| Cluster {
        adoption: estate.adoption_of(&partners),
        members: partners.members.into_iter().cloned().collect(),
    };
    all.map(cluster).collect()
}

/// All that was found, and the groups.
struct Estate<'a> {
    groups: &'a [ExistingGroup],
    by_node: BTreeMap<&'a str, Vec<&'a Sighting>>,
    by_group: BTreeMap<&'a str, Vec<&'a Sighting>>,
    /// For each pack, a node with a unit of no group about which it can't tell.
    unsure: BTreeMap<&'a str, &'a str>,
    /// The last number of a new group's name, by its stem.
    last_numbers: BTreeMap<String, u32>,
}

impl<'a> Estate<'a> {
    fn of(sightings: &'a [Sighting], groups: &'a [ExistingGroup]) -> Self {
        let by_group = groups.iter().map(|group| (group.name.as_str(), Vec::new())).collect();
        let unsure = sightings.iter().filter(|sighting| sighting.group.is_empty() && !sighting.problem.is_empty());
        let unsure = unsure.map(|sighting| (sighting.pack.as_str(), sighting.node.as_str())).collect();
        let mut estate = Self { groups, by_node: BTreeMap::new(), by_group, unsure, last_numbers: BTreeMap::new() };
        for sighting in sightings {
            estate.by_node.entry(&sighting.node).or_default().push(sighting);
            estate.by_group.entry(&sighting.group).or_default().push(sighting);
        }
        estate
    }

    fn neighbours_of(&self, sighting: &Sighting) -> impl Iterator<Item = &'a Sighting> {
        self.by_node[sighting.node.as_str()].iter().copied().filter(|other| other.unit != sighting.unit)
    }

    fn starter_of(&self, sighting: &Sighting) -> Option<&'a Sighting> {
        self.neighbours_of(sighting).find(|other| other.started_units.contains(&sighting.unit))
    }

    fn adoption_of(&mut self, partners: &Partners<'_>) -> Result<Vec<String>, NotAdopted> {
        let members = &partners.members[..];
        let first = members[0];
        self.check_adoptable(members)?;
        let nodes = node_list(members);
        let group = self.group_for(partners).map_err(|doubt| {
            NotAdopted::Unknown(format!("{doubt}; to choose its group, run `rollcall adopt GROUP --nodes {nodes}`"))
        })?;
        if first.pack.is_empty() && members.len() == 1 && group.is_none() && is_template_instance(&first.unit) {
            return Err(NotAdopted::TemplateInstance);
        }
        if first.pack == KEEPALIVED && members.len() == 1 && group.is_none() {
            return Err(NotAdopted::Unsupported(format!(
                "no standby was found; start it, or run `rollcall adopt GROUP --nodes {nodes} --pack {KEEPALIVED} --set accept=no-successor`"
            )));
        }
        let name = group.clone().unwrap_or_else(|| self.free_name(first));
        let mut arguments = vec![name, "--nodes".to_owned(), nodes];
        let mut add = |option: &str, value: &str| arguments.extend([option.to_owned(), value.to_owned()]);
        match (&group, first.pack.as_str()) {
            (Some(_), _) => {}
            (None, "") => {
                if !first.package.is_empty() {
                    add("--package", &first.package);
                }
                lasting_port(members).into_iter().for_each(|port| add("--set", &format!("listen_port={port}")));
            }
            (None, pack) => add("--pack", pack),
        }
        let has_twin = |member: &&Sighting| self.neighbours_of(member).any(|other| other.package == member.package);
        if first.pack.is_empty() || members.iter().any(has_twin) {
            if members.iter().any(|member| member.unit != first.unit) {
                let why = "its units have different names; adopt its machines one by one, with --unit";
                return Err(NotAdopted::Unsupported(why.to_owned()));
            }
            add("--unit", &first.unit);
        }
        // An operator may have removed a unit that the earlier members need.
        let known = group.map(|group| self.needed_units(&self.by_group[group.as_str()])).unwrap_or_default();
        self.needed_units(members).difference(&known).for_each(|unit| add("--needs", unit));
        Ok(arguments)
    }

    fn check_adoptable(&self, members: &[&Sighting]) -> Result<(), NotAdopted> {
        let first = members[0];
        let unsupported = |why: &str| Err(NotAdopted::Unsupported(why.to_owned()));
        if let Some(starter) = self.starter_of(first) {
            Err(NotAdopted::StartedBy(starter.unit.clone()))
        } else if is_machine_daemon(&first.unit) {
            Err(NotAdopted::MachineDaemon)
        } else if members.iter().any(|member| member.is_left_to_pacemaker) {
            Err(NotAdopted::Pacemaker)
        } else if members.iter().all(|member| member.is_only_listed) {
            Err(NotAdopted::OnlyListed)
        } else if let Some(Sighting { node, .. }) = members.iter().find(|member| member.is_only_listed) {
            unsupported(&format!("on {node}, {}; adopt it yourself to agree to that", NotAdopted::OnlyListed))
        } else if !first.problem.is_empty() {
            Err(NotAdopted::Unknown(doubt_of_pack(members)))
        } else if let Some(other) = self.unsure.get(first.pack.as_str()).filter(|_| !first.links.is_empty()) {
            Err(NotAdopted::Unknown(format!(
                "{other} can't tell, and may be its partner; --nodes can leave {other} out"
            )))
        } else if members.iter().map(|member| &member.node).collect::<BTreeSet<_>>().len() < members.len() {
            unsupported("a machine has several of its members, but a group has one on each machine")
        } else if first.pack.is_empty() && first.package.is_empty() && !members.iter().all(|member| member.is_enabled) {
            unsupported(
                "no package has its unit, which is not known to be enabled; enable it, or see `rollcall deploy --help`",
            )
        } else {
            Ok(())
        }
    }

    /// The group whose budget they must share, or why that is unknown. A new group would go down beside it.
    fn group_for(&self, partners: &Partners<'_>) -> Result<Option<String>, String> {
        let first = partners.members[0];
        let has_unit =
            |group: &&ExistingGroup| partners.members.iter().any(|member| group.units.contains(&member.unit));
        let may_fit = |group: &&ExistingGroup| {
            group.pack.as_ref().is_none_or(|pack| pack == GENERIC || *pack == first.pack || pack.starts_with("./"))
        };
        let alike = self.groups.iter().filter(has_unit).filter(may_fit);
        let mut names = partners.groups.clone();
        if first.pack.is_empty() {
            names.extend(alike.clone().map(|group| group.name.as_str()));
        }
        let is_generic = |group: &ExistingGroup| group.pack.as_deref() == Some(GENERIC);
        match Vec::from_iter(names)[..] {
            [] => alike.clone().find_map(|group| self.doubt_about(group, first)).map_or(Ok(None), Err),
            // A user's pack may count on one cluster in its group.
            [name] if first.is_recognized() || alike.clone().all(is_generic) => Ok(Some(name.to_owned())),
            ref several => Err(format!("it may belong to {}", several.join(" or "))),
        }
    }

    /// Why it is unknown whether the group has a partner of `newcomer`.
    fn doubt_about(&self, group: &ExistingGroup, newcomer: &Sighting) -> Option<String> {
        let name = &group.name;
        let members = &self.by_group[name.as_str()];
        if let Some(Sighting { node, problem, .. }) = members.iter().find(|member| !member.problem.is_empty()) {
            return Some(format!("it may belong to {name}, whose member {node} can't tell: {problem}"));
        }
        // Any member names the cluster, but each has its own links.
        let needed_count = if newcomer.links.is_empty() { 1 } else { group.member_count.max(1) };
        (members.len() < needed_count)
            .then(|| format!("it may belong to {name}, of which a member is down or does not tell"))
    }

    /// A needed unit may get no group, so its own needs count too.
    fn needed_units(&self, members: &[&Sighting]) -> BTreeSet<String> {
        let mut units = BTreeSet::new();
        for member in members {
            let direct = [&member.needed_units[..], &member.started_units].concat();
            let needed = self.neighbours_of(member).filter(|other| direct.contains(&other.unit));
            units.extend(needed.flat_map(|other| other.needed_units.clone()));
            units.extend(direct);
        }
        units.retain(|unit| !is_only_listed(unit));
        units
    }

    /// `redis` for the pack `redis-cluster`, and `redis-2` if that is taken.
    fn free_name(&mut self, sighting: &Sighting) -> String {
        let source = if sighting.pack.is_empty() { &sighting.unit } else { &sighting.pack };
        let mut words = source.split(|letter: char| !letter.is_ascii_alphanumeric());
        let stem = words.find(|word| !word.is_empty()).unwrap_or("service").to_ascii_lowercase();
        let number = self.last_numbers.entry(stem.clone()).or_default();
        loop {
            *number += 1;
            let name = if *number == 1 { stem.clone() } else { format!("{stem}-{number}") };
            if !self.by_group.contains_key(format!("{name}.default").as_str()) {
                return name;
            }
        }
    }
}

fn node_list(members: &[&Sighting]) -> String {
    members.iter().map(|member| member.node.as_str()).collect::<Vec<_>>().join(",")
}

/// Why the pack can't tell, with the command that gives it the settings which it lacks.
fn doubt_of_pack(members: &[&Sighting]) -> String {
    let Sighting { pack, problem, missing_settings, .. } = members[0];
    let doubt = format!("the pack {pack} can't tell its cluster: {problem}");
    if missing_settings.is_empty() {
        return doubt;
    }
    let (group, nodes) = (pack.split('-').next().unwrap_or_default(), node_list(members));
    format!(
        "{doubt}; fill in the login, and for the machines of one cluster run `rollcall adopt {group} --nodes {nodes} --pack {pack} --set {}`",
        missing_settings.join(" --set ")
    )
}

/// A port on which all members listen, also after a restart.
fn lasting_port(members: &[&Sighting]) -> Option<u32> {
    let is_common = |port: &u32| members.iter().all(|member| member.ports.contains(port));
    members[0].ports.iter().copied().filter(is_common).find(|port| members.len() > 1 || *port < FIRST_EPHEMERAL_PORT)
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
    if common.len() > 1 {
        // These packs came later, and must not make a command ambiguous that has worked without them.
        common.retain(|pack| !["keepalived", "mariadb", "redis"].contains(pack));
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
