//! Records this peer's machine, version and supported feature level in the log.

use std::time::Duration;

use rollcall_ident::MachineId;
use rollcall_rollout::{Command, PeerFacts, Proposal};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::raft::Consensus;

/// BOUND: timeout of one attempt. Attempts repeat while there is no leader.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Proposes this peer's facts whenever the state has different ones, until `stopping` is cancelled.
pub async fn announce(consensus: Consensus, machine: MachineId, stopping: CancellationToken) {
    stopping.run_until_cancelled(keep_facts_current(&consensus, &machine)).await;
}

async fn keep_facts_current(consensus: &Consensus, machine: &MachineId) {
    let me = consensus.peer_id();
    let mut applied = consensus.applied();
    let mut view = applied.current();
    loop {
        // A single peer raises the level at once, so a new cluster never logs the unhashed machine id.
        let level =
            if view.state.peers().len() == 1 { rollcall_rollout::known_level() } else { view.state.feature_level() };
        // A peer that is not registered yet, or was removed, proposes nothing.
        let facts = PeerFacts {
            machine_id: machine.told_at(level),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            feature_level: rollcall_rollout::known_level(),
        };
        let is_missing = view.state.peers().get(&me).is_some_and(|peer| peer.facts.as_ref() != Some(&facts));
        if is_missing {
            let command = Command::DescribePeer { peer: me, facts };
            match consensus.propose_until(Proposal::internal(command), Instant::now() + ATTEMPT_TIMEOUT).await {
                Ok(outcome) => {
                    let Some(seen) = applied.wait_for(outcome.revision, Instant::now() + ATTEMPT_TIMEOUT).await else {
                        continue;
                    };
                    view = seen;
                    continue;
                }
                Err(error) => tracing::debug!(%error, "could not record this peer's machine and version; retrying"),
            }
            sleep(RETRY_DELAY).await;
            view = applied.current();
            continue;
        }
        match applied.changed().await {
            Some(next) => view = next,
            None => return,
        }
    }
}
