//! Publishes leader changes from openraft, and starts and stops cluster time.
//!
//! A newly elected peer counts as leader only after it has applied the first entry of its term. Its state then includes
//! everything that earlier leaders committed.

use std::sync::Arc;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::alias::WatchReceiverOf;
use rollcall_ident::PeerId;
use tokio::sync::watch;
use tokio::time::Instant;

use super::clock::ClusterClock;
use crate::consensus::raft::api::Leadership;
use crate::consensus::storage::AppliedState;
use crate::consensus::storage::types::{Raft, TypeConfig};
use crate::host::environment::monotonic;

/// Watches until openraft has stopped.
pub async fn watch_leadership(
    raft: Raft,
    mut applied: watch::Receiver<AppliedState>,
    clock: Arc<ClusterClock>,
    publish: watch::Sender<Option<Leadership>>,
) {
    let mut metrics = raft.server_metrics();
    loop {
        // Cloned at once: openraft can't publish while it is borrowed.
        let now = metrics.borrow_and_update().clone();
        let awaits_first_entry = update(&now, &applied.borrow_and_update().clone(), &clock, &publish);
        let changed = async {
            if awaits_first_entry {
                tokio::select! {
                    changed = leader_changed(&mut metrics, &now) => changed,
                    changed = applied.changed() => changed.is_ok(),
                }
            } else {
                leader_changed(&mut metrics, &now).await
            }
        };
        if !changed.await {
            clock.stop();
            publish.send_replace(None);
            return;
        }
    }
}

/// Waits until the vote, this peer's role or the leader differs from `before`. On a follower, the metrics also change with
/// each message of the leader. Returns `false` once openraft has stopped.
async fn leader_changed(
    metrics: &mut WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>,
    before: &RaftServerMetrics<TypeConfig>,
) -> bool {
    while metrics.changed().await.is_ok() {
        let now = metrics.borrow_and_update();
        if (now.vote, now.state, now.current_leader) != (before.vote, before.state, before.current_leader) {
            return true;
        }
    }
    false
}

/// Publishes the current leader. Returns whether this peer is elected but hasn't applied its first entry.
fn update(
    metrics: &RaftServerMetrics<TypeConfig>,
    applied: &AppliedState,
    clock: &ClusterClock,
    publish: &watch::Sender<Option<Leadership>>,
) -> bool {
    let term = metrics.vote.leader_id.term;
    let elected = metrics.state == ServerState::Leader && metrics.current_leader == Some(metrics.id);
    let first_entry_applied = applied.last_applied.is_some_and(|last| last.leader_id.term == term);
    let next = match metrics.current_leader {
        Some(leader) if leader != metrics.id => Some((PeerId(leader), false)),
        Some(leader) if elected && first_entry_applied => Some((PeerId(leader), true)),
        _ => None,
    };
    let before = *publish.borrow();
    if before.map(|before| (before.peer, before.is_me, before.term)) != next.map(|(peer, is_me)| (peer, is_me, term)) {
        let since = Instant::now();
        if next.is_some_and(|(_, is_me)| is_me) {
            clock.start(applied.state.clock(), monotonic());
        } else {
            clock.stop();
        }
        let leadership = next.map(|(peer, is_me)| Leadership { peer, is_me, term, since });
        match leadership {
            Some(Leadership { peer, is_me, term, .. }) => {
                tracing::info!(peer = peer.0, is_me, term, "a peer leads");
            }
            None => tracing::info!("no leader is known"),
        }
        publish.send_replace(leadership);
    }
    elected && !first_entry_applied
}
