//! Tracks unauthenticated connections by source address, and chooses the one to evict.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The places kept for each peer's address. A peer opens two connections, and may share its machine with an agent.
const KEPT_PER_PEER: usize = 8;

/// Where connections come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// The address of a known peer.
    Peer(IpAddr),
    /// An IPv4 address, or an IPv6 /64 network, of which one machine can use every address.
    Other(IpAddr),
}

impl Source {
    pub fn of(address: IpAddr, peers: &[IpAddr]) -> Self {
        match address.to_canonical() {
            address if peers.contains(&address) => Self::Peer(address),
            IpAddr::V6(address) => Self::Other(Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into()),
            address => Self::Other(address),
        }
    }

    fn kept_places(self) -> usize {
        match self {
            Self::Peer(_) => KEPT_PER_PEER,
            Self::Other(_) => 0,
        }
    }
}

/// One connection's place.
#[derive(Debug, Clone)]
pub struct Place {
    pub source: Source,
    /// Counts up in the order of arrival.
    pub number: u64,
    pub since: Instant,
    pub evicted: CancellationToken,
}

/// A set of places.
#[derive(Debug, Default)]
pub struct Places {
    by_source: BTreeMap<Source, BTreeMap<u64, Place>>,
    count: usize,
}

impl Places {
    pub fn count(&self) -> usize {
        self.count
    }

    pub fn insert(&mut self, place: Place) {
        self.by_source.entry(place.source).or_default().insert(place.number, place);
        self.count += 1;
    }

    /// Does nothing if the place isn't in the set.
    pub fn remove(&mut self, place: &Place) {
        let Some(held) = self.by_source.get_mut(&place.source) else { return };
        self.count -= usize::from(held.remove(&place.number).is_some());
        if held.is_empty() {
            self.by_source.remove(&place.source);
        }
    }

    /// Whether one of the places kept for `source` is free.
    pub fn is_kept_for(&self, source: Source) -> bool {
        self.by_source.get(&source).map_or(0, BTreeMap::len) < source.kept_places()
    }

    /// The oldest place of the source that holds most. Kept places don't count.
    pub fn next_to_evict(&self) -> Option<&Place> {
        let candidates = self.by_source.iter().filter_map(|(source, held)| {
            Some((held.len().checked_sub(source.kept_places() + 1)?, held.values().next()?))
        });
        candidates.max_by_key(|(held, oldest)| (*held, Reverse(oldest.number))).map(|(_, oldest)| oldest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: &str = "10.0.0.1";

    /// Returns the positions of `addresses` in the order of their eviction.
    fn evictions(addresses: &[&str]) -> Vec<u64> {
        let mut places = Places::default();
        for (number, address) in (0..).zip(addresses) {
            let source = Source::of(address.parse().unwrap(), &[PEER.parse().unwrap()]);
            places.insert(Place { source, number, since: Instant::now(), evicted: CancellationToken::new() });
        }
        let evicted = std::iter::from_fn(|| places.next_to_evict().cloned().inspect(|place| places.remove(place)));
        evicted.map(|place| place.number).collect()
    }

    #[test]
    fn oldest_connection_of_the_busiest_source_is_evicted_first() {
        assert_eq!(evictions(&["10.0.0.2", "10.0.0.3", "10.0.0.3", "::ffff:10.0.0.3"]), [1, 2, 0, 3]);
        assert_eq!(evictions(&["fd00:1::1", "fd00:2::1", "fd00:2::2"]), [1, 0, 2]);
    }

    #[test]
    fn places_kept_for_a_peer_are_never_evicted() {
        assert_eq!(evictions(&[PEER, PEER, "10.0.0.2"]), [2]);
        assert_eq!(evictions(&[PEER; KEPT_PER_PEER + 2]), [0, 1]);
    }
}
