//! Pushes orders to agents. After each state change, the dispatcher:
//!
//! - derives the orders of the affected nodes and sends those that changed,
//! - ends the streams of sessions that the log has closed or replaced,
//! - closes sessions in the log that no longer have a stream.

use std::collections::BTreeSet;
use std::sync::Arc;

use rollcall_ident::{NodeId, PeerId, SessionEpoch};
use rollcall_rollout::{Orders, State, orders_changed, orders_for, sessions_opened};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::close::Closer;
use super::registry::{EndedBy, Hosted, Inner, Registry};
use crate::consensus::raft::{StateWatch, View};
use crate::messages::convert;

/// Keeps the hosted sessions consistent with the replicated state.
#[derive(Clone)]
pub(super) struct Dispatcher {
    me: PeerId,
    registry: Arc<Registry>,
    closer: Closer,
}

impl Dispatcher {
    pub fn new(me: PeerId, registry: Arc<Registry>, closer: Closer) -> Self {
        Self { me, registry, closer }
    }

    /// Handles each new state until the peer stops.
    pub async fn run(self, mut applied: StateWatch, stopping: CancellationToken) {
        let mut view = applied.current();
        let mut unhosted: BTreeSet<_> = view.state.sessions_of(self.me).collect();
        let all = self.registry.lock().hosted.keys().copied().collect();
        self.update_sessions(&view, &all, &mut unhosted);
        loop {
            let next = tokio::select! {
                next = applied.changed() => next,
                () = stopping.cancelled() => None,
            };
            let Some(next) = next else { return };
            unhosted.extend(sessions_opened(&view.state, &next.state, self.me));
            self.update_sessions(&next, &orders_changed(&view.state, &next.state), &mut unhosted);
            view = next;
        }
    }

    /// Updates the sessions of `nodes`. Also checks `unhosted`: sessions that the state assigns to this peer and that
    /// have not yet been seen in the registry.
    fn update_sessions(&self, view: &View, nodes: &BTreeSet<NodeId>, unhosted: &mut BTreeSet<(SessionEpoch, NodeId)>) {
        let mut inner = self.registry.lock();
        for node in nodes {
            update_session(&mut inner, self.me, view, *node);
        }
        unhosted.retain(|(epoch, node)| match stream_status(&inner, *node, *epoch) {
            StreamStatus::Opening => ended_by(&view.state, self.me, *node, *epoch).is_none(),
            StreamStatus::Open => false,
            StreamStatus::Gone => {
                // The last heartbeat is unknown. Counting from now makes the deadlines late, never early.
                self.closer.close(*node, *epoch, Instant::now());
                false
            }
        });
    }

    /// Updates a session that has just opened, which sends its first orders.
    pub fn update_session(&self, view: &View, node: NodeId) {
        update_session(&mut self.registry.lock(), self.me, view, node);
    }
}

fn update_session(inner: &mut Inner, me: PeerId, view: &View, node: NodeId) {
    let Some(hosted) = inner.hosted.get_mut(&node) else { return };
    // Skip a state from before the session opened. Also skip one older than the last state used: the session's own
    // first update races with the dispatcher's loop.
    if view.revision.0 < hosted.epoch.0 || view.revision < hosted.derived_at {
        return;
    }
    hosted.derived_at = view.revision;
    match ended_by(&view.state, me, node, hosted.epoch) {
        None => push(hosted, &view.state, node),
        Some(ended_by) => {
            if let Some(hosted) = inner.hosted.remove(&node) {
                // The stream may already have ended.
                let _ = hosted.end.send(ended_by);
            }
        }
    }
}

fn ended_by(state: &State, me: PeerId, node: NodeId, epoch: SessionEpoch) -> Option<EndedBy> {
    match state.nodes().get(&node).and_then(|node| node.session()) {
        Some(session) if session.epoch == epoch && session.host == me => None,
        Some(session) => Some(EndedBy::Replaced(session.epoch)),
        None => Some(EndedBy::Closed),
    }
}

fn push(hosted: &mut Hosted, state: &State, node: NodeId) {
    let Some(orders) = orders_for(state, node) else { return };
    let is_unchanged = |last: &Orders| {
        last.groups == orders.groups
            && last.machine == orders.machine
            && last.assignments == orders.assignments
            && last.tasks == orders.tasks
            && last.blocks_updaters == orders.blocks_updaters
            && last.feature_level == orders.feature_level
    };
    if !hosted.last.as_ref().is_some_and(is_unchanged) {
        hosted.orders.send_replace(Some(convert::orders(&orders)));
        hosted.last = Some(orders);
    }
}

/// Status of the stream of a session that the state assigns to this peer.
enum StreamStatus {
    Open,
    /// A hello of this node is being proposed, so the session may still be registered.
    Opening,
    Gone,
}

fn stream_status(inner: &Inner, node: NodeId, epoch: SessionEpoch) -> StreamStatus {
    if inner.hosted.get(&node).is_some_and(|hosted| hosted.epoch == epoch) {
        StreamStatus::Open
    } else if inner.opening.contains_key(&node) {
        StreamStatus::Opening
    } else {
        StreamStatus::Gone
    }
}
