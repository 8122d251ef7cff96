//! `ClusterService`: membership, status, diagnosis and snapshots.

use rollcall_ident::PeerId;
use rollcall_proto::v1;
use rollcall_proto::v1::cluster_service_server::ClusterService;
use rollcall_rollout::{Command, ProfilePatch, Proof};
use tonic::{Code, Request, Response, Status};

use super::{ResponseStream, Services, peer_removal, snapshot_stream};
use crate::api::calls::{Api, Caller};
use crate::consensus::raft::{Consensus, MemberStatus};
use crate::consensus::serving::Condition;
use crate::duties::doctor;
use crate::host::task::spawn;
use crate::messages::convert;

#[tonic::async_trait]
impl ClusterService for Services {
    async fn init(
        &self,
        request: Request<v1::InitClusterRequest>,
    ) -> Result<Response<v1::InitClusterResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::InitClusterRequest { peers, options } = request.into_inner();
        let origin = Api::origin(&caller, options)?;
        let peers: Vec<_> = peers.iter().map(|peer| convert::endpoint("peers", peer)).collect::<Result<_, _>>()?;
        let peer = self.api.peer().clone();
        if caller.proof() != Proof::Local && peer.consensus().is_none() && !peer.security().adopts_from_network() {
            let message = "this peer joins a cluster only through its local socket; on its machine, run `sudo \
                           rollcall-coordinator init` or `sudo rollcall-coordinator join`";
            return Err(convert::problem(Code::PermissionDenied, "local_only", message));
        }
        // Run in a task, so a caller who disconnects does not leave the cluster half formed.
        let made = spawn(async move { peer.init_cluster(&peers, origin).await });
        let made = made.await.map_err(|error| Status::internal(error.to_string()))?;
        let cluster_id = made.map_err(|error| convert::not_changed(&error))?;
        let consensus = self.api.consensus()?;
        let members = consensus.members().await;
        Ok(Response::new(v1::InitClusterResponse {
            cluster_id: cluster_id.to_string(),
            security_mode: consensus.state().state.access().mode.to_string(),
            peers: peers_of(&members, &consensus),
        }))
    }

    async fn status(
        &self,
        request: Request<v1::ClusterStatusRequest>,
    ) -> Result<Response<v1::ClusterStatusResponse>, Status> {
        let stale = request.into_inner().options.is_some_and(|options| options.stale);
        let version = env!("CARGO_PKG_VERSION").to_owned();
        let Some(consensus) = self.api.peer().consensus() else {
            let blank = v1::Peer { address: self.api.peer().address().to_owned(), ..v1::Peer::default() };
            return Ok(Response::new(v1::ClusterStatusResponse {
                condition: "uninitialized".to_owned(),
                peers: vec![blank],
                quorum_margin: -1,
                joins_locally: !self.api.peer().security().adopts_from_network(),
                version,
                ..v1::ClusterStatusResponse::default()
            }));
        };
        let leadership = *consensus.leadership().borrow();
        let (members, condition) = if stale {
            (consensus.members_here(), Condition::local(&consensus))
        } else {
            tokio::join!(consensus.members(), Condition::confirmed(&consensus))
        };
        let has_leader = condition != Condition::NoLeader;
        let view = consensus.state();
        let raft = consensus.status();
        Ok(Response::new(v1::ClusterStatusResponse {
            condition: condition.name().to_owned(),
            cluster_id: consensus.cluster_id().to_string(),
            revision: view.revision.0,
            now: Some(convert::moment(self.api.now(&consensus, &view))),
            feature_level: view.state.feature_level(),
            leader_peer_id: leadership.filter(|_| has_leader).map_or(0, |leadership| leadership.peer.0),
            answering_peer_id: consensus.peer_id().0,
            quorum_margin: convert::quorum_margin(&members),
            peers: peers_of(&members, &consensus),
            version,
            snapshot_revision: raft.snapshot.0,
            log_entries: raft.log_entries,
            security_mode: view.state.access().mode.to_string(),
            cluster_name: view.state.profile().name.clone(),
            page_url: view.state.profile().page_url.clone(),
            joins_locally: false,
        }))
    }

    async fn set_profile(
        &self,
        request: Request<v1::SetProfileRequest>,
    ) -> Result<Response<v1::SetProfileResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::SetProfileRequest { name, page_url, options } = request.into_inner();
        let name = name.as_deref().map(convert::profile::name).transpose()?;
        let page_url = page_url.as_deref().map(convert::profile::page_url).transpose()?;
        let command = Command::SetProfile(Box::new(ProfilePatch { name, page_url }));
        let written = self.api.write(&caller, options, command).await?;
        Ok(Response::new(v1::SetProfileResponse { revision: written.revision.0 }))
    }

    async fn add_peer(&self, request: Request<v1::AddPeerRequest>) -> Result<Response<v1::AddPeerResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::AddPeerRequest { address, options } = request.into_inner();
        let origin = Api::origin(&caller, options)?;
        let consensus = self.api.consensus()?;
        let address = convert::endpoint("address", &address)?;
        self.api.confirm(&caller, &consensus.state().state)?;
        let adding = consensus.clone();
        let added = spawn(async move { adding.add_peer(&address, origin).await });
        let added = added.await.map_err(|error| Status::internal(error.to_string()))?;
        let PeerId(peer_id) = added.map_err(|error| convert::not_changed(&error))?;
        Ok(Response::new(v1::AddPeerResponse { peer_id, peers: peers_of(&consensus.members().await, &consensus) }))
    }

    async fn remove_peer(
        &self,
        request: Request<v1::RemovePeerRequest>,
    ) -> Result<Response<v1::RemovePeerResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::RemovePeerRequest { peer_id, options, abandon_releases } = request.into_inner();
        let origin = Api::origin(&caller, options)?;
        let consensus = self.api.consensus()?;
        self.api.confirm(&caller, &consensus.state().state)?;
        if let Err(refusal) = Box::pin(peer_removal::secure_releases(&self.api, &caller, PeerId(peer_id))).await {
            if !abandon_releases {
                return Err(refusal);
            }
            tracing::warn!(peer = peer_id, "removing a peer although some releases lack copies; see `rollcall doctor`");
        }
        let rotates_ca = consensus.security().roster().key_of(PeerId(peer_id)).is_some();
        let removing = consensus.clone();
        let removed = spawn(async move { removing.remove_peer(PeerId(peer_id), origin).await });
        let removed = removed.await.map_err(|error| Status::internal(error.to_string()))?;
        removed.map_err(|error| convert::not_changed(&error))?;
        let peers = peers_of(&consensus.members().await, &consensus);
        Ok(Response::new(v1::RemovePeerResponse { peers, rotates_ca }))
    }

    async fn transfer_leader(
        &self,
        request: Request<v1::TransferLeaderRequest>,
    ) -> Result<Response<v1::TransferLeaderResponse>, Status> {
        let caller = Caller::of(&request);
        let to = PeerId(request.into_inner().peer_id);
        let consensus = self.api.consensus()?;
        self.api.confirm(&caller, &consensus.state().state)?;
        consensus.transfer_leader(to).await.map_err(|error| convert::not_changed(&error))?;
        let leader_peer_id = wait_for_leader(&consensus, to, &caller).await;
        Ok(Response::new(v1::TransferLeaderResponse { leader_peer_id }))
    }

    type SaveSnapshotStream = ResponseStream<v1::SaveSnapshotResponse>;

    async fn save_snapshot(
        &self,
        request: Request<v1::SaveSnapshotRequest>,
    ) -> Result<Response<ResponseStream<v1::SaveSnapshotResponse>>, Status> {
        let caller = Caller::of(&request);
        // Read first, so the snapshot includes every write acknowledged before the call.
        self.api.read(&caller, request.into_inner().options).await?;
        let consensus = self.api.consensus()?;
        let turn = consensus.export_turn().map_err(|error| convert::not_exported(&error))?;
        let (cluster, me) = (consensus.cluster_id().to_string(), consensus.peer_id().0);
        Ok(Response::new(Box::pin(snapshot_stream::stream(self.api.clone(), cluster, me, turn))))
    }

    async fn doctor(&self, request: Request<v1::DoctorRequest>) -> Result<Response<v1::DoctorResponse>, Status> {
        let stale = request.into_inner().options.is_some_and(|options| options.stale);
        let examined = self.doctor.examine(&self.api.consensus()?, stale).await;
        let diagnosis = examined.map_err(|error| Status::internal(format!("looking at the state failed: {error}")))?;
        Ok(Response::new(doctor::diagnosis(diagnosis)))
    }
}

/// Waits until this peer sees `to` as leader and returns its id. Returns 0 at the deadline.
async fn wait_for_leader(consensus: &Consensus, to: PeerId, caller: &Caller) -> u64 {
    let mut leadership = consensus.leadership();
    let seen = leadership.wait_for(|now| now.is_some_and(|now| now.peer == to));
    match tokio::time::timeout_at(caller.deadline, seen).await {
        Ok(Ok(now)) => now.map_or(0, |now| now.peer.0),
        _ => 0,
    }
}

fn peers_of(members: &[MemberStatus], consensus: &Consensus) -> Vec<v1::Peer> {
    let state = consensus.state().state;
    members.iter().map(|member| convert::peer(member, &state)).collect()
}
