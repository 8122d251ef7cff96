//! The life of the cluster's certificate authority (CA): its creation, its key's way to each peer, and its rotation.
//!
//! # Invariants
//! - The CA key never enters the log. It goes only to registered peer keys and to an admin who exports it.
//! - A key is on disk before the entry that names it is proposed. Repeating an interrupted call finishes it.

pub mod create;
mod enrol;
pub mod join;
pub mod rotate;
mod upkeep;

use std::time::Duration;

use rollcall_rollout::{Proposal, Reply};
use rollcall_tls::{Authority, UnixTime};
use tokio::time::Instant;
use tonic::{Code, Status};

use crate::consensus::raft::{Consensus, View};
use crate::consensus::storage::KeyError;
use crate::host::environment::is_clock_set;
use crate::messages::convert;

pub use enrol::enrol_peer;
pub use rotate::rotate_after_removals;
pub use upkeep::keep_up;

/// BOUND: one read or write, including an election.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// Reads linearizably, and updates the roster.
pub async fn read(consensus: &Consensus) -> Result<View, Status> {
    let view = consensus.read(Instant::now() + STEP_TIMEOUT).await.map_err(|error| convert::not_read(&error))?;
    consensus.security().follow(&view).await?;
    Ok(view)
}

/// Writes, and waits until this peer's state and roster include the entry.
pub async fn write(consensus: &Consensus, proposal: Proposal) -> Result<Reply, Status> {
    let deadline = Instant::now() + STEP_TIMEOUT;
    let applied = consensus.propose_until(proposal, deadline).await.map_err(|error| convert::not_proposed(&error))?;
    let reply = applied.outcome.map_err(|rejection| convert::refused(&rejection))?;
    let view = consensus.applied().wait_for(applied.revision, deadline).await;
    let behind = || convert::unknown_outcome(format!("done, at revision {}, but this peer lags", applied.revision));
    consensus.security().follow(&view.ok_or_else(behind)?).await?;
    Ok(reply)
}

/// The time for a certificate that leaves this peer.
pub async fn signing_time(consensus: &Consensus) -> Result<UnixTime, Status> {
    let unknown = || convert::retry_later("no_leader", "this peer can't read the leader's clock; try again");
    consensus.read_leader_clock().await.then(|| consensus.security().signing_time()).ok_or_else(unknown)
}

fn refusal(reason: &str, message: impl Into<String>) -> Status {
    convert::problem(Code::FailedPrecondition, reason, message)
}

/// The current CA. If this peer lacks the key, it asks the others first.
pub async fn current(consensus: &Consensus) -> Result<std::sync::Arc<Authority>, Status> {
    let security = consensus.security();
    if security.pin().is_none() {
        return Err(refusal(
            "cluster_is_open",
            "this cluster is open and has no CA; run `rollcall cluster secure` on a peer",
        ));
    }
    consensus.fetch_current_ca_key().await?;
    security.authority().ok_or_else(|| {
        let message = format!("peer {} doesn't have the CA key yet; see `rollcall doctor`", consensus.peer_id());
        convert::retry_later("ca_key_missing", message)
    })
}

/// A CA made with an unset clock would have expired decades ago.
fn check_clock() -> Result<(), Status> {
    let message = "this machine's clock isn't set; correct it, for example with `timedatectl set-ntp true`";
    if is_clock_set() { Ok(()) } else { Err(refusal("clock_not_set", message)) }
}

impl From<KeyError> for Status {
    fn from(error: KeyError) -> Self {
        refusal("key_unusable", error.to_string())
    }
}
