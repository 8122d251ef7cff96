//! The joining peer's side of `rollcall-coordinator join`: it enrols, becomes a voter, and fetches the CA key.

use rollcall_ident::PeerId;
use rollcall_proto::v1;
use rollcall_proto::v1::enrol_request::Applicant;
use rollcall_tls::{EnrolError, Enrolled, Enrolment, Holder, Invitation, Subject};
use tonic::Status;

use super::{current, read, refusal};
use crate::consensus::raft::{Consensus, Peer};
use crate::consensus::storage::{Identity, Roster};
use crate::messages::convert;

/// Skips the steps that an earlier attempt has finished.
pub async fn join(peer: &Peer, mut invitation: Invitation) -> Result<Consensus, Status> {
    let adoption = peer.lock_adoption().await;
    let consensus = match peer.consensus() {
        Some(consensus) => {
            drop(adoption);
            enrol_member(peer, &consensus, invitation.clone()).await?;
            consensus
        }
        None => {
            let enrolled = enrol(peer, None, invitation.clone()).await?;
            let identity = identity_in(&enrolled).ok_or_else(|| Status::internal("the certificate names no peer"))?;
            let ca_certificates = enrolled.chain.to_der().split_off(1);
            let roster = Roster::provisional(identity.peer, enrolled.chain.first().key_id, ca_certificates);
            // ORDER: the roster first, so that the peer never runs as if its cluster were open.
            peer.security().update_roster(|_| Some(roster)).await?;
            invitation.endpoints = enrolled.endpoints;
            let started = peer.run_enrolled(adoption, identity).await;
            started.map_err(|error| refusal("cant_start", error.to_string()))?
        }
    };
    consensus.become_voter(&invitation.endpoints).await.map_err(|error| convert::not_changed(&error))?;
    read(&consensus).await?;
    current(&consensus).await?;
    Ok(consensus)
}

/// Enrols a peer that already has an id, unless its key is registered.
async fn enrol_member(peer: &Peer, consensus: &Consensus, mut invitation: Invitation) -> Result<(), Status> {
    let (security, me) = (peer.security(), consensus.peer_id());
    let knows_ca = || {
        security
            .ca_certificates()
            .is_some_and(|known| known.first().key_id == invitation.pin || known.leads_to(invitation.pin))
    };
    // A peer whose join was interrupted gets no entries, so it can't know of a rotation since.
    if !knows_ca() && !security.roster().is_provisional {
        read(consensus).await?;
        if !knows_ca() {
            let message = format!(
                "the invitation is for another cluster, and this is peer {me} of cluster {}; get one from this cluster with \
                 `rollcall invite peer`, or stop this peer and move its data directory away",
                consensus.cluster_id()
            );
            return Err(refusal("other_cluster", message));
        }
    }
    if security.registered_key().is_some() {
        return Ok(());
    }
    let with_key =
        consensus.members_here().into_iter().filter(|member| security.roster().key_of(member.peer).is_some());
    invitation.endpoints = with_key.map(|member| member.address).collect();
    let key = enrol(peer, Some(me), invitation).await?.chain.first().key_id;
    // The other peers now refuse this one without TLS, so it can't wait for the entry.
    let with_own_key = move |known: &Roster| {
        let mut roster = Roster { is_provisional: true, ..known.clone() };
        (roster.peers.insert(me, Some(key.0)) != Some(Some(key.0))).then_some(roster)
    };
    Ok(security.update_roster(with_own_key).await?)
}

/// CRASH: the key is stored first, and the same key gets the same answer again.
async fn enrol(peer: &Peer, id: Option<PeerId>, invitation: Invitation) -> Result<Enrolled, Status> {
    let security = peer.security();
    let applicant = v1::PeerApplicant { address: peer.address().to_owned(), peer_id: id.map_or(0, |id| id.0) };
    match Enrolment::from(invitation).enrol(&security.own_key().await?, Applicant::Peer(applicant)).await {
        Ok(enrolled) => {
            security.present(enrolled.chain.clone()).await?;
            Ok(enrolled)
        }
        Err(EnrolError::Refused(status)) => {
            // The key may be a removed peer's. A member keeps its key, which an earlier attempt may have registered.
            if id.is_none() {
                security.discard_own_key().await?;
            }
            Err(*status)
        }
        Err(error) => Err(refusal("not_enrolled", error.to_string())),
    }
}

fn identity_in(enrolled: &Enrolled) -> Option<Identity> {
    let Subject { cluster, holder: Holder::Peer(id) } = enrolled.chain.first().subject.as_ref()? else { return None };
    Some(Identity { cluster: cluster.parse().ok()?, peer: PeerId(*id) })
}
