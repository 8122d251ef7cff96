//! Tells the ports that a unit has at each start from those that change.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::ops::RangeInclusive;

use crate::tools::site::is_local;

/// The range from which the kernel chooses ports by default.
const USUAL_RANGE: RangeInclusive<u16> = 32768..=60999;

/// Clients and servers of DHCP hold these only while they have an interface to serve.
const DHCP_PORTS: [u16; 4] = [67, 68, 546, 547];

/// The ports that the kernel chooses for a socket that asks for any.
pub(super) struct KernelPorts(RangeInclusive<u16>);

impl KernelPorts {
    pub fn read() -> Self {
        let text = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").unwrap_or_default();
        let mut numbers = text.split_whitespace().filter_map(|word| word.parse().ok());
        Self(numbers.next().zip(numbers.next()).map_or(USUAL_RANGE, |(low, high)| low..=high))
    }

    /// Busy servers often widen the range to include their own ports. For a TCP listener, the kernel then still chooses
    /// ports whose parity differs from that of the range's start.
    pub fn may_have_chosen(&self, tcp_port: u16) -> bool {
        self.0.contains(&tcp_port) && (tcp_port >= *USUAL_RANGE.start() || tcp_port % 2 != self.0.start() % 2)
    }

    /// Programs also choose high ports by themselves.
    pub fn may_move(&self, tcp_port: u16) -> bool {
        tcp_port >= *USUAL_RANGE.start() || self.may_have_chosen(tcp_port)
    }

    /// A client's UDP socket differs from a server's only by its port.
    pub fn is_of_udp_server(&self, port: u16) -> bool {
        port < *USUAL_RANGE.start() && !self.0.contains(&port) && !DHCP_PORTS.contains(&port)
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
    fn high_tcp_port_and_one_that_the_kernel_may_have_chosen_may_move() {
        let ports = [22, 8080, 9091, 40000, 61616];
        assert_eq!(ports.map(|port| KernelPorts(USUAL_RANGE).may_move(port)), [false, false, false, true, true]);
        assert_eq!(ports.map(|port| KernelPorts(1024..=65535).may_move(port)), [false, false, true, true, true]);
    }

    #[test]
    fn only_a_low_udp_port_is_of_a_server() {
        let ports = [514, 68, 8125, 40000, 61616];
        assert_eq!(
            ports.map(|port| KernelPorts(USUAL_RANGE).is_of_udp_server(port)),
            [true, false, true, false, false]
        );
        assert!(!KernelPorts(1024..=65535).is_of_udp_server(8125));
    }
}
