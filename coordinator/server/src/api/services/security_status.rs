//! The cluster's security mode, and the callers that still need a key or the current CA.

use std::time::Duration;

use futures::future::join_all;
use rollcall_ident::PeerId;
use rollcall_proto::v1;
use rollcall_proto::v1::access_service_client::AccessServiceClient;
use rollcall_rollout::{SecurityMode, State};
use rollcall_tls::Certificate;
use tokio::time::timeout;
use tonic::Status;

use super::certificates;
use crate::api::access::{Guard, keyless_callers};
use crate::api::calls::Api;
use crate::consensus::raft::{Consensus, View};
use crate::messages::convert::access::pending_caller;
use crate::messages::convert::timestamp;

/// BOUND: callers in each list.
const MAX_LISTED: usize = 1_000;

/// BOUND: the wait for another peer's list.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);

/// Builds the answer to `AccessService/Status`.
pub async fn status(consensus: &Consensus, state: &State, without_key: Vec<v1::PendingCaller>) -> v1::SecurityStatus {
    let (ca, on_old_ca) = (state.access().ca.as_ref(), state.callers_on_old_ca());
    let mut certificate = ca.and_then(|ca| Certificate::from_der(ca.chain.first()?).ok());
    // After a rotation, the state has only the certificate that the previous CA signed.
    if ca.is_some_and(|ca| ca.chain.len() > 1)
        && let Ok(authority) = certificates::authority(consensus, state).await
    {
        certificate = Some(authority.root().clone());
    }
    v1::SecurityStatus {
        mode: state.access().mode.to_string(),
        ca_certificate: certificate.map(|certificate| certificate.to_pem()).unwrap_or_default(),
        ca_expires_at: ca.map(|ca| timestamp(ca.expires_at)),
        without_key_total: u32::try_from(without_key.len()).unwrap_or(u32::MAX),
        without_key: without_key.into_iter().take(MAX_LISTED).collect(),
        on_old_ca_total: u32::try_from(on_old_ca.len()).unwrap_or(u32::MAX),
        on_old_ca: on_old_ca.into_iter().take(MAX_LISTED).map(pending_caller).collect(),
    }
}

/// The peers, nodes and writers that the state lists, and the readers and scrapers that each peer remembers.
pub async fn without_key(api: &Api, guard: &Guard, view: &View) -> Result<Vec<v1::PendingCaller>, Status> {
    let (consensus, state) = (api.consensus()?, &view.state);
    let in_state = state.callers_without_key(api.now(&consensus, view));
    let mut pending: Vec<_> = in_state.into_iter().map(pending_caller).collect();
    if state.access().mode != SecurityMode::Securing {
        return Ok(pending);
    }
    let others: Vec<_> = state.peers().values().filter(|peer| peer.id != consensus.peer_id()).collect();
    let answers = join_all(others.iter().map(|peer| recent_calls_of(&consensus, peer.id, &peer.address))).await;
    let mut calls = guard.recent_calls().list();
    for (peer, answer) in others.into_iter().zip(answers) {
        match answer {
            Some(theirs) => calls.extend(theirs),
            None if state.access().peer_keys.contains_key(&peer.id) => pending.push(v1::PendingCaller {
                kind: "user".to_owned(),
                name: format!("unknown callers of peer {}", peer.id),
                advice: format!("the peer at {} doesn't answer; start it, or see `rollcall doctor`", peer.address),
            }),
            // The peer itself is on the list.
            None => {}
        }
    }
    pending.extend(keyless_callers(calls));
    Ok(pending)
}

async fn recent_calls_of(consensus: &Consensus, peer: PeerId, address: &str) -> Option<Vec<v1::RecentCall>> {
    let mut client = AccessServiceClient::new(consensus.security().channel(peer, address).ok()?);
    let answer = timeout(PEER_TIMEOUT, client.list_keyless_callers(v1::ListKeylessCallersRequest {})).await;
    Some(answer.ok()?.ok()?.into_inner().calls)
}
