//! The listeners that the units had before a turn, and which of them have not returned. Any process may own one afterwards.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::Path;

use rollcall_packages::{RunningUnit, Workload, is_unit_among};
use serde::{Deserialize, Serialize};

use super::LOOK_LIMIT;
use super::ports::{KernelPorts, lost_ports};
use crate::host::process::{Listener, Listeners};
use crate::tools::package_worker::{Question, ask};

/// These choose low ports at random, or listen on some only while they lead their cluster.
const WITH_CHANGING_PORTS: [&str; 6] =
    ["ceph-*", "*zookeeper*", "nfs-*", "rpc*", "samba-ad-dc.service", "ypbind.service"];

const TEMPORARY_FOLDERS: [&str; 2] = ["/tmp/", "/var/tmp/"];

/// A word of hexadecimal digits counts as a number from this length on. A UUID has such words.
const SHORTEST_HEX_NUMBER: usize = 4;

/// The maps are by unit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct NotedListeners {
    /// Those of TCP.
    pub ports: BTreeMap<String, BTreeSet<SocketAddr>>,
    udp_ports: BTreeMap<String, BTreeSet<SocketAddr>>,
    /// Each path, and whether the agent saw a file there. A server may rename it, or have other mounts.
    unix_sockets: BTreeMap<String, BTreeMap<String, bool>>,
    /// Those of the units that a boot starts. Such a unit must not end.
    pub started_by_boot: BTreeSet<String>,
}

impl NotedListeners {
    /// Notes the listeners of the steady ones among the units.
    pub fn of(units: &[RunningUnit], listeners: &Listeners) -> Self {
        let kernel_ports = KernelPorts::read();
        let mut noted = Self::default();
        for unit in units.iter().filter(|unit| unit.is_steady && !is_unit_among(&unit.name, &WITH_CHANGING_PORTS)) {
            for listener in listeners.of(&unit.lasting_pids) {
                let name = unit.name.clone();
                match listener {
                    Listener::Tcp(address) => drop(noted.ports.entry(name).or_default().insert(address)),
                    Listener::Udp(address) if kernel_ports.is_of_udp_server(address.port()) => {
                        noted.udp_ports.entry(name).or_default().insert(address);
                    }
                    Listener::Unix(path) if !TEMPORARY_FOLDERS.iter().any(|folder| path.starts_with(folder)) => {
                        let has_file = Path::new(&path).exists();
                        noted.unix_sockets.entry(name).or_default().insert(path, has_file);
                    }
                    Listener::Udp(_) | Listener::Unix(_) => continue,
                }
                if !unit.is_left_off_by_boot {
                    noted.started_by_boot.insert(unit.name.clone());
                }
            }
        }
        noted
    }

    pub fn retain_units(&mut self, is_kept: impl Fn(&String) -> bool) {
        self.ports.retain(|unit, _| is_kept(unit));
        self.udp_ports.retain(|unit, _| is_kept(unit));
        self.unix_sockets.retain(|unit, _| is_kept(unit));
        self.started_by_boot.retain(is_kept);
    }

    pub fn extend(&mut self, others: Self) {
        others.ports.into_iter().for_each(|(unit, ports)| self.ports.entry(unit).or_default().extend(ports));
        others.udp_ports.into_iter().for_each(|(unit, ports)| self.udp_ports.entry(unit).or_default().extend(ports));
        for (unit, paths) in others.unix_sockets {
            self.unix_sockets.entry(unit).or_default().extend(paths);
        }
        self.started_by_boot.extend(others.started_by_boot);
    }

    /// Each listener that has not returned, with its unit and in words. `invocations` are the units' runs at the note.
    ///
    /// # Errors
    /// systemd can't be asked.
    pub async fn lost(&self, invocations: &BTreeMap<String, String>) -> Result<Vec<(&String, String)>, String> {
        let mut lost = Vec::new();
        if *self == Self::default() {
            return Ok(lost);
        }
        let listeners = Listeners::read();
        let (mut tcp, mut udp, mut paths) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        for listener in listeners.all() {
            match listener {
                Listener::Tcp(address) => tcp.insert(address),
                Listener::Udp(address) => udp.insert(address),
                Listener::Unix(path) => paths.insert(path),
            };
        }
        let kernel_ports = KernelPorts::read();
        let mut noted_ports = self.ports.values().flatten();
        let may_have_moved = noted_ports.any(|address| kernel_ports.may_move(address.port()) && !tcp.contains(address));
        let Workload { units, .. } =
            if may_have_moved { ask(Question::Workload, LOOK_LIMIT).await? } else { Workload::default() };
        for (name, ports) in &self.ports {
            let mut required = ports.clone();
            if let Some(unit) = units.iter().find(|unit| unit.name == *name) {
                let is_movable = |own: &Listener| matches!(own, Listener::Tcp(at) if kernel_ports.may_move(at.port()));
                if listeners.of(&unit.lasting_pids).iter().any(is_movable) {
                    required.retain(|address| !kernel_ports.may_move(address.port()));
                } else if invocations.get(name) == Some(&unit.invocation) {
                    // It has not restarted, so that port was for one transfer or one call.
                    required.retain(|address| !kernel_ports.may_have_chosen(address.port()));
                }
            }
            lost.extend(lost_ports(&required, &tcp).into_iter().map(|port| (name, port)));
        }
        for (name, ports) in &self.udp_ports {
            lost.extend(lost_ports(ports, &udp).into_iter().map(|port| (name, format!("UDP {port}"))));
        }
        let shapes: BTreeSet<String> = paths.iter().map(|path| shape_of(path)).collect();
        let shapes_with_file: BTreeSet<String> =
            paths.iter().filter(|path| Path::new(path).exists()).map(|path| shape_of(path)).collect();
        for (name, sockets) in &self.unix_sockets {
            for (path, has_file) in sockets {
                if !(if *has_file { &shapes_with_file } else { &shapes }).contains(&shape_of(path)) {
                    lost.push((name, path.clone()));
                }
            }
        }
        Ok(lost)
    }
}

/// The path without what changes with a start or a version: its numbers, and the random names of `mkdtemp`.
fn shape_of(path: &str) -> String {
    let path = path.strip_prefix("/var/run/").map_or_else(|| path.to_owned(), |rest| format!("/run/{rest}"));
    let mut shape = String::new();
    for run in path.as_bytes().chunk_by(|left, right| left.is_ascii_alphanumeric() == right.is_ascii_alphanumeric()) {
        let is_hex_number = run.len() >= SHORTEST_HEX_NUMBER && run.iter().all(u8::is_ascii_hexdigit);
        let is_random_name = run.iter().any(u8::is_ascii_uppercase) && run.iter().any(u8::is_ascii_lowercase);
        if !is_hex_number && !is_random_name {
            shape.extend(String::from_utf8_lossy(run).chars().filter(|character| !character.is_ascii_digit()));
        }
    }
    shape
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_random_names_in_a_path_may_change() {
        for (before, after, is_same) in [
            ("/run/php/php8.2-fpm.sock", "/run/php/php8.4-fpm.sock", true),
            ("/var/run/apache2/cgisock.99", "/run/apache2/cgisock.10234", true),
            ("/run/docker/libnetwork/3fa9c01b22de.sock", "/run/docker/libnetwork/b07e5d6a41c8.sock", true),
            ("/run/passenger/passenger.aB3xYzq/core", "/run/passenger/passenger.QwErTyu/core", true),
            ("/run/app1.sock", "/run/other1.sock", false),
            ("/run/app/admin.sock", "/run/app/api.sock", false),
        ] {
            assert_eq!(shape_of(before) == shape_of(after), is_same, "{before} {after}");
        }
    }
}
