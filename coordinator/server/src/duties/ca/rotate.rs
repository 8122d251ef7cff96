//! Replaces the CA key: at an admin's request, and after a peer's removal.

use std::time::Duration;

use rollcall_rollout::AccessCommand;
use tokio::time::timeout;
use tonic::Status;

use super::{STEP_TIMEOUT, current, read, refusal, signing_time, write};
use crate::consensus::raft::{Consensus, Origin};
use crate::consensus::storage::{KeyError, KeyUse, certificates_of, to_state};

/// BOUND: the back-off after a failed rotation. Each attempt may leave an unused key file.
const RETRY_FIRST: Duration = Duration::from_secs(1);
const RETRY_LAST: Duration = Duration::from_mins(10);

/// Creates the next CA, stores its key on a majority of the voters, and makes it current.
pub async fn rotate(consensus: &Consensus, origin: &Origin) -> Result<(), Status> {
    let security = consensus.security();
    loop {
        let before = read(consensus).await?;
        let previous = current(consensus).await?;
        let next = previous.rotate(signing_time(consensus).await?).map_err(KeyError::from)?;
        security.store_ca_key(next.key().clone()).await?;
        if timeout(STEP_TIMEOUT, consensus.spread_key(KeyUse::Ca, next.pin(), before.revision)).await != Ok(true) {
            let message = "the CA is unchanged, because no majority of the peers stored the new key; each peer must be \
                           running and have run `rollcall-coordinator join` (see `rollcall doctor`)";
            return Err(refusal("ca_key_not_stored", message));
        }
        let command = AccessCommand::RotateCa { previous: to_state(previous.pin()), ca: certificates_of(&next) };
        write(consensus, origin.proposal(command.into())).await?;
        tracing::info!(pin = %next.pin(), "the CA key was replaced");
        // A peer that was removed meanwhile may have the new key.
        if consensus.state().state.access().removed_peers == before.state.access().removed_peers {
            return Ok(());
        }
    }
}

/// A task of the leader. The state records that a rotation is due, so a later leader makes up for a dead one.
pub async fn rotate_after_removals(consensus: Consensus) {
    let origin = Origin::coordinator("a former peer has the CA key");
    let (mut applied, mut authorities) = (consensus.applied(), consensus.security().authorities());
    let mut pause = RETRY_FIRST;
    while authorities.wait_for(Option::is_some).await.is_ok()
        && applied.wait_until(|state| state.access().needs_rotation).await
    {
        let keys = consensus.state().state.access().peer_keys.clone();
        match rotate(&consensus, &origin).await {
            Ok(()) => pause = RETRY_FIRST,
            Err(status) => {
                tracing::warn!(error = status.message(), "could not replace the CA key; retrying");
                // Another peer with a key may complete the majority.
                let _ = timeout(pause, applied.wait_until(|state| state.access().peer_keys != keys)).await;
                pause = (pause * 2).min(RETRY_LAST);
            }
        }
    }
}
