//! Tells the receivers of a lost quorum once it is back. Without a quorum, nothing can be logged or sent.
//!
//! Every peer notes since when it has no leader, but only the one that leads afterwards reports it. A follower can't tell a
//! lost quorum from its own absence.

use std::time::Duration;

use rollcall_ident::Millis;
use rollcall_rollout::{Command, NotifyCommand};
use tokio::time::{Instant, sleep};

use crate::consensus::proposals::{RETRY_DELAY, propose};
use crate::consensus::raft::Consensus;
use crate::host::environment::wall_clock;

/// A shorter time without a leader is an election.
const SHORTEST_LOSS: Duration = Duration::from_secs(5);

/// BOUND: one attempt to confirm the quorum.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs on every peer until consensus stops. It does nothing before the cluster has a receiver.
pub(super) async fn run(consensus: Consensus) {
    let started_at = wall_clock();
    if !consensus.applied().wait_until(|state| !state.receivers().is_empty()).await {
        return;
    }
    // If a peer leads right after its start, the others could elect nobody without it.
    let has_restarted = consensus.state().state.receivers().values().any(|it| it.added_at.wall_time < started_at);
    // ORDER: the state may lack the turn before the log is applied, and the turn may end soon afterwards.
    let was_planned = is_only_peer_in_turn(&consensus);
    if has_restarted && leads_once_quorum_is_back(&consensus).await && !was_planned && !is_only_peer_in_turn(&consensus)
    {
        report(&consensus, None).await;
    }
    while wait_for_loss(&consensus).await {
        let lost_at = Instant::now();
        if leads_once_quorum_is_back(&consensus).await && lost_at.elapsed() >= SHORTEST_LOSS {
            report(&consensus, Some(Millis::from_secs(lost_at.elapsed().as_secs()))).await;
        }
    }
}

/// A cluster of one peer has no quorum during each restart or reboot that it has granted itself.
fn is_only_peer_in_turn(consensus: &Consensus) -> bool {
    let state = consensus.state().state;
    state.peers().len() == 1 && state.is_peer_in_turn(consensus.peer_id())
}

/// Waits until this peer knows no leader with a majority. Returns false if consensus has stopped.
async fn wait_for_loss(consensus: &Consensus) -> bool {
    let mut leadership = consensus.leadership();
    let mut lost_term = consensus.lost_term();
    while consensus.active_leader().is_some() {
        let changed = tokio::select! {
            changed = leadership.changed() => changed,
            changed = lost_term.changed() => changed,
        };
        if changed.is_err() {
            return false;
        }
    }
    true
}

/// Waits until a majority confirms a leader, and returns whether that is this peer. A peer that has just started believes in
/// its last leader, so only a read proves a quorum.
async fn leads_once_quorum_is_back(consensus: &Consensus) -> bool {
    loop {
        if consensus.read(Instant::now() + READ_TIMEOUT).await.is_ok()
            && let Some(leader) = consensus.active_leader()
        {
            return leader.is_me;
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn report(consensus: &Consensus, lasted: Option<Millis>) {
    let is_wanted = || !consensus.state().state.receivers().is_empty();
    let note = Command::Notify(Box::new(NotifyCommand::NoteQuorumLost { lasted }));
    while is_wanted() && propose(consensus, note.clone()).await.is_none() {}
}
