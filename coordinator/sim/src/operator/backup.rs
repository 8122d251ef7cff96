//! Saves a snapshot, and later restores it.

use std::time::Duration;

use rollcall_proto::v1;
use rollcall_proto::v1::cluster_service_client::ClusterServiceClient;
use rollcall_proto::v1::save_snapshot_response::Part;
use tokio::time::sleep;
use tonic::Status;
use tonic::transport::Channel;

use super::Operator;
use crate::schedule::Verb;

/// How long the operator lets the agents reconnect to the restored cluster.
const RECONNECTING: Duration = Duration::from_secs(4);

impl Operator {
    pub(super) async fn save_snapshot(&mut self) {
        self.snapshot = self.caller.read(download).await;
    }

    /// Restores the saved snapshot, if there is one, and lifts the freeze.
    pub(super) async fn restore(&mut self) {
        let Some(snapshot) = self.snapshot.take() else { return };
        self.control.restores.set(Some(snapshot));
        self.has_restored = true;
        self.caller.forget_writes();
        sleep(RECONNECTING).await;
        let list = |channel| async {
            let answer = v1::window_service_client::WindowServiceClient::new(channel)
                .list_freezes(v1::ListFreezesRequest::default())
                .await?
                .into_inner();
            Ok((answer.revision, answer.freezes))
        };
        for freeze in self.caller.read(list).await.unwrap_or_default() {
            self.caller.issue_until_known(Verb::LiftFreeze(freeze.freeze_id.parse().expect("id"))).await;
        }
    }
}

/// The revision and the bytes of a new snapshot.
async fn download(channel: Channel) -> Result<(u64, Vec<u8>), Status> {
    let request = v1::SaveSnapshotRequest::default();
    let mut parts = ClusterServiceClient::new(channel).save_snapshot(request).await?.into_inner();
    let mut revision = 0;
    let mut file = Vec::new();
    loop {
        match parts.message().await?.and_then(|response| response.part) {
            Some(Part::Head(head)) => revision = head.revision,
            Some(Part::Chunk(chunk)) => file.extend_from_slice(&chunk),
            Some(Part::End(_)) => return Ok((revision, file)),
            None => return Err(Status::unavailable("the snapshot has no end")),
        }
    }
}
