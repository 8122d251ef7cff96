//! Adds peers to a running cluster, and cleans up after the loss of its first ones.

use tokio::time::sleep;

use super::{Operator, POLL_INTERVAL};
use crate::schedule::Fault;

/// BOUND: attempts to add one peer. Many go to a peer that has no cluster yet.
const ADD_TRIES: usize = 40;

/// BOUND: the time for an agent to find a peer after the faults. It covers an election, a reboot and several rounds
/// over its addresses.
const RETURNS_WITHIN_MS: u64 = 40_000;

impl Operator {
    /// Adds the peers that the cluster has started without. A repeat resumes what a fault has interrupted.
    pub(super) async fn add_peers(&mut self) {
        for peer in self.setup.first_peers()..self.setup.peers {
            if !self.add_peer_with_retries(peer).await {
                return;
            }
        }
        self.control.has_grown.set(true);
    }

    async fn add_peer_with_retries(&mut self, peer: usize) -> bool {
        for _ in 0..ADD_TRIES {
            if self.caller.add_peer(peer).await {
                return true;
            }
            sleep(POLL_INTERVAL).await;
        }
        false
    }

    /// Switches the first peers off, if the cluster can spare them.
    pub(super) fn lose_first_peers(&mut self) {
        if self.control.has_grown.get() {
            self.caller.lost_peers = self.setup.first_peers();
            self.control.faults.borrow_mut().push(Fault::LoseFirstPeers);
        }
    }

    /// Completes the growth, or else waits for the agents and removes the lost peers.
    pub(super) async fn finish_growth(&mut self) {
        if !self.control.has_grown.get() {
            self.add_peers().await;
        }
        if self.caller.lost_peers > 0 {
            self.bring_agents_back().await;
        }
        for peer in 0..self.caller.lost_peers {
            while !self.caller.remove_peer(peer).await && self.caller.is_member(peer).await != Some(false) {
                self.wait(format!("the removal of p{}", peer + 1)).await;
            }
        }
    }

    /// Waits until each agent has had a session. One that stays away gets an address, if the judge excuses it.
    async fn bring_agents_back(&mut self) {
        let mut deadline_ms = Some(self.judge.now_ms() + RETURNS_WITHIN_MS);
        let nodes = 0..self.setup.nodes + self.setup.plain_nodes;
        let mut missing: Vec<_> = nodes.map(|node| (node, format!("n{}", node + 1))).collect();
        while let Some((_, first)) = missing.first() {
            self.wait(format!("{first} to find a peer")).await;
            missing.retain(|(_, name)| !self.judge.stranded(|stranded| stranded.is_back(name)));
            if deadline_ms.take_if(|at_ms| *at_ms <= self.judge.now_ms()).is_none() {
                continue;
            }
            for (node, name) in &missing {
                match self.judge.stranded(|stranded| stranded.check_missing(name)) {
                    Some(violation) => self.judge.report(violation),
                    None => self.control.faults.borrow_mut().push(Fault::ConfigurePeers { node: *node }),
                }
            }
        }
    }
}
