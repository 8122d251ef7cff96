//! A client that follows the advice in `proto/README.md`, and what it does with the answers of other versions.

use prost::Message;
use rollcall_proto::v1::download_response::Kind;
use rollcall_proto::v1::rollout_service_client::RolloutServiceClient;
use rollcall_proto::v1::{DownloadResponse, GetRolloutRequest, Rollout, RolloutStatus};
use tonic::service::Routes;
use tonic::{Code, Status};

fn request_for(group: &str) -> GetRolloutRequest {
    GetRolloutRequest { group: group.to_owned(), ..Default::default() }
}

fn describe(rollout: &Rollout) -> String {
    let Rollout { group, status, .. } = rollout;
    match RolloutStatus::try_from(*status) {
        Ok(RolloutStatus::Succeeded) => format!("{group} is updated"),
        Ok(other) => format!("{group} is {}", other.as_str_name()),
        Err(_) => format!("{group} has the unknown status {status}"),
    }
}

fn bytes_of(response: DownloadResponse) -> Vec<u8> {
    match response.kind {
        Some(Kind::Chunk(bytes)) => bytes,
        _ => Vec::new(),
    }
}

fn is_peer_too_old(status: &Status) -> bool {
    status.code() == Code::Unimplemented
}

/// Decodes the message as a later version sends it: with a field whose number this version does not know.
fn with_unknown_field<M: Message + Default>(message: &M) -> M {
    let mut bytes = message.encode_to_vec();
    prost::encoding::string::encode(1000, &"new".to_owned(), &mut bytes);
    M::decode(bytes.as_slice()).expect("an unknown field is no error")
}

#[test]
fn unknown_field_is_dropped() {
    let sent = Rollout { group: "redis".to_owned(), status: RolloutStatus::Succeeded.into(), ..Default::default() };
    let received = with_unknown_field(&sent);
    assert_eq!(describe(&received), "redis is updated");
    assert_eq!(received.encode_to_vec(), sent.encode_to_vec());
}

#[test]
fn unknown_enum_value_keeps_its_number() {
    let sent = Rollout { group: "redis".to_owned(), status: 1000, ..Default::default() };
    let received = Rollout::decode(sent.encode_to_vec().as_slice()).unwrap();
    assert_eq!(describe(&received), "redis has the unknown status 1000");
    assert_eq!(received.status(), RolloutStatus::Unspecified);
}

#[test]
fn unknown_oneof_variant_is_none() {
    let received = with_unknown_field(&DownloadResponse::default());
    assert_eq!(received.kind, None);
    assert!(bytes_of(received).is_empty());
}

#[tokio::test]
async fn unknown_rpc_is_unimplemented() {
    let mut client = RolloutServiceClient::new(Routes::default());
    // Spawning also shows that a call's future is `Send`.
    let call = tokio::spawn(async move { client.get(request_for("redis")).await });
    assert!(is_peer_too_old(&call.await.unwrap().unwrap_err()));
}
