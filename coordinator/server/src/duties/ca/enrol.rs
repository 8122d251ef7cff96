//! The cluster's side of a peer's enrolment.

use std::time::Duration;

use rollcall_ident::{PeerId, SecretHash};
use rollcall_proto::v1;
use rollcall_rollout::{AccessCommand, Applicant, Enrolment, KeyHolder, Proposal, Reply, Stamp};
use rollcall_tls::{Holder, Secret, Subject};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tonic::Status;

use super::{current, read, refusal, signing_time, write};
use crate::consensus::raft::Consensus;
use crate::consensus::storage::{KeyError, to_state};
use crate::consensus::tls::Presented;
use crate::messages::convert;

/// BOUND: the check that a new peer is reachable.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Registers a peer's key. A blank peer also gets its id, which the returned certificate names.
pub async fn enrol_peer(
    consensus: &Consensus,
    presented: &Presented,
    secret: &[u8],
    applicant: v1::PeerApplicant,
) -> Result<v1::EnrolResponse, Status> {
    let invalid = |field, problem| Status::from(convert::FieldError::new(field, problem));
    let secret = Secret(secret.try_into().map_err(|_| invalid("secret", "must have 16 bytes"))?);
    let certificate = presented.chain.as_ref().ok_or_else(|| invalid("peer", "needs a client certificate"))?.first();
    let address = convert::endpoint("address", &applicant.address)?;
    let id = (applicant.peer_id > 0).then_some(PeerId(applicant.peer_id));
    let applicant = Applicant::Peer { id, address: address.clone() };
    let enrolment = Enrolment { key: to_state(presented.key), secret: Some(SecretHash(secret.hash())), applicant };

    let state = read(consensus).await?.state;
    let now = signing_time(consensus).await?;
    let checked =
        state.check_enrolment(&enrolment, Stamp { wall_time: consensus.security().wall_time(), ..state.now() });
    let known = checked.map_err(|rejection| convert::refused(&rejection))?;
    // ORDER: only the holder of an invitation makes this peer connect anywhere, and a failed check doesn't use it up.
    let authority = current(consensus).await?;
    if id.is_none() {
        check_new_peer(consensus, known.as_ref(), &address).await?;
    }
    let reply = match known {
        Some(holder) => Reply::Enrolled(holder),
        None => write(consensus, Proposal::internal(AccessCommand::Enrol(enrolment).into())).await?,
    };
    let Reply::Enrolled(KeyHolder::Peer(peer)) = reply else { return Err(invalid("peer", "has another holder's key")) };

    let subject = Subject { cluster: consensus.cluster_id().to_string(), holder: Holder::Peer(peer.0) };
    let chain = authority.issue(&certificate.public_key, &subject, &[], now).map_err(KeyError::from)?;
    Ok(v1::EnrolResponse {
        chain: chain.to_der(),
        cluster_id: subject.cluster,
        endpoints: consensus.members_here().into_iter().map(|member| member.address).collect(),
        unix_time: now.as_secs(),
    })
}

async fn check_new_peer(consensus: &Consensus, known: Option<&KeyHolder>, address: &str) -> Result<(), Status> {
    for member in consensus.members_here() {
        let peer = member.peer;
        // INVARIANT: an id is never reused after its log is lost, even if the key has survived.
        if known == Some(&KeyHolder::Peer(peer)) {
            let message = format!(
                "peer {peer} has lost its data; run `rollcall cluster remove-peer {peer}`, then join with a new invitation"
            );
            return Err(refusal("peer_lost_its_disk", message));
        }
        if consensus.security().roster().lacks_key(peer) {
            let message = format!(
                "a new peer uses only TLS, and peer {peer} has no key yet; run `rollcall-coordinator join` at {} first, or \
                 `rollcall cluster remove-peer {peer}`",
                member.address
            );
            return Err(refusal("peer_without_key", message));
        }
    }
    let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await.unwrap_or_else(|late| Err(late.into()));
    connected.map(drop).map_err(|error| {
        let message = format!(
            "the cluster can't reach this peer at {address}: {error}; check `grpc`, `advertise` and the firewall"
        );
        refusal("peer_unreachable", message)
    })
}
