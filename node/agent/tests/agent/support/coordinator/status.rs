//! The scripted coordinator's feature level. An agent makes no other call of `ClusterService` than `Status`.

use rollcall_proto::v1;
use rollcall_proto::v1::cluster_service_server::ClusterService;
use tonic::{Request, Response, Status};

use super::Coordinator;

type Answer<T> = Result<Response<T>, Status>;

impl Coordinator {
    /// Changes the cluster's feature level.
    pub fn set_level(&self, level: u32) {
        self.said.send_modify(|said| said.for_node.feature_level = level);
    }
}

fn refusal<T>() -> Answer<T> {
    Err(Status::permission_denied("a node may not call this"))
}

#[tonic::async_trait]
impl ClusterService for Coordinator {
    type SaveSnapshotStream = tokio_stream::Empty<Result<v1::SaveSnapshotResponse, Status>>;

    async fn status(&self, _: Request<v1::ClusterStatusRequest>) -> Answer<v1::ClusterStatusResponse> {
        self.said.send_modify(|said| said.status_count += 1);
        let feature_level = self.said.borrow().for_node.feature_level;
        Ok(Response::new(v1::ClusterStatusResponse { feature_level, ..Default::default() }))
    }

    async fn init(&self, _: Request<v1::InitClusterRequest>) -> Answer<v1::InitClusterResponse> {
        refusal()
    }

    async fn set_profile(&self, _: Request<v1::SetProfileRequest>) -> Answer<v1::SetProfileResponse> {
        refusal()
    }

    async fn add_peer(&self, _: Request<v1::AddPeerRequest>) -> Answer<v1::AddPeerResponse> {
        refusal()
    }

    async fn remove_peer(&self, _: Request<v1::RemovePeerRequest>) -> Answer<v1::RemovePeerResponse> {
        refusal()
    }

    async fn transfer_leader(&self, _: Request<v1::TransferLeaderRequest>) -> Answer<v1::TransferLeaderResponse> {
        refusal()
    }

    async fn doctor(&self, _: Request<v1::DoctorRequest>) -> Answer<v1::DoctorResponse> {
        refusal()
    }

    async fn save_snapshot(&self, _: Request<v1::SaveSnapshotRequest>) -> Answer<Self::SaveSnapshotStream> {
        refusal()
    }
}
