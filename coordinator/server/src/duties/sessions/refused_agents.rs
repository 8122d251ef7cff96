//! Remembers the agents that this peer has refused as too old, so that `doctor` can name them. The log has no trace of a
//! refused hello.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rollcall_ident::NodeName;
use tokio::time::Instant;

use crate::host::mutex::lock;

/// A refused agent tries the next peer every 30 s, so each of five peers hears it twice within this time.
const REMEMBERED_FOR: Duration = Duration::from_mins(5);

/// BOUND: the remembered agents. `doctor` names only a few.
const MAX_REMEMBERED: usize = 1_000;

/// When each agent was last refused. Clones share it.
#[derive(Clone, Default)]
pub struct RefusedAgents(Arc<Mutex<BTreeMap<NodeName, Instant>>>);

impl RefusedAgents {
    pub(super) fn note(&self, node: NodeName) {
        let mut refused = lock(&self.0);
        if refused.len() < MAX_REMEMBERED || refused.contains_key(&node) {
            refused.insert(node, Instant::now());
        }
    }

    /// The agents that were refused recently. The others are forgotten.
    pub fn recent(&self) -> Vec<NodeName> {
        let mut refused = lock(&self.0);
        refused.retain(|_, at| at.elapsed() < REMEMBERED_FOR);
        refused.keys().cloned().collect()
    }
}
