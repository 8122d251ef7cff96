//! Calls the release store of one peer. The peers never look into an archive, so any bytes serve as one.

use rollcall_proto::v1;
use rollcall_proto::v1::store_service_client::StoreServiceClient;
use rollcall_proto::v1::{download_response, upload_request};
use tonic::Status;
use tonic::transport::Channel;

const CHUNK_BYTES: usize = 256 << 10;

/// Bytes that the seed determines.
pub fn bytes_for(seed: u64, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}

/// The digest, which is also the name of the file on the peers.
pub fn digest_of(bytes: &[u8]) -> String {
    blake3::hash(bytes).to_hex().to_string()
}

/// Describes `bytes` as the archive of `ident`.
pub fn offer(ident: &str, bytes: &[u8]) -> v1::ReleaseOffer {
    let digest = digest_of(bytes);
    v1::ReleaseOffer {
        hops: Vec::new(),
        ident: ident.to_owned(),
        contents: digest.clone(),
        digest,
        size_bytes: bytes.len() as u64,
        format: "tar.zst".to_owned(),
        ..v1::ReleaseOffer::default()
    }
}

/// The messages of an upload.
pub fn messages(offer: v1::ReleaseOffer, bytes: &[u8]) -> Vec<v1::UploadRequest> {
    let header = upload_request::Kind::Header(v1::UploadHeader { offer: Some(offer), options: None });
    let chunks = bytes.chunks(CHUNK_BYTES).map(|chunk| upload_request::Kind::Chunk(chunk.to_vec()));
    [header].into_iter().chain(chunks).map(|kind| v1::UploadRequest { kind: Some(kind) }).collect()
}

/// Uploads `bytes` as the archive of `ident`.
pub async fn upload(peer: Channel, ident: &str, bytes: &[u8]) -> Result<v1::UploadResponse, Status> {
    let messages = tokio_stream::iter(messages(offer(ident, bytes), bytes));
    Ok(StoreServiceClient::new(peer).upload(messages).await?.into_inner())
}

/// Downloads an archive from `offset` on, and does not verify it.
pub async fn download(peer: Channel, ident: &str, offset: u64) -> Result<Vec<u8>, Status> {
    let request = v1::DownloadRequest { ident: ident.to_owned(), offset };
    let (mut messages, mut bytes) = (StoreServiceClient::new(peer).download(request).await?.into_inner(), Vec::new());
    while let Some(message) = messages.message().await? {
        if let Some(download_response::Kind::Chunk(chunk)) = message.kind {
            bytes.extend_from_slice(&chunk);
        }
    }
    Ok(bytes)
}

/// Removes a release.
pub async fn remove(peer: Channel, ident: &str) -> Result<(), Status> {
    let request = v1::RemoveStoredRequest { ident: ident.to_owned(), options: None };
    StoreServiceClient::new(peer).remove(request).await.map(drop)
}

/// Changes the limits that are given.
pub async fn set_limits(peer: Channel, limits: v1::StoreLimits) -> Result<(), Status> {
    let request = v1::SetStoreLimitsRequest { limits: Some(limits), options: None };
    StoreServiceClient::new(peer).set_limits(request).await.map(drop)
}
