//! Signs certificates for the registered keys of nodes and people.

use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::KeyId;
use rollcall_proto::v1;
use rollcall_rollout::{AccessCommand, AccessRejection, KeyHolder, Proposal, State};
use rollcall_tls::{Authority, Certificate, Holder, Subject};
use tokio::time::timeout;
use tonic::{Code, Request, Status};

use crate::api::access::refuse;
use crate::api::calls::Caller;
use crate::consensus::raft::Consensus;
use crate::consensus::tls::{ConnectionInfo, Presented};
use crate::duties::ca::signing_time;
use crate::messages::convert;

/// BOUND: the wait for the CA key, which a peer loads or fetches just after a rotation.
const CA_KEY_TIMEOUT: Duration = Duration::from_secs(2);

/// The key that the caller proved in the handshake.
pub fn presented<T>(request: &Request<T>) -> Result<&Presented, Status> {
    request.extensions().get().and_then(ConnectionInfo::presented).ok_or_else(|| {
        let message = "this call needs TLS with a client certificate; use `rollcall login` or `rollcall-node join`";
        convert::problem(Code::InvalidArgument, "certificate_required", message)
    })
}

/// Signs a certificate for the holder that `state` has for the key.
pub async fn issue(consensus: &Consensus, state: &State, presented: &Presented) -> Result<v1::EnrolResponse, Status> {
    let holder = match state.access().keys.get(&KeyId(presented.key.0)).map(|key| &key.holder) {
        Some(KeyHolder::Node(id)) => Holder::Node(id.to_string()),
        Some(KeyHolder::User(name)) => Holder::User(name.to_string()),
        _ => return Err(refuse(AccessRejection::UnknownKey)),
    };
    let subject = Subject { cluster: consensus.cluster_id().to_string(), holder };
    let now = signing_time(consensus).await?;
    let chain = match &presented.chain {
        Some(chain) => {
            let issued = authority(consensus, state).await?.issue(&chain.first().public_key, &subject, &[], now);
            issued.map_err(|error| Status::internal(error.to_string()))?.to_der()
        }
        // A simulated caller has no certificate.
        None => Vec::new(),
    };
    let endpoints = state.peers().values().map(|peer| peer.address.clone()).collect();
    Ok(v1::EnrolResponse { chain, cluster_id: subject.cluster, endpoints, unix_time: now.as_secs() })
}

/// Whether the CA that `state` names has signed the caller's certificate.
pub fn is_from_current_ca(state: &State, presented: &Presented) -> bool {
    let (Some(ca), Some(chain)) = (&state.access().ca, &presented.chain) else { return false };
    let issuer = ca.chain.first().and_then(|der| Certificate::from_der(der).ok());
    issuer.is_some_and(|issuer| chain.first().is_signed_by(&issuer))
}

/// Logs that the caller trusts the current CA, unless `state` knows that.
pub async fn note_ca_followed(
    consensus: &Consensus,
    state: &State,
    presented: &Presented,
    caller: &Caller,
) -> Result<(), Status> {
    let (access, key) = (state.access(), KeyId(presented.key.0));
    if let Some(ca) = &access.ca
        && access.keys.get(&key).is_some_and(|key| key.ca_pin != ca.pin)
    {
        let followed = Proposal::internal(AccessCommand::NoteCaFollowed { pin: ca.pin, keys: vec![key] }.into());
        let noted = consensus.propose_until(followed, caller.deadline).await;
        noted.map_err(|error| convert::retry_later("not_proposed", error.to_string()))?;
    }
    Ok(())
}

/// The CA that `state` names.
pub async fn authority(consensus: &Consensus, state: &State) -> Result<Arc<Authority>, Status> {
    let pin = state.access().ca.as_ref().map(|ca| ca.pin.0);
    let mut authorities = consensus.security().authorities();
    let current = authorities.wait_for(|authority| authority.as_ref().map(|authority| authority.pin().0) == pin);
    timeout(CA_KEY_TIMEOUT, current).await.ok().and_then(|current| current.ok()?.clone()).ok_or_else(|| {
        convert::retry_later("no_ca_key", "this peer lacks the current CA key; try another, and see `rollcall doctor`")
    })
}
