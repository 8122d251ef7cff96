//! Tells the ports that a unit has at each start from those that change.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::ops::RangeInclusive;

use rollcall_packages::{RunningUnit, is_unit_among};

use crate::host::process::ListeningPorts;
use crate::tools::site::is_local;

/// The range from which the kernel chooses ports by default.
const USUAL_RANGE: RangeInclusive<u16> = 32768..=60999;

/// These choose low ports at random, or listen on some only while they lead their cluster.
const WITH_CHANGING_PORTS: [&str; 6] =
    ["ceph-*", "*zookeeper*", "nfs-*", "rpc*", "samba-ad-dc.service", "ypbind.service"];

/// The machine's ports at one moment.
pub(super) struct FixedPorts {
    listening: ListeningPorts,
    chosen_by_kernel: RangeInclusive<u16>,
}

impl FixedPorts {
    pub fn read() -> Self {
        let text = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").unwrap_or_default();
        let mut numbers = text.split_whitespace().filter_map(|word| word.parse().ok());
        let chosen_by_kernel = numbers.next().zip(numbers.next()).map_or(USUAL_RANGE, |(low, high)| low..=high);
        Self { listening: ListeningPorts::read(), chosen_by_kernel }
    }

    pub fn of(&self, unit: &RunningUnit) -> BTreeSet<SocketAddr> {
        if is_unit_among(&unit.name, &WITH_CHANGING_PORTS) {
            return BTreeSet::new();
        }
        let mut ports = self.listening.of(&unit.lasting_pids);
        ports.retain(|address| is_fixed(address.port(), &self.chosen_by_kernel));
        ports
    }
}

/// Names each port of `noted` that has no listener at the same or a wider address. An address that the machine has
/// lost needs none, because it may be a floating one.
pub(super) fn lost_ports(noted: &BTreeSet<SocketAddr>, listening: &BTreeSet<SocketAddr>) -> Vec<String> {
    let is_back = |address: &SocketAddr| {
        let is_wider = |other: &SocketAddr| other.ip().is_unspecified() && (other.is_ipv6() || address.is_ipv4());
        listening.iter().any(|other| other.port() == address.port() && (other == address || is_wider(other)))
    };
    let is_possible = |address: &SocketAddr| address.ip().is_unspecified() || is_local(address.ip()) != Ok(false);
    let in_words = |address: &SocketAddr| match listening.iter().any(|other| other.port() == address.port()) {
        true => format!("port {} of {}", address.port(), address.ip()),
        false => format!("port {}", address.port()),
    };
    let lost = noted.iter().filter(|address| !is_back(address) && is_possible(address));
    Vec::from_iter(BTreeSet::from_iter(lost.map(in_words)))
}

/// Busy servers often widen the range to include their own ports. For a listener, the kernel then still chooses ports
/// whose parity differs from that of the range's start.
fn is_fixed(port: u16, chosen_by_kernel: &RangeInclusive<u16>) -> bool {
    !chosen_by_kernel.contains(&port) || (port < *USUAL_RANGE.start() && port % 2 == chosen_by_kernel.start() % 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_is_back_at_the_same_or_a_wider_address() {
        let addresses = |text: &str| text.split_whitespace().map(|word| word.parse().unwrap()).collect();
        for (noted, listening, expected) in [
            ("127.0.0.2:53", "127.0.0.53:53", "port 53 of 127.0.0.2"),
            ("0.0.0.0:5432", "127.0.0.1:5432", "port 5432 of 0.0.0.0"),
            ("0.0.0.0:80 [::]:80", "", "port 80"),
            ("127.0.0.2:53 0.0.0.0:80", "0.0.0.0:53 [::]:80", ""),
            ("203.0.113.77:53", "", ""),
        ] {
            assert_eq!(lost_ports(&addresses(noted), &addresses(listening)).concat(), expected, "{noted}");
        }
    }

    #[test]
    fn port_that_the_kernel_may_have_chosen_is_not_fixed() {
        let ports = [22, 8080, 9091, 40000, 61616];
        assert_eq!(ports.map(|port| is_fixed(port, &USUAL_RANGE)), [true, true, true, false, true]);
        assert_eq!(ports.map(|port| is_fixed(port, &(1024..=65535))), [true, true, false, false, false]);
    }
}
