//! R27: an agent finds the cluster again when the peers that it has started with are lost.
//!
//! The check sees which agents run, where they have a session, and when faults are active. It never looks at the
//! addresses that an agent has or is sent. It excuses an agent that was off or cut off between the growth and the loss.

use std::collections::BTreeMap;

use super::Violation;

/// BOUND: an agent that was within reach of the grown cluster for this long has no excuse. A session can seem open for
/// 7 s after its peer was cut off, and for 4 s more after its connection broke.
const LEARNS_WITHIN_MS: u64 = 12_000;

/// BOUND: how long after its end a fault explains that an agent has no session.
const AFTERMATH_MS: u64 = 20_000;

/// The agents' contact with the cluster.
#[derive(Default)]
pub struct Stranded {
    /// The address at which each node has its session.
    sessions: BTreeMap<String, String>,
    /// How long each node was within reach between the growth and the loss.
    within_reach_ms: BTreeMap<String, u64>,
    disturbed_until_ms: u64,
    lost_addresses: Vec<String>,
}

impl Stranded {
    /// Records a session with the peer at `address`.
    pub fn connected(&mut self, node: &str, address: &str) {
        self.sessions.insert(node.to_owned(), address.to_owned());
    }

    /// Records that a node has no session.
    pub fn disconnected(&mut self, node: &str) {
        self.sessions.remove(node);
    }

    /// Records that some fault is active.
    pub fn disturbed(&mut self, now_ms: u64) {
        self.disturbed_until_ms = now_ms + AFTERMATH_MS;
    }

    /// Records that an agent has run. It was within reach if it had a session, or if no fault kept it from having one.
    pub fn ran_after_growth(&mut self, node: &str, for_ms: u64, now_ms: u64) {
        let is_within_reach = self.sessions.contains_key(node) || now_ms >= self.disturbed_until_ms;
        if is_within_reach && self.lost_addresses.is_empty() {
            *self.within_reach_ms.entry(node.to_owned()).or_default() += for_ms;
        }
    }

    /// Records that the peers at these addresses are gone for good.
    pub fn lost(&mut self, addresses: Vec<String>) {
        self.lost_addresses = addresses;
    }

    /// Whether a node has a session with a peer that is left.
    #[must_use]
    pub fn is_back(&self, node: &str) -> bool {
        self.sessions.get(node).is_some_and(|address| !self.lost_addresses.contains(address))
    }

    /// Checks that a node which has not come back has an excuse.
    #[must_use]
    pub fn check_missing(&self, node: &str) -> Option<Violation> {
        let seconds = self.within_reach_ms.get(node).filter(|time_ms| **time_ms >= LEARNS_WITHIN_MS)? / 1_000;
        let what = format!("{node} is stranded, although the grown cluster could reach it for {seconds} s");
        Some(Violation::new("R27", what))
    }
}
