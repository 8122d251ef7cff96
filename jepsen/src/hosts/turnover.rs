//! Which machines are peers in a run that replaces them, and the record of each change.

use std::collections::BTreeMap;

use anyhow::Result;
use serde::{Deserialize, Serialize};

use crate::hosts::Hosts;

/// The size to which the cluster grows.
pub const PEER_COUNT: usize = 3;

/// The peers that leave: the first one, and then all that the cluster has once that one is replaced.
pub const REPLACED_COUNT: usize = 1 + PEER_COUNT;

/// How far the replacement of the peers has come. It is empty in other runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turnover {
    /// The names of the cluster's peers by id, and thus oldest first.
    pub members: BTreeMap<u64, String>,
    /// The acknowledged changes, in order.
    pub changes: Vec<PeerChange>,
    /// The nodes whose agents found no peer.
    pub stranded: Vec<String>,
    /// Why the replacement has stopped, although no other fault was active.
    pub failed: Option<String>,
}

/// A peer that was added or removed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerChange {
    /// The peer's name.
    pub peer: String,
    /// Whether it has left.
    pub is_removal: bool,
    /// The rollout that was under way when the change began.
    pub rollout: String,
    /// The revision of the read that showed this rollout.
    pub revision: u64,
}

impl Turnover {
    /// The state after `init` on one peer.
    pub fn starting_with(name: &str) -> Self {
        Self { members: BTreeMap::from([(1, name.to_owned())]), ..Self::default() }
    }

    /// The cluster's peers, for a message.
    pub fn member_names(&self) -> String {
        self.members.values().cloned().collect::<Vec<_>>().join(", ")
    }
}

impl Hosts {
    /// Gives clients and faults the first spare machine, which has become a voter.
    pub fn admit_next_spare(&mut self, peer_id: u64) {
        let host = self.spares.remove(0);
        self.turnover.members.insert(peer_id, host.name().to_owned());
        self.peers.push(host);
        self.use_doors_of_peers();
    }

    /// Cuts a peer's power for good, unless it is retired already.
    pub async fn retire(&mut self, name: &str) -> Result<()> {
        let Some(place) = self.peers.iter().position(|peer| peer.name() == name) else { return Ok(()) };
        self.retired.push(self.peers.remove(place));
        self.use_doors_of_peers();
        self.cut_power(name).await.map(drop)
    }

    /// Makes the clients call the current peers, and no other machine.
    pub(super) fn use_doors_of_peers(&self) {
        for door in &self.doors {
            door.set_in_use(self.peers.iter().any(|peer| peer.name() == door.name));
        }
    }
}
