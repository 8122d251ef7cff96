//! Records this peer's machine, version and supported feature level in the log.

use std::time::Duration;

use rollcall_ident::{MachineId, NodeName};
use rollcall_rollout::{Command, PeerFacts, Proposal};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::consensus::raft::Consensus;

/// BOUND: timeout of one attempt. Attempts repeat while there is no leader.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Proposes this peer's facts whenever the state has different ones, until `stopping` is cancelled.
pub async fn announce(consensus: Consensus, machine: MachineId, host: Option<NodeName>, stopping: CancellationToken) {
    stopping.run_until_cancelled(keep_facts_current(&consensus, &machine, host)).await;
}

async fn keep_facts_current(consensus: &Consensus, machine: &MachineId, host: Option<NodeName>) {
    let me = consensus.peer_id();
    let mut applied = consensus.applied();
    let mut view = applied.current();
    loop {
        // A peer that is not registered yet, or was removed, proposes nothing.
        let facts = PeerFacts {
            machine_id: machine.public(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            feature_level: rollcall_rollout::known_level(),
        };
        let missing = view.state.peers().get(&me).and_then(|peer| {
            if peer.facts.as_ref() != Some(&facts) {
                return Some(Command::DescribePeer { peer: me, facts });
            }
            let is_new = |host: &&NodeName| view.state.peer_names().get(&me) != Some(*host);
            let host = host.as_ref().filter(is_new).filter(|_| view.state.is_at_serving_level())?;
            Some(Command::NamePeer { peer: me, host: host.clone() })
        });
        if let Some(command) = missing {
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
