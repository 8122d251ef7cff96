//! Tells the ports that a unit has at each start from those that change.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use rollcall_packages::{SteadyUnit, is_unit_among};

use crate::host::process::ListeningPorts;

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

    pub fn of(&self, unit: &SteadyUnit) -> BTreeSet<u16> {
        if is_unit_among(&unit.name, &WITH_CHANGING_PORTS) {
            return BTreeSet::new();
        }
        let mut ports = self.listening.of(&unit.lasting_pids);
        ports.retain(|port| is_fixed(*port, &self.chosen_by_kernel));
        ports
    }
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
    fn port_that_the_kernel_may_have_chosen_is_not_fixed() {
        let ports = [22, 8080, 9091, 40000, 61616];
        assert_eq!(ports.map(|port| is_fixed(port, &USUAL_RANGE)), [true, true, true, false, true]);
        assert_eq!(ports.map(|port| is_fixed(port, &(1024..=65535))), [true, true, false, false, false]);
    }
}
