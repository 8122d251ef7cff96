//! Closes the sessions of peers that no longer respond.

use std::time::Duration;

use rollcall_ident::{Millis, PeerId, SessionEpoch};
use rollcall_rollout::Command;
use tokio::time::sleep;

use crate::consensus::proposals::propose;
use crate::consensus::raft::Consensus;

/// BOUND: how long a peer may be silent before its sessions are closed. It equals an agent's heartbeat timeout. A new
/// leader waits this long before its first check, so every session gets the full timeout.
const HOST_TIMEOUT: Duration = Duration::from_secs(5);

/// Interval between checks. A check that finds nothing writes nothing to the log.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Checks the peers that host sessions, while this peer is the leader.
pub(super) async fn run(consensus: Consensus) {
    sleep(HOST_TIMEOUT).await;
    loop {
        let hosts = consensus.state().state.session_hosts();
        for host in hosts {
            let Some(silent_for) = silent_for(&consensus, host) else { continue };
            tracing::warn!(peer = host.0, silent_ms = silent_for.0, "a peer is not responding; closing its sessions");
            let up_to = SessionEpoch(consensus.state().revision.0);
            // If the proposal fails, the next check retries it.
            propose(&consensus, Command::OrphanSessions { host, silent_for, up_to }).await;
        }
        sleep(CHECK_INTERVAL).await;
    }
}

/// Returns how long `host` has been silent, if that exceeds the timeout. A removed peer always counts as silent.
fn silent_for(consensus: &Consensus, host: PeerId) -> Option<Millis> {
    if host == consensus.peer_id() {
        return None;
    }
    let limit = u64::try_from(HOST_TIMEOUT.as_millis()).unwrap_or(u64::MAX);
    let members = consensus.members_here();
    let member = members.iter().find(|member| member.peer == host);
    // `None`: the peer is not a member, or has not responded to this leader, which has led for longer than the timeout.
    let silent_ms = member.and_then(|member| member.last_heard_ms).unwrap_or(limit + 1);
    (silent_ms > limit).then_some(Millis(silent_ms))
}
