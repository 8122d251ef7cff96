//! Converts between the API and the types with which `adopt` and `upgrade` decide.

use rollcall_ident::GroupName;
use rollcall_proto::v1;
use rollcall_release::recipes::Pack;
use rollcall_upgrades::adopt::Sighting;
use rollcall_upgrades::{Agent, Form, Installed, Inventory, Manager, Refusal, Successor, Unit};

use super::Inspected;
use crate::app::App;
use crate::args::{ListArgs, ReadArgs};
use crate::commands::{cluster, node};
use crate::failure::Failure;

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::Failed(refusal.to_string())
    }
}

impl Inspected {
    /// Its inventory, or why it gave none.
    pub fn answer(&self) -> Result<Inventory, String> {
        self.problem().map_or(Ok(()), Err)?;
        let inventory = self.inventory.clone();
        let units = inventory.units.into_iter().map(|unit| Unit {
            is_active: unit.state == "active",
            name: unit.name,
            group: unless_empty(unit.group),
            user: unless_empty(unit.user),
        });
        Ok(Inventory {
            platform: inventory.platform,
            packages: inventory.packages.into_iter().map(installed).collect(),
            unit_packages: inventory.unit_packages.into_iter().map(installed).collect(),
            units: units.collect(),
            outdated_process: unless_empty(inventory.outdated_process),
            stale_units: inventory.stale_units,
            lacks_user: inventory.lacks_user,
        })
    }
}

impl Inspected {
    /// Its answer to `discover`, or why it gave none.
    pub fn sightings(&self) -> Result<Vec<Sighting>, String> {
        self.obstacle_to_assignment().map_or(Ok(()), Err)?;
        let discovery = self.inventory.discovery.clone().ok_or("its agent or its peer is older than 0.5")?;
        let sighting = |v1::DiscoveredService { unit, package, pack, cluster, problem, ports, group }| Sighting {
            node: self.name.clone(),
            unit,
            group,
            package,
            // A newer agent may know more packs.
            pack: Pack::find(&pack).map(|_| pack).unwrap_or_default(),
            cluster,
            problem,
            ports,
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
        manager: match package.manager.as_str() {
            "apt" => Some(Manager::Apt),
            "dnf" => Some(Manager::Dnf),
            _ => None,
        },
        epochs: package.epochs.into_iter().collect(),
        source_problem: unless_empty(package.source_problem),
        phased: unless_empty(package.phased),
        successor: Some(successor).filter(|successor| !successor.name.is_empty()),
    }
}

fn unless_empty(text: String) -> Option<String> {
    Some(text).filter(|text| !text.is_empty())
}

/// The form that the cluster and the agents of these nodes can use. A node without an answer is a member of `group`.
pub async fn usable_form(group: &GroupName, nodes: &[Inspected], app: &App) -> Result<Form, Failure> {
    let level = cluster::fetch_status(&ReadArgs::default(), app).await?.feature_level;
    let mut members = Vec::new();
    if nodes.iter().any(|node| node.problem().is_some()) {
        members = node::fetch_all(Some(group), &ListArgs::default(), app).await?.items;
    }
    let agents = nodes.iter().map(|node| {
        let member = members.iter().find(|member| member.node_id == node.id);
        let agent = match node.problem() {
            None => Agent::Answered(&node.inventory.platform),
            Some(_) => Agent::LastSeen(member.and_then(|member| member.agent_version.as_deref()).unwrap_or_default()),
        };
        (node.name.as_str(), agent)
    });
    Ok(Form::for_cluster(level, agents))
}
