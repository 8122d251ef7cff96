//! Creates a cluster's first CA: for a new cluster, or for an open one.

use rollcall_rollout::{AccessCommand, Proof};
use rollcall_tls::Authority;
use tonic::Status;

use super::{check_clock, current, read, refusal, write};
use crate::consensus::raft::{Consensus, FIRST_PEER, Origin, Peer};
use crate::consensus::storage::{KeyError, Roster, certificates_of, to_state};
use crate::consensus::tls::Security;
use crate::messages::convert;

/// Makes a blank peer the first of a secure cluster. On a peer of a secure cluster it changes nothing.
pub async fn init(peer: &Peer, origin: Origin) -> Result<Consensus, Status> {
    let security = peer.security();
    let adoption = peer.lock_adoption().await;
    if peer.consensus().is_none() {
        check_clock()?;
        let (key, authority) = (security.own_key().await?, generate(security).await?);
        // CRASH: from here on the peer serves only its local socket, until `init` has finished.
        let roster = Roster::provisional(FIRST_PEER, key.id(), authority.certificates().to_der());
        security.update_roster(|_| Some(roster)).await?;
    } else if security.registered_key().is_none() {
        let message = "this peer already belongs to a cluster; to secure it, run `rollcall cluster secure` on one peer \
                       and `rollcall-coordinator join` on the others";
        return Err(refusal("already_initialized", message));
    }
    let started = peer.init_alone(&adoption, &origin).await;
    let consensus = started.map_err(|error| convert::not_changed(&error))?;
    drop(adoption);
    if read(&consensus).await?.state.access().ca.is_none() {
        register(&consensus, &*current(&consensus).await?, origin, true).await?;
    }
    Ok(consensus)
}

/// Gives an open cluster a CA. If the cluster has one, it changes nothing.
pub async fn secure(consensus: &Consensus, origin: Origin) -> Result<(), Status> {
    if read(consensus).await?.state.access().ca.is_some() {
        return Ok(());
    }
    if consensus.security().requires_tls() {
        return Err(refusal("unfinished", "`rollcall-coordinator init` was interrupted on this peer; run it again"));
    }
    check_clock()?;
    register(consensus, &generate(consensus.security()).await?, origin, false).await
}

async fn generate(security: &Security) -> Result<Authority, KeyError> {
    let authority = Authority::generate(security.signing_time())?;
    security.store_ca_key(authority.key().clone()).await?;
    Ok(authority)
}

async fn register(consensus: &Consensus, authority: &Authority, origin: Origin, at_once: bool) -> Result<(), Status> {
    let peer_key = to_state(consensus.security().own_key().await?.id());
    let command =
        AccessCommand::Secure { ca: certificates_of(authority), peer: consensus.peer_id(), peer_key, at_once };
    write(consensus, Origin { proof: Proof::Local, ..origin }.proposal(command.into())).await.map(drop)
}
