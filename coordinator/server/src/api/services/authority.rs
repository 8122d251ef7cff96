//! `AuthorityService`. The access table limits it to the local socket and to admins.

use rollcall_proto::v1;
use rollcall_proto::v1::authority_service_server::AuthorityService;
use rollcall_rollout::AccessCommand;
use rollcall_tls::{Invitation, InvitationKind};
use tonic::{Code, Request, Response, Status};

use crate::api::calls::{Api, Caller};
use crate::api::services::Services;
use crate::consensus::raft::{Consensus, Origin};
use crate::consensus::storage::to_state;
use crate::duties::ca::{create, current, join, read, rotate, write};
use crate::host::task::spawn;
use crate::messages::convert;

type Answer = Result<Response<v1::AuthorityResponse>, Status>;

impl Services {
    /// Runs one change at a time. It runs in a task, so a caller who disconnects does not leave it half done.
    async fn change_authority(
        &self,
        change: impl Future<Output = Result<Consensus, Status>> + Send + 'static,
    ) -> Answer {
        let (turn, stopping) = (self.changing_authority.clone().lock_owned().await, self.api.stopping().clone());
        let changed = spawn(async move {
            let _turn = turn;
            stopping.run_until_cancelled(change).await
        });
        let stopped = || convert::retry_later("stopping", "the peer has stopped; start it and repeat the command");
        let consensus = changed.await.ok().flatten().ok_or_else(stopped)??;
        Ok(Response::new(v1::AuthorityResponse {
            cluster_id: consensus.cluster_id().to_string(),
            peer_id: consensus.peer_id().0,
            ca_pin: consensus.security().pin().map(|pin| pin.0.to_vec()).unwrap_or_default(),
        }))
    }
}

fn origin(request: Request<v1::AuthorityRequest>) -> Result<Origin, Status> {
    Api::origin(&Caller::of(&request), request.into_inner().options)
}

#[tonic::async_trait]
impl AuthorityService for Services {
    async fn init(&self, request: Request<v1::AuthorityRequest>) -> Answer {
        let (peer, origin) = (self.api.peer().clone(), origin(request)?);
        self.change_authority(async move { create::init(&peer, origin).await }).await
    }

    async fn join(&self, request: Request<v1::JoinRequest>) -> Answer {
        let invitation = Invitation::parse_as(InvitationKind::Peer, &request.get_ref().invitation)
            .map_err(|error| convert::problem(Code::InvalidArgument, "bad_invitation", error.to_string()))?;
        let peer = self.api.peer().clone();
        self.change_authority(async move { join::join(&peer, invitation).await }).await
    }

    async fn secure(&self, request: Request<v1::AuthorityRequest>) -> Answer {
        let (consensus, origin) = (self.api.consensus()?, origin(request)?);
        self.change_authority(async move { create::secure(&consensus, origin).await.map(|()| consensus) }).await
    }

    async fn rotate(&self, request: Request<v1::AuthorityRequest>) -> Answer {
        let (consensus, origin) = (self.api.consensus()?, origin(request)?);
        self.change_authority(async move { rotate::rotate(&consensus, &origin).await.map(|()| consensus) }).await
    }

    async fn export_key(
        &self,
        request: Request<v1::AuthorityRequest>,
    ) -> Result<Response<v1::ExportKeyResponse>, Status> {
        let (consensus, origin) = (self.api.consensus()?, origin(request)?);
        read(&consensus).await?;
        let authority = current(&consensus).await?;
        // ORDER: `apply` checks the caller's role and records the export before the key leaves.
        let note = AccessCommand::NoteCaExported { pin: to_state(authority.pin()) };
        write(&consensus, origin.proposal(note.into())).await?;
        let (key, certificates) = (authority.key().to_pem(), authority.certificates().to_pem());
        Ok(Response::new(v1::ExportKeyResponse { key, certificates }))
    }
}
