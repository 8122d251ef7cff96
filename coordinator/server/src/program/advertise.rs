//! Chooses the address that a peer advertises. `auto` reads the kernel's tables and sends nothing.

use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;

use crate::consensus::storage::ADDRESS_FILE;

/// The value of `advertise` that asks for the machine's address.
pub const AUTO: &str = "auto";

/// Why a peer has no address to advertise.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum AdvertiseError {
    /// The peer listens on a wildcard address and has no `advertise`.
    #[error(
        "the peer listens at {0}, which others can't reach by that name; say how they do with `--advertise HOST:PORT`"
    )]
    Wildcard(SocketAddr),
    /// The machine has only loopback and link-local addresses.
    #[error("`advertise = \"auto\"` found no network address on this machine; set `advertise = \"HOST:PORT\"`")]
    NoAddress,
    /// The default route doesn't single out one address.
    #[error(
        "`advertise = \"auto\"` found several addresses on this machine: {0:?}; set `advertise = \"HOST:PORT\"` to the one \
         that peers and agents reach"
    )]
    Ambiguous(Vec<IpAddr>),
}

/// The address of the peer that listens at `listens`.
pub fn resolve(configured: Option<&str>, listens: SocketAddr, data_dir: &Path) -> Result<String, AdvertiseError> {
    match configured {
        None | Some(AUTO) if !listens.ip().is_unspecified() => Ok(listens.to_string()),
        None => Err(AdvertiseError::Wildcard(listens)),
        Some(AUTO) => {
            let table = |name| fs::read_to_string(format!("/proc/self/net/{name}")).unwrap_or_default();
            let mut addresses = ipv4_addresses(&table("fib_trie"));
            if addresses.is_empty() && listens.is_ipv6() {
                addresses = ipv6_addresses(&table("if_inet6"));
            }
            let last = fs::read_to_string(data_dir.join(ADDRESS_FILE)).unwrap_or_default().parse::<SocketAddr>();
            let chosen = choose(addresses, last.ok().map(|last| last.ip()), &table("route"))?;
            Ok(SocketAddr::new(chosen, listens.port()).to_string())
        }
        Some(address) => Ok(address.to_owned()),
    }
}

/// Stores the address that `auto` chose.
pub fn remember(address: &str, data_dir: &Path) {
    if let Err(error) = crate::consensus::storage::write_atomic(&data_dir.join(ADDRESS_FILE), address.as_bytes()) {
        tracing::warn!(%error, "could not store the advertised address");
    }
}

/// Takes the last choice, else the only address, else the only one in the network of the default route.
fn choose(addresses: Vec<IpAddr>, last: Option<IpAddr>, routes: &str) -> Result<IpAddr, AdvertiseError> {
    let networks = default_networks(routes);
    let is_routed = |address: &IpAddr| match address {
        IpAddr::V4(address) => networks.iter().any(|(network, mask)| address & mask == *network),
        IpAddr::V6(_) => false,
    };
    let routed: Vec<_> = addresses.iter().copied().filter(is_routed).collect();
    match (last.filter(|last| addresses.contains(last)), &addresses[..], &routed[..]) {
        (Some(address), ..) | (_, &[address], _) | (_, _, &[address]) => Ok(address),
        (_, [], _) => Err(AdvertiseError::NoAddress),
        _ => Err(AdvertiseError::Ambiguous(addresses)),
    }
}

fn ipv4_addresses(fib_trie: &str) -> Vec<IpAddr> {
    let leaves = fib_trie.split("|-- ").filter(|leaf| leaf.contains("/32 host LOCAL"));
    let local: BTreeSet<Ipv4Addr> = leaves.filter_map(|leaf| leaf.lines().next()?.parse().ok()).collect();
    local.into_iter().filter(|address| !address.is_loopback() && !address.is_link_local()).map(IpAddr::V4).collect()
}

/// The addresses of global scope that are not temporary.
fn ipv6_addresses(if_inet6: &str) -> Vec<IpAddr> {
    let parse = |line: &str| {
        let [address, _, _, "00", flags, _] = line.split_whitespace().collect::<Vec<_>>()[..] else { return None };
        let is_temporary = u32::from_str_radix(flags, 16).ok()? & 1 == 1;
        (!is_temporary).then_some(IpAddr::V6(Ipv6Addr::from_bits(u128::from_str_radix(address, 16).ok()?)))
    };
    if_inet6.lines().filter_map(parse).collect()
}

/// The networks and masks of the interfaces that have a default route.
fn default_networks(routes: &str) -> Vec<(Ipv4Addr, Ipv4Addr)> {
    let address = |hex: &str| Some(Ipv4Addr::from(u32::from_str_radix(hex, 16).ok()?.to_ne_bytes()));
    let rows = routes.lines().filter_map(|line| {
        let mut fields = line.split_whitespace();
        Some((fields.next()?, address(fields.next()?)?, address(fields.nth(5)?)?))
    });
    let (defaults, others): (Vec<_>, Vec<_>) = rows.partition(|(_, _, mask)| mask.is_unspecified());
    let others = others.into_iter().filter(|(interface, ..)| defaults.iter().any(|(known, ..)| known == interface));
    others.map(|(_, network, mask)| (network, mask)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROUTES: &str = "Iface Destination Gateway Flags RefCnt Use Metric Mask\n\
                          eth0 00000000 0100000A 0003 0 0 0 00000000\n\
                          eth0 0000000A 00000000 0001 0 0 0 00FFFFFF\n\
                          docker0 000011AC 00000000 0001 0 0 0 0000FFFF\n";

    fn chosen(local: &[&str], last: &str, routes: &str) -> Result<String, AdvertiseError> {
        let leaves: String = local.iter().map(|address| format!("  |-- {address}\n     /32 host LOCAL\n")).collect();
        let trie = format!("Main:\n{leaves}  |-- 10.0.0.255\n     /32 link BROADCAST\nLocal:\n{leaves}");
        choose(ipv4_addresses(&trie), last.parse().ok(), routes).map(|address| address.to_string())
    }

    #[test]
    fn auto_takes_the_obvious_address_or_names_the_candidates() {
        assert_eq!(chosen(&["127.0.0.1", "10.0.0.5"], "10.0.0.9", "").unwrap(), "10.0.0.5");
        assert_eq!(chosen(&["172.17.0.1", "10.0.0.5"], "", ROUTES).unwrap(), "10.0.0.5");
        assert_eq!(chosen(&["10.0.0.5", "10.0.0.6"], "10.0.0.6", ROUTES).unwrap(), "10.0.0.6");
        let error = chosen(&["10.0.0.5", "10.0.0.6"], "", ROUTES).unwrap_err().to_string();
        assert!(error.contains("10.0.0.5, 10.0.0.6"), "{error}");
        assert_eq!(chosen(&["127.0.0.1"], "", ""), Err(AdvertiseError::NoAddress));
    }

    #[test]
    fn link_local_and_temporary_ipv6_addresses_are_ignored() {
        let table = "fe800000000000000000000000000001 02 40 20 80 eth0\n\
                     fd000000000000000000000000000002 02 40 00 01 eth0\n\
                     fd000000000000000000000000000003 02 40 00 80 eth0\n";
        assert_eq!(ipv6_addresses(table), ["fd00::3".parse::<IpAddr>().unwrap()]);
    }
}
