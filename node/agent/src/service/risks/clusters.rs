//! Finds the members of other clusters that no group guards, and the further units of those that one does.

use std::collections::BTreeMap;

use rollcall_ident::Risk;
use rollcall_packages::{RunningUnit, Workload, is_unit_among};

use super::{Answer, FoundRisk, LIMIT, Search, is_left_to_pacemaker, state_of};
use crate::host::process::Exit;
use crate::host::systemd::is_running;
use crate::service::built_in_script::{Script, run_as_server, run_for_unit};
use crate::tools::package_worker::{Question, ask};

const IS_ALONE: &str = include_str!("is-alone.sh");

const CEPH: &str = "Ceph";
const PACEMAKER: &str = "Pacemaker";
const VAULT: &str = "Vault";

/// It serves Pacemaker and Proxmox alike, and is no member by itself.
const COROSYNC: &str = "corosync.service";

/// A kind of cluster.
pub(super) struct Cluster {
    pub name: &'static str,
    /// The patterns of a member's units. A group on one of them guards all on its machine.
    units: &'static [&'static str],
}

static CLUSTERS: [Cluster; 7] = [
    Cluster {
        name: "Kubernetes",
        units: &["kubelet*", "k3s.service", "k3s-agent.service", "rke2-*", "k0s*", "snap.microk8s.daemon-kubelite*"],
    },
    Cluster { name: "Nomad", units: &["nomad.service", "nomad-server.service", "nomad-client.service"] },
    Cluster { name: "Swarm", units: &["docker.service", "snap.docker.dockerd.service"] },
    Cluster {
        name: CEPH,
        units: &["ceph-mon@*", "ceph-osd@*", "ceph-mds@*", "ceph-*@mon.*", "ceph-*@osd.*", "ceph-*@mds.*"],
    },
    Cluster { name: PACEMAKER, units: &["pacemaker.service", "pacemaker_remote.service", COROSYNC] },
    Cluster {
        name: "Proxmox",
        units: &["pve-cluster.service", "pve-ha-lrm.service", "pve-ha-crm.service", "pvedaemon.service", COROSYNC],
    },
    Cluster { name: VAULT, units: &["vault.service", "vault-server.service", "openbao.service"] },
];

impl Cluster {
    /// Those of which these units make the machine a member.
    pub fn all_among(units: &[RunningUnit]) -> impl Iterator<Item = &'static Self> {
        CLUSTERS.iter().filter(|cluster| cluster.main_unit(units).is_some())
    }

    fn main_unit<'a>(&self, units: &'a [RunningUnit]) -> Option<&'a RunningUnit> {
        let mut patterns = self.units.iter().filter(|pattern| **pattern != COROSYNC);
        patterns.find_map(|pattern| units.iter().find(|unit| is_unit_among(&unit.name, &[pattern])))
    }

    /// A group has one unit on each machine, and a machine may have many OSDs. So any unit of Ceph will do.
    fn is_guarded_by(&self, unit: &str) -> bool {
        is_unit_among(unit, self.units) || (self.name == CEPH && unit.starts_with("ceph-"))
    }

    /// The units that make up the member. Those that Pacemaker starts are among them.
    async fn member_units<'a>(&self, units: &'a [RunningUnit]) -> Result<Vec<&'a RunningUnit>, String> {
        let mut members = Vec::new();
        for unit in units {
            if is_unit_among(&unit.name, self.units) || (self.name == PACEMAKER && is_left_to_pacemaker(unit).await?) {
                members.push(unit);
            }
        }
        Ok(members)
    }
}

/// For each further unit of a guarded member, those of the `guarded_units` that guard it.
///
/// # Errors
/// systemd can't be asked.
pub(crate) async fn guards_of_further_units(guarded_units: &[String]) -> Result<BTreeMap<String, Vec<String>>, String> {
    let guards_of = |cluster: &Cluster| -> Vec<String> {
        guarded_units.iter().filter(|unit| cluster.is_guarded_by(unit)).cloned().collect()
    };
    let mut guards: BTreeMap<String, Vec<String>> = BTreeMap::new();
    if !is_running() || CLUSTERS.iter().all(|cluster| guards_of(cluster).is_empty()) {
        return Ok(guards);
    }
    let Workload { units, .. } = ask(Question::Workload, LIMIT).await?;
    for cluster in CLUSTERS.iter().filter(|cluster| !guards_of(cluster).is_empty()) {
        for unit in cluster.member_units(&units).await? {
            if !guarded_units.contains(&unit.name) {
                guards.entry(unit.name.clone()).or_default().extend(guards_of(cluster));
            }
        }
    }
    Ok(guards)
}

impl Search {
    pub(super) async fn unguarded_member(&self, cluster: &Cluster, units: &[RunningUnit]) -> Answer {
        let Some(main) = cluster.main_unit(units) else { return Ok(Vec::new()) };
        let mut members = cluster.member_units(units).await?;
        let is_guarded = self.guarded_units.iter().any(|unit| cluster.is_guarded_by(unit));
        if is_guarded {
            members = self.in_groups_without_guard(members).await?;
        }
        let Some(subject) = members.first().map(|first| if is_guarded { *first } else { main }) else {
            return Ok(Vec::new());
        };
        if self.is_alone(cluster, main).await? {
            return Ok(Vec::new());
        }
        let name = &subject.name;
        let cause = format!("{name} may be part of a {} cluster, and nothing checks or drains it", cluster.name);
        let has_group = self.node.group_of(&state_of(name).await?).is_some();
        let of_whole_machine =
            units.iter().find(|unit| cluster.name == CEPH && !has_group && unit.name == "ceph-crash.service");
        let remedy = self.command_to_guard(of_whole_machine.unwrap_or(subject), "--check COMMAND").await?;
        Ok(vec![self.with_units(FoundRisk::new(Risk::UnguardedCluster, name, cause, remedy), &members).await?])
    }

    /// The upgrade of such a group would restart its unit, and drain no other group.
    async fn in_groups_without_guard<'a>(&self, units: Vec<&'a RunningUnit>) -> Result<Vec<&'a RunningUnit>, String> {
        let mut found = Vec::new();
        for unit in units {
            if !self.guarded_units.contains(&unit.name) && self.node.group_of(&state_of(&unit.name).await?).is_some() {
                found.push(unit);
            }
        }
        Ok(found)
    }

    async fn is_alone(&self, cluster: &Cluster, unit: &RunningUnit) -> Result<bool, String> {
        let state = state_of(&unit.name).await?;
        // Only Vault's question runs the server's own program. The others may need root's keys.
        let asked = match cluster.name {
            VAULT => run_as_server(&self.node, "generic", IS_ALONE, &state).await,
            _ => run_for_unit(&self.node, "generic", Script::Text(IS_ALONE), &state, None).await,
        };
        Ok(asked.is_ok_and(|end| end.exit == Exit::Code(0)))
    }
}
