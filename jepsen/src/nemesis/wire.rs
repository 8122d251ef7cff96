//! Manages iptables rules in a machine's network namespace. Each fault has its own chain, so faults do not interfere
//! and the chain's counters show the effect. Loopback traffic is not filtered.

use anyhow::Result;

use crate::hosts::Hosts;

/// The iptables target that drops a packet.
pub const DROP: &[&str] = &["DROP"];

/// Which packets a chain sees.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sees {
    /// Incoming packets.
    Incoming,
    /// Incoming and outgoing packets.
    Both,
}

impl Sees {
    /// The built-in chains that jump to this one, each with its interface option.
    fn hooks(self) -> &'static [[&'static str; 3]] {
        match self {
            Self::Incoming => &[["INPUT", "-i", "eth0"]],
            Self::Both => &[["INPUT", "-i", "eth0"], ["OUTPUT", "-o", "eth0"]],
        }
    }
}

/// A chain that is installed on a machine.
#[derive(Debug)]
pub struct Chain {
    host: String,
    boot: String,
    name: String,
    sees: Sees,
}

impl Chain {
    /// Installs a chain on `host`. Packets that match any of `rules` jump to `target`.
    pub fn put(
        number: usize,
        hosts: &Hosts,
        host: &str,
        sees: Sees,
        rules: &[Vec<String>],
        target: &[&str],
    ) -> Result<Self> {
        let found = hosts.named(host)?;
        let name = format!("rollcall-{number}");
        let chain = Self { host: host.to_owned(), boot: found.machine.boot_id(), name, sees };
        let filter = |arguments: &[&str]| found.in_network(&[&["iptables", "-w"], arguments].concat());
        filter(&["-N", &chain.name])?;
        for rule in rules {
            let rule: Vec<&str> = rule.iter().map(String::as_str).collect();
            filter(&[&["-A", &chain.name], &rule[..], &["-j"], target].concat())?;
        }
        for [hook, flag, interface] in sees.hooks() {
            filter(&["-I", hook, flag, interface, "-j", &chain.name])?;
        }
        Ok(chain)
    }

    /// Removes the chain and returns the number of matched packets, or 0 if the machine has rebooted since.
    pub fn take_out(&self, hosts: &Hosts) -> u64 {
        let Ok(host) = hosts.named(&self.host) else { return 0 };
        if host.machine.boot_id() != self.boot {
            return 0;
        }
        let filter = |arguments: &[&str]| host.in_network(&[&["iptables", "-w"], arguments].concat());
        let listed = filter(&["-L", &self.name, "-v", "-x", "-n"]).unwrap_or_default();
        // If the machine has just stopped, its rules are gone with it.
        for [hook, flag, interface] in self.sees.hooks() {
            let _ = filter(&["-D", hook, flag, interface, "-j", &self.name]);
        }
        let _ = filter(&["-F", &self.name]);
        let _ = filter(&["-X", &self.name]);
        matched(&listed)
    }

    /// The name of the chain's host.
    pub fn host(&self) -> &str {
        &self.host
    }
}

/// Sums the packet counters in `iptables -L -v` output: the first column, after two header lines.
fn matched(listed: &str) -> u64 {
    listed.lines().skip(2).filter_map(|line| line.split_whitespace().next()?.parse::<u64>().ok()).sum()
}

/// A rule that matches packets from `address`.
pub fn from(address: std::net::Ipv4Addr) -> Vec<String> {
    vec!["-s".to_owned(), address.to_string()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_are_added_up() {
        let listed = "Chain rollcall-1 (1 references)\n    pkts      bytes target     prot opt in     out     source\n\
                      \x20     12     1024 DROP       all  --  *      *       10.77.1.2            0.0.0.0/0\n\
                      \x20      3      180 DROP       all  --  *      *       10.77.1.3            0.0.0.0/0\n";
        assert_eq!(matched(listed), 15);
        assert_eq!(matched(""), 0);
    }
}
