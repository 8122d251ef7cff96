//! `EnrolmentService`: registers the key of a caller that has an invitation.
//!
//! Anybody may call it, so only an enrolment that changes the state enters the log.

use rollcall_ident::{ClusterId, KeyId, SecretHash, SessionEpoch};
use rollcall_proto::v1;
use rollcall_proto::v1::enrol_request;
use rollcall_proto::v1::enrolment_service_server::EnrolmentService;
use rollcall_rollout::{AccessCommand, AccessRejection, Applicant, Enrolment, Proposal, SecurityMode};
use rollcall_tls::Secret;
use tonic::{Code, Request, Response, Status};

use super::{Services, certificates};
use crate::api::access::{CallerKind, refuse};
use crate::api::calls::{Caller, caller_address};
use crate::consensus::raft::{Consensus, View};
use crate::duties::ca::enrol_peer;
use crate::messages::convert::{self, FieldError};

#[tonic::async_trait]
impl EnrolmentService for Services {
    async fn enrol(&self, request: Request<v1::EnrolRequest>) -> Result<Response<v1::EnrolResponse>, Status> {
        self.answer(&request).await.map(Response::new).inspect_err(|refusal| self.guard.count_refusal(refusal))
    }
}

impl Services {
    async fn answer(&self, request: &Request<v1::EnrolRequest>) -> Result<v1::EnrolResponse, Status> {
        let (caller, consensus) = (Caller::of(request), self.api.consensus()?);
        let presented = certificates::presented(request)?;
        let v1::EnrolRequest { secret, applicant } = request.get_ref();
        let applicant = match applicant {
            Some(enrol_request::Applicant::Node(node)) => node_applicant(&consensus, node)?,
            Some(enrol_request::Applicant::User(_)) => Applicant::User,
            Some(enrol_request::Applicant::Peer(peer)) => {
                return enrol_peer(&consensus, presented, secret, peer.clone()).await;
            }
            None => return Err(FieldError::new("applicant", "must be a node, a user or a peer").into()),
        };
        let is_login = applicant == Applicant::User;
        let enrolment = Enrolment { key: KeyId(presented.key.0), secret: secret_hash(secret)?, applicant };
        let view = self.register(&caller, &consensus, enrolment).await?;
        if is_login {
            self.guard.recent_calls().record(CallerKind::User, caller_address(request), true);
        }
        certificates::issue(&consensus, &view.state, presented).await
    }

    /// Returns a state in which the key is registered.
    async fn register(&self, caller: &Caller, consensus: &Consensus, enrolment: Enrolment) -> Result<View, Status> {
        let view = consensus.read(caller.deadline).await.map_err(|error| convert::not_read(&error))?;
        if view.state.access().mode == SecurityMode::Open {
            return Err(refuse(AccessRejection::ClusterOpen));
        }
        let known = view.state.check_enrolment(&enrolment, self.api.now(consensus, &view));
        if known.map_err(|rejection| convert::refused(&rejection))?.is_some() {
            return Ok(view);
        }
        Ok(self.api.commit(Proposal::internal(AccessCommand::Enrol(enrolment).into()), caller.deadline).await?.view)
    }
}

fn node_applicant(consensus: &Consensus, node: &v1::NodeApplicant) -> Result<Applicant, Status> {
    let v1::NodeApplicant { node_id, node_name, last_epoch, cluster_id } = node;
    if let Some(theirs) = convert::optional::<ClusterId>("cluster_id", cluster_id)?
        && theirs != consensus.cluster_id()
        && !consensus.state().state.former_clusters().contains(&theirs)
    {
        let message = format!(
            "the invitation is for another cluster than this node's ({theirs}); run `rollcall invite node` in the node's \
             own cluster, or empty its data folder to join here as a new node"
        );
        return Err(convert::problem(Code::FailedPrecondition, "other_cluster", message));
    }
    Ok(Applicant::Node {
        id: convert::required("node_id", node_id)?,
        name: convert::required("node_name", node_name)?,
        last_epoch: SessionEpoch(*last_epoch),
    })
}

fn secret_hash(secret: &[u8]) -> Result<Option<SecretHash>, FieldError> {
    match secret.try_into() {
        Ok(secret) => Ok(Some(SecretHash(Secret(secret).hash()))),
        Err(_) if secret.is_empty() => Ok(None),
        Err(_) => Err(FieldError::new("secret", "must be the 16 bytes from the invitation")),
    }
}
