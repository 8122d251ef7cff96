//! Finds the members of other clusters, and the guests, that no group guards.

use rollcall_ident::Risk;
use rollcall_packages::{RunningUnit, is_unit_among};

use super::{FoundRisk, Search};
use crate::host::process::Exit;
use crate::service::built_in_script::{Script, run_as_server, run_for_unit};

const IS_ALONE: &str = include_str!("is-alone.sh");

const CEPH: &str = "Ceph";
const PACEMAKER: &str = "Pacemaker";
const VAULT: &str = "Vault";

/// Each kind of cluster, with the patterns of its members' units. A group on one of them guards all on its machine.
const CLUSTERS: [(&str, &[&str]); 7] = [
    (
        "Kubernetes",
        &["kubelet*", "k3s.service", "k3s-agent.service", "rke2-*", "k0s*", "snap.microk8s.daemon-kubelite*"],
    ),
    ("Nomad", &["nomad.service", "nomad-server.service", "nomad-client.service"]),
    ("Swarm", &["docker.service", "snap.docker.dockerd.service"]),
    (CEPH, &["ceph-mon@*", "ceph-osd@*", "ceph-mds@*", "ceph-*@mon.*", "ceph-*@osd.*", "ceph-*@mds.*"]),
    (PACEMAKER, &["pacemaker.service", "pacemaker_remote.service", "corosync.service"]),
    ("Proxmox", &["pve-cluster.service", "pve-ha-lrm.service", "pve-ha-crm.service", "pvedaemon.service"]),
    (VAULT, &["vault.service", "vault-server.service", "openbao.service"]),
];

/// It serves Pacemaker and Proxmox alike, and is no member by itself.
const COROSYNC: &str = "corosync.service";

/// A group on one of these units guards the machine's guests.
const MANAGERS_OF_GUESTS: [&str; 10] = [
    "libvirt*",
    "virtqemud*",
    "virtlxcd*",
    "pve*",
    "lxc*",
    "*lxd*",
    "incus*",
    "*nova-compute*",
    "nomad*",
    "pacemaker*",
];

impl Search<'_> {
    fn is_guarded(&self, patterns: &[&str]) -> bool {
        self.guarded_units.iter().any(|unit| is_unit_among(unit, patterns))
    }

    pub(super) async fn unguarded_clusters(&mut self, units: &[RunningUnit]) -> Vec<FoundRisk> {
        let mut risks = Vec::new();
        for (cluster, patterns) in CLUSTERS {
            let is_member = |unit: &&RunningUnit| unit.name != COROSYNC && is_unit_among(&unit.name, patterns);
            let first = patterns
                .iter()
                .find_map(|it| units.iter().filter(is_member).find(|unit| is_unit_among(&unit.name, &[it])));
            // A group has one unit on each machine, and a machine may have many OSDs.
            let is_guarded = self.is_guarded(patterns) || (cluster == CEPH && self.is_guarded(&["ceph-*"]));
            let Some(first) = first.filter(|_| !is_guarded) else { continue };
            let Ok(state) = self.bus.peek(&first.name).await else { continue };
            // Only Vault's question runs the server's own program. The others may need root's keys.
            let asked = match cluster {
                VAULT => run_as_server(self.node, "generic", IS_ALONE, &state).await,
                _ => run_for_unit(self.node, "generic", Script::Text(IS_ALONE), &state, None).await,
            };
            if asked.is_ok_and(|end| end.exit == Exit::Code(0)) {
                continue;
            }
            let name = &first.name;
            let cause = format!("{name} may be part of a {cluster} cluster, and nothing checks or drains it");
            let of_whole_machine = units.iter().find(|unit| cluster == CEPH && unit.name == "ceph-crash.service");
            let remedy = match self.node.group_of(&state) {
                Some(group) => format!("run `rollcall upgrade {group} --check COMMAND`"),
                None => self.adoption_of(of_whole_machine.unwrap_or(first), "--check COMMAND").await,
            };
            let mut members: Vec<&RunningUnit> =
                units.iter().filter(|unit| is_unit_among(&unit.name, patterns)).collect();
            if cluster == PACEMAKER {
                for unit in units {
                    members.extend(self.is_left_to_pacemaker(unit).await.then_some(unit));
                }
            }
            risks.push(self.with_units(FoundRisk::new(Risk::UnguardedCluster, name, cause, remedy), &members).await);
        }
        risks
    }

    pub(super) async fn unguarded_guests(&mut self, kinds: &[String], units: &[RunningUnit]) -> Option<FoundRisk> {
        let kind = kinds.first().filter(|_| !self.is_guarded(&MANAGERS_OF_GUESTS))?;
        let remedy = match units.iter().find(|unit| is_unit_among(&unit.name, &MANAGERS_OF_GUESTS)) {
            Some(manager) => self.adoption_of(manager, "--drain COMMAND").await,
            None => "stop them, or adopt the unit that manages them with `--drain COMMAND`".to_owned(),
        };
        let cause = format!("{} guests are running, and nothing checks or drains them", kinds.join(" and "));
        Some(FoundRisk::new(Risk::RunningGuests, kind, cause, remedy))
    }
}
