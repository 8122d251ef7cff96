//! Converts the agents' answers to the types with which `adopt` and `upgrade` decide.

use rollcall_ident::{StableSort as _, natural_key};
use rollcall_proto::v1;
use rollcall_release::recipes::Pack;
use rollcall_upgrades::adopt::Sighting;
use rollcall_upgrades::{Installed, Inventory, Manager, Successor, Unit};

use crate::Cluster;

/// One node's answer.
#[derive(Debug, Clone)]
pub struct Inspected {
    /// The node's id.
    pub id: String,
    /// The node's name.
    pub name: String,
    /// What its agent has sent.
    pub inventory: v1::Inventory,
}

impl Inspected {
    /// Sorts the answers by their nodes' names, and notes their warnings.
    pub fn all_of(answers: Vec<v1::InspectResponse>, cluster: &impl Cluster) -> Vec<Self> {
        let nodes = answers.into_iter().map(|answer| Self {
            id: answer.node_id,
            name: answer.node_name,
            inventory: answer.inventory.unwrap_or_default(),
        });
        let mut nodes: Vec<Self> = nodes.collect();
        nodes.stable_sort_by_key(|node| natural_key(&node.name));
        let warnings =
            nodes.iter().flat_map(|node| node.inventory.warnings.iter().map(|text| (&*node.name, text.clone())));
        cluster.warn_of(&warnings.collect());
        nodes
    }

    /// Why it gave no inventory.
    pub fn problem(&self) -> Option<String> {
        Some(self.inventory.problem.clone()).filter(|problem| !problem.is_empty())
    }

    /// Why a group can't assign it.
    pub fn obstacle_to_assignment(&self) -> Option<String> {
        const DECLINED: &str =
            "it accepts no assigned services; set `managed = true` in its agent's config, and restart that";
        self.problem().or_else(|| (!self.inventory.managed && !self.inventory.own_service).then(|| DECLINED.to_owned()))
    }

    /// One of the packages that were asked for.
    pub fn package(&self, name: &str) -> Option<&v1::InstalledPackage> {
        self.inventory.packages.iter().find(|package| package.name == name)
    }

    /// Its inventory, or why it gave none.
    pub fn answer(&self) -> Result<Inventory, String> {
        self.problem().map_or(Ok(()), Err)?;
        let inventory = self.inventory.clone();
        let units = inventory.units.into_iter().map(|unit| Unit {
            is_active: unit.state == "active",
            name: unit.name,
            group: unless_empty(unit.group),
            user: unless_empty(unit.user),
            owner: if unit.unpackaged { Some(String::new()) } else { unless_empty(unit.package) },
        });
        Ok(Inventory {
            platform: inventory.platform,
            packages: inventory.packages.into_iter().map(installed).collect(),
            unit_packages: inventory.unit_packages.into_iter().map(installed).collect(),
            units: units.collect(),
            oneshot_units: inventory.oneshot_units,
            outdated_process: unless_empty(inventory.outdated_process),
            stale_units: inventory.stale_units,
            lacks_user: inventory.lacks_user,
        })
    }

    /// Its answer to `discover`, or why it gave none.
    pub fn sightings(&self) -> Result<Vec<Sighting>, String> {
        self.obstacle_to_assignment().map_or(Ok(()), Err)?;
        let discovery = self.inventory.discovery.clone().ok_or("its answer lacks the services")?;
        let sighting = |found: v1::DiscoveredService| Sighting {
            node: self.name.clone(),
            is_only_listed: found.only_listed,
            is_left_to_pacemaker: found.left_to_pacemaker,
            is_enabled: found.enabled,
            unit: found.unit,
            group: found.group,
            package: found.package,
            // A newer agent may know more packs.
            pack: Pack::find(&found.pack).map(|_| found.pack).unwrap_or_default(),
            cluster: found.cluster,
            links: found.links,
            needed_units: found.needed_units,
            started_units: found.started_units,
            problem: found.problem,
            missing_settings: found.missing_settings,
            ports: found.ports,
        };
        Ok(discovery.services.into_iter().map(sighting).collect())
    }
}

fn installed(package: v1::InstalledPackage) -> Installed {
    let successor = Successor { name: package.successor, version: package.successor_version };
    Installed {
        name: package.name,
        version: package.version,
        offered: package.offered,
        available: package.available,
        manager: if package.manager == "dnf" { Manager::Dnf } else { Manager::Apt },
        epochs: package.epochs.into_iter().collect(),
        source_problem: unless_empty(package.source_problem),
        phased: unless_empty(package.phased),
        successor: Some(successor).filter(|successor| !successor.name.is_empty()),
    }
}

fn unless_empty(text: String) -> Option<String> {
    Some(text).filter(|text| !text.is_empty())
}

/// A version of the package that these nodes have, with its manager and any epoch that they know.
pub fn package_version(packages: &[&v1::InstalledPackage], version: &str) -> Option<v1::PackageVersion> {
    let manager = packages.iter().map(|package| &package.manager).max()?.clone();
    let lists_it = |package: &&&v1::InstalledPackage| {
        let mut listed = package.offered.iter().chain(&package.available).chain([&package.version]);
        package.manager == "dnf" && listed.any(|listed| listed == version)
    };
    let version = match packages.iter().find(lists_it) {
        Some(package) => format!("{}:{version}", package.epochs.get(version).unwrap_or(&0)),
        None => version.to_owned(),
    };
    Some(v1::PackageVersion { manager, version })
}
