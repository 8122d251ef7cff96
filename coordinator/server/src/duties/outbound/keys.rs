//! Gives each peer the keys that decrypt the destinations in the state.
//!
//! In a secure cluster each destination has a key of its own, so a peer that was removed can't read a later one.
//! ORDER: a majority of the voters stores a key before the entry that names it is proposed.

use std::collections::BTreeSet;
use std::time::Duration;

use rollcall_rollout::{SealingKeyId, SecurityMode, State};
use rollcall_tls::{KeyId, PrivateKey};
use tokio::time::timeout;
use tonic::{Code, Status};

use crate::consensus::raft::{Consensus, View};
use crate::consensus::storage::{KeyError, KeyUse};
use crate::consensus::tls::SealingKey;
use crate::messages::convert;

/// The pause before a peer asks again for a key that no other peer has given it.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The key for a new or changed destination.
///
/// # Errors
/// The peers don't have one key, or can't store it.
pub async fn new_key(consensus: &Consensus, view: &View) -> Result<SealingKey, Status> {
    if view.state.access().mode == SecurityMode::Open {
        return key_of_open_cluster(consensus).await;
    }
    let key = PrivateKey::generate().map_err(KeyError::from)?;
    consensus.security().store_shared_key(KeyUse::Sealing, key.clone()).await?;
    if !consensus.spread_key(KeyUse::Sealing, key.id(), view.revision).await {
        consensus.security().remove_sealing_key(key.id()).await?;
        return Err(refusal(
            "no majority of the peers has stored the key that encrypts the secret; see `rollcall doctor`".to_owned(),
        ));
    }
    Ok(SealingKey::shared(&key))
}

async fn key_of_open_cluster(consensus: &Consensus) -> Result<SealingKey, Status> {
    const ADVICE: &str = "put the output of `openssl rand -hex 32` into a file with mode 0600, the same on every peer, \
                          and name it as `notify_key_file` in their configs; or run `rollcall cluster secure`";
    let Some(key) = consensus.security().file_sealing_key().await? else {
        return Err(refusal(format!("an open cluster needs a key that encrypts the secret: {ADVICE}")));
    };
    match consensus.survey_sealing_keys(&[key.id]).await.into_iter().find(|(_, missing)| !missing.is_empty()) {
        Some((peer, _)) => Err(refusal(format!("peer {peer} lacks the key of peer {}: {ADVICE}", consensus.peer_id()))),
        None => Ok(key),
    }
}

fn refusal(message: String) -> Status {
    convert::problem(Code::FailedPrecondition, "sealing_key_missing", message)
}

/// Reads a key. If this peer lacks a shared one, it asks the others first.
///
/// # Errors
/// The key's file can't be read.
pub async fn load_key(consensus: &Consensus, id: SealingKeyId) -> Result<Option<SealingKey>, KeyError> {
    match (consensus.security().sealing_key(id).await?, id) {
        (None, SealingKeyId::Shared(shared)) => {
            consensus.fetch_key(KeyUse::Sealing, KeyId(shared.0)).await?;
            consensus.security().sealing_key(id).await
        }
        (key, _) => Ok(key),
    }
}

fn shared_keys(state: &State) -> BTreeSet<rollcall_ident::KeyId> {
    let of_alertmanager = state.alerting().connection.iter().filter_map(|it| Some(it.sealed_header.as_ref()?.0));
    let of_pings = state.schedules().values().filter_map(|schedule| Some(schedule.ping.as_ref()?.url.key));
    let keys =
        state.receivers().values().map(|receiver| receiver.subscription.key).chain(of_alertmanager).chain(of_pings);
    let shared = keys.filter_map(|key| match key {
        SealingKeyId::Shared(id) => Some(id),
        SealingKeyId::File(_) => None,
    });
    shared.collect()
}

/// Fetches the keys that this peer lacks, and deletes those that the state no longer names. Runs on every peer.
pub async fn keep_keys(consensus: Consensus) {
    let (mut applied, mut known) = (consensus.applied(), BTreeSet::<rollcall_ident::KeyId>::new());
    loop {
        let needed = shared_keys(&applied.current().state);
        for id in known.difference(&needed) {
            if let Err(error) = consensus.security().remove_sealing_key(KeyId(id.0)).await {
                tracing::warn!(%error, "could not delete the key of a removed destination");
            }
        }
        let mut has_all = true;
        for id in &needed {
            has_all &= matches!(load_key(&consensus, SealingKeyId::Shared(*id)).await, Ok(Some(_)));
        }
        known = needed;
        let changed = applied.wait_until(|state| shared_keys(state) != known);
        let runs = if has_all { changed.await } else { timeout(RETRY_PAUSE, changed).await.unwrap_or(true) };
        if !runs {
            return;
        }
    }
}
