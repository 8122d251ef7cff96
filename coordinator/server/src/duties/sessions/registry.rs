//! The sessions that this peer hosts, by node.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rollcall_ident::{NodeId, Revision, SessionEpoch};
use rollcall_proto::v1;
use rollcall_rollout::Orders;
use tokio::sync::{oneshot, watch};

/// Why the peer ends a session whose stream still works.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum EndedBy {
    /// The node has opened a newer session.
    Replaced(SessionEpoch),
    /// The log closed the session, because this peer was unreachable or the node was removed.
    Closed,
    /// This peer is disconnected from its cluster.
    Disconnected,
}

/// One hosted session.
pub(super) struct Hosted {
    pub epoch: SessionEpoch,
    /// Sends orders to the agent.
    pub orders: watch::Sender<Option<v1::Orders>>,
    /// The orders that were sent last.
    pub last: Option<Orders>,
    /// The revision that the orders were last derived from.
    pub derived_at: Revision,
    /// Ends the session.
    pub end: oneshot::Sender<EndedBy>,
}

/// The sessions that this peer hosts.
#[derive(Default)]
pub(super) struct Registry {
    inner: Mutex<Inner>,
}

#[derive(Default)]
pub(super) struct Inner {
    pub hosted: BTreeMap<NodeId, Hosted>,
    /// The number of hellos being proposed for each node. The dispatcher does not close the sessions of these nodes.
    pub opening: BTreeMap<NodeId, usize>,
}

impl Registry {
    pub fn count(&self) -> usize {
        self.lock().hosted.len()
    }

    pub fn lock(&self) -> MutexGuard<'_, Inner> {
        // Poisoning is harmless: no critical section leaves the maps inconsistent.
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Marks `node` as opening a session until the guard is dropped.
    pub fn opening(&self, node: NodeId) -> Opening<'_> {
        *self.lock().opening.entry(node).or_default() += 1;
        Opening { registry: self, node }
    }

    /// Registers a session. If the node already has one here, the older of the two ends.
    pub fn host(&self, node: NodeId, session: Hosted) {
        let mut inner = self.lock();
        let (older, newer) = match inner.hosted.remove(&node) {
            None => (None, session),
            Some(other) if other.epoch < session.epoch => (Some(other), session),
            Some(other) => (Some(session), other),
        };
        if let Some(older) = older {
            // The stream may already have ended.
            let _ = older.end.send(EndedBy::Replaced(newer.epoch));
        }
        inner.hosted.insert(node, newer);
    }

    /// Ends all sessions, because this peer is disconnected from its cluster.
    pub fn end_all(&self) {
        for (_, hosted) in std::mem::take(&mut self.lock().hosted) {
            // The stream may already have ended.
            let _ = hosted.end.send(EndedBy::Disconnected);
        }
    }

    /// Removes a session whose stream has ended.
    pub fn forget(&self, node: NodeId, epoch: SessionEpoch) {
        let mut inner = self.lock();
        if inner.hosted.get(&node).is_some_and(|hosted| hosted.epoch == epoch) {
            inner.hosted.remove(&node);
        }
    }
}

/// See [`Registry::opening`].
pub(super) struct Opening<'a> {
    registry: &'a Registry,
    node: NodeId,
}

impl Drop for Opening<'_> {
    fn drop(&mut self) {
        let mut inner = self.registry.lock();
        if let Some(count) = inner.opening.get_mut(&self.node) {
            *count -= 1;
            if *count == 0 {
                inner.opening.remove(&self.node);
            }
        }
    }
}
