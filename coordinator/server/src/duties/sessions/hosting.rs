//! Accepts sessions while this peer is connected to its cluster. After a start or a reconnection, the peer first closes
//! its previous sessions in the log.

use std::time::Duration;

use rollcall_ident::{Millis, SessionEpoch};
use rollcall_rollout::{Command, Proposal, State};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::connectivity::{self, LeaderContact};
use super::hub::Hub;
use crate::consensus::raft::Consensus;

/// BOUND: timeout of one linearizable read.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Delay between attempts. A change of leader ends it early.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Publishes the hub whenever this peer can host sessions, until `stopping` is cancelled.
pub(super) async fn host_while_connected(
    mut running: watch::Receiver<Option<Consensus>>,
    publish: watch::Sender<Option<Hub>>,
    contact: LeaderContact,
    stopping: CancellationToken,
) {
    let host = async {
        let Ok(Some(consensus)) = running.wait_for(Option::is_some).await.map(|running| running.clone()) else {
            return;
        };
        if !consensus.applied().wait_until(State::is_at_serving_level).await {
            return;
        }
        orphan_earlier_sessions(&consensus, || {}).await;
        let hub = Hub::start(consensus.clone(), &stopping);
        loop {
            publish.send_replace(Some(hub.clone()));
            connectivity::lost(&consensus, &contact).await;
            tracing::warn!("this peer is disconnected from its cluster; sending its agents to other peers");
            publish.send_replace(None);
            // End all streams before each attempt, because a session may have opened since the last one.
            orphan_earlier_sessions(&consensus, || hub.registry.end_all()).await;
        }
    };
    tokio::select! {
        () = host => {}
        () = stopping.cancelled() => {}
    }
    // Keep `publish` alive, so its receivers keep waiting until the peer stops.
    stopping.cancelled().await;
}

/// ORDER: this completes before any new session opens, so it closes only previous sessions.
async fn orphan_earlier_sessions(consensus: &Consensus, before_each_try: impl Fn()) {
    let mut leadership = consensus.leadership();
    loop {
        leadership.mark_unchanged();
        before_each_try();
        match try_to_orphan(consensus).await {
            Ok(()) => return,
            Err(error) => tracing::debug!(error, "could not close this peer's previous sessions; retrying"),
        }
        tokio::select! {
            () = sleep(RETRY_DELAY) => {}
            changed = leadership.changed() => if changed.is_err() {
                // Consensus has shut down. Never return, so the hub is not published.
                std::future::pending::<()>().await;
            },
        }
    }
}

async fn try_to_orphan(consensus: &Consensus) -> Result<(), String> {
    let host = consensus.peer_id();
    let view = consensus.read(Instant::now() + READ_TIMEOUT).await.map_err(|error| error.to_string())?;
    if !view.state.session_hosts().contains(&host) {
        return Ok(());
    }
    // Their last heartbeats are unknown. Counting from now makes the deadlines late, never early.
    let command = Command::OrphanSessions { host, silent_for: Millis(0), up_to: SessionEpoch(view.revision.0) };
    let answer = consensus.propose(Proposal::internal(command)).await.map_err(|error| error.to_string())?;
    answer.outcome.map(drop).map_err(|rejection| rejection.to_string())
}
