//! The peers that a client tries. A login learns further ones while a command runs, such as a watch or the dashboard.

use std::ops::Index;
use std::sync::OnceLock;

use rollcall_ident::Endpoint;

use super::peer::Peer;

/// BOUND: the peers that one process learns. A cluster has about five.
const MAX_LEARNT: usize = 64;

/// A list that only grows, so that an index stays valid.
pub(super) struct KnownPeers(Vec<OnceLock<Peer>>);

impl KnownPeers {
    pub fn new(endpoints: &[Endpoint]) -> Self {
        let named = endpoints.iter().map(|address| OnceLock::from(Peer::new(address)));
        Self(named.chain(std::iter::repeat_with(OnceLock::new).take(MAX_LEARNT)).collect())
    }

    /// Appends the address, unless the list has it or is full.
    pub fn add(&self, address: &Endpoint) {
        for slot in &self.0 {
            if slot.get_or_init(|| Peer::new(address)).address == *address {
                return;
            }
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = &Peer> {
        self.0.iter().map_while(OnceLock::get)
    }

    pub fn len(&self) -> usize {
        self.iter().count()
    }
}

impl Index<usize> for KnownPeers {
    type Output = Peer;

    fn index(&self, index: usize) -> &Peer {
        self.0[index].get().expect("an index is below the length")
    }
}
