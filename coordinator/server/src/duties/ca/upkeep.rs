//! Keeps a peer's roster, CA key, time and connections in line with the state.

use std::time::Duration;

use rollcall_rollout::{AccessCommand, Proposal, State};
use tokio::time::sleep;
use tonic::Status;

use super::{current, write};
use crate::consensus::raft::Consensus;
use crate::consensus::storage::{KeyError, to_state};
use crate::host::environment::simulated;

/// The pause after a failed attempt to fetch the CA key or to write.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Runs until the peer stops. A peer that can't store its roster stops, or it would keep trusting removed peers.
pub async fn keep_up(consensus: Consensus) {
    if simulated().is_some() {
        return;
    }
    tokio::select! {
        ended = follow_state(&consensus) => ended.unwrap_or_else(|error| consensus.fail(error.to_string())),
        () = complete_keys(&consensus) => {}
        () = keep_connected(&consensus) => {}
        () = follow_leader_clock(&consensus) => {}
    }
}

async fn follow_state(consensus: &Consensus) -> Result<(), KeyError> {
    let mut applied = consensus.applied();
    loop {
        consensus.security().follow(&applied.current()).await?;
        if applied.changed().await.is_none() {
            return Ok(());
        }
    }
}

/// What this peer still has to do for its keys.
enum Due {
    /// A restored peer registers its new key.
    RegisterKey(rollcall_ident::KeyId),
    FetchCaKey,
    /// Tells the cluster that this peer has the current CA key.
    Report(Box<AccessCommand>),
}

fn due(consensus: &Consensus, state: &State) -> Option<Due> {
    let (security, access, me) = (consensus.security(), state.access(), consensus.peer_id());
    let pin = access.ca.as_ref()?.pin;
    let registered = access.peer_keys.get(&me).copied();
    let key = security.registered_key().map(to_state).or(registered)?;
    if registered != Some(key) {
        return (security.roster().is_provisional && state.peers().keys().eq([&me])).then_some(Due::RegisterKey(key));
    }
    if security.authority().is_none_or(|authority| to_state(authority.pin()) != pin) {
        return Some(Due::FetchCaKey);
    }
    (access.keys.get(&key)?.ca_pin != pin)
        .then(|| Due::Report(AccessCommand::NoteCaFollowed { pin, keys: vec![key] }.into()))
}

async fn complete_keys(consensus: &Consensus) {
    let mut applied = consensus.applied();
    while applied.wait_until(|state| due(consensus, state).is_some()).await {
        if let Err(status) = do_due(consensus).await {
            tracing::debug!(error = status.message(), "could not complete this peer's keys; retrying");
            sleep(RETRY_PAUSE).await;
        }
    }
}

async fn do_due(consensus: &Consensus) -> Result<(), Status> {
    let (security, view) = (consensus.security(), consensus.state());
    security.follow(&view).await?;
    let command = match due(consensus, &view.state) {
        None => return Ok(()),
        Some(Due::FetchCaKey) if security.authority().is_some() => return Err(Status::unavailable("the state lags")),
        Some(Due::FetchCaKey) => return current(consensus).await.map(drop),
        Some(Due::RegisterKey(key)) => AccessCommand::SetPeerKey { peer: consensus.peer_id(), key },
        Some(Due::Report(command)) => *command,
    };
    write(consensus, Proposal::internal(command.into())).await.map(drop)
}

/// Followers otherwise first connect to each other for an election, when the dead leader's agents fill their ports.
async fn keep_connected(consensus: &Consensus) {
    let (mut leadership, mut authorities) = (consensus.leadership(), consensus.security().authorities());
    loop {
        consensus.connect_to_peers().await;
        tokio::select! {
            Ok(()) = leadership.changed() => {}
            Ok(()) = authorities.changed() => {}
            () = consensus.security().peer_connected() => {}
        }
    }
}

/// Reads the clock of each new leader.
async fn follow_leader_clock(consensus: &Consensus) {
    let (mut leadership, mut authorities) = (consensus.leadership(), consensus.security().authorities());
    loop {
        let has_leader = leadership.borrow_and_update().is_some();
        let has_failed = has_leader && !consensus.read_leader_clock().await;
        tokio::select! {
            Ok(()) = leadership.changed() => {}
            Ok(()) = authorities.changed() => {}
            () = sleep(RETRY_PAUSE), if has_failed => {}
            else => return,
        }
    }
}
