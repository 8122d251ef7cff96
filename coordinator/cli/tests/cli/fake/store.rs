//! The fake's release store. It holds one release.

use std::collections::VecDeque;

use rollcall_proto::v1::store_service_server::StoreService;
use rollcall_proto::v1::*;
use tonic::{Request, Response, Status, Streaming};

use super::{Answers, REVISION, Service};

#[derive(Default)]
pub struct Store {
    /// The offer and the bytes of the last upload, even if it failed.
    pub offer: ReleaseOffer,
    pub archive: Vec<u8>,
    /// The answers to the next uploads, after all their bytes.
    pub upload_errors: VecDeque<Status>,
    /// The ident that is free once an upload has been tried.
    pub free_ident: Option<String>,
    pub is_ident_taken: bool,
    /// Downloads break off after this many bytes.
    pub breaks_at: Option<usize>,
    /// Where each download began.
    pub offsets: Vec<u64>,
    pub is_listed: bool,
    pub refuses_downloads: bool,
}

impl Store {
    fn record(&self) -> StoredRelease {
        let ReleaseOffer { ident, digest, size_bytes, format, contents, settings, .. } = self.offer.clone();
        StoredRelease { ident, digest, size_bytes, format, contents, settings, ..Default::default() }
    }
}

#[tonic::async_trait]
impl StoreService for Service {
    async fn check_upload(&self, _: Request<CheckUploadRequest>) -> Result<Response<CheckUploadResponse>, Status> {
        self.answer(|script| {
            let free_ident =
                script.store.free_ident.clone().filter(|_| script.store.is_ident_taken).unwrap_or_default();
            CheckUploadResponse { revision: REVISION, stored: None, free_ident }
        })
    }

    async fn upload(&self, request: Request<Streaming<UploadRequest>>) -> Result<Response<UploadResponse>, Status> {
        let (mut stream, mut offer, mut archive) = (request.into_inner(), None, Vec::new());
        let pace = self.0.lock().unwrap().pace;
        while let Some(message) = stream.message().await? {
            match message.kind.unwrap() {
                upload_request::Kind::Header(header) => offer = header.offer,
                upload_request::Kind::Chunk(chunk) => archive.extend(chunk),
            }
            tokio::time::sleep(pace).await;
        }
        let store = &mut self.0.lock().unwrap().store;
        (store.offer, store.archive, store.is_ident_taken) = (offer.unwrap(), archive, true);
        let response = UploadResponse { revision: REVISION, stored: Some(store.record()), created: true };
        store.upload_errors.pop_front().map_or(Ok(Response::new(response)), Err)
    }

    async fn list(&self, _: Request<ListStoredRequest>) -> Result<Response<ListStoredResponse>, Status> {
        let store = &self.0.lock().unwrap().store;
        let releases = store.is_listed.then(|| store.record()).into_iter().collect();
        Ok(Response::new(ListStoredResponse { revision: REVISION, releases, ..Default::default() }))
    }

    type DownloadStream = Answers<DownloadResponse>;

    async fn download(&self, request: Request<DownloadRequest>) -> Result<Response<Self::DownloadStream>, Status> {
        if self.0.lock().unwrap().store.refuses_downloads {
            return Err(super::refusal(tonic::Code::PermissionDenied, "role_missing", "a viewer may not download"));
        }
        self.answer(|script| {
            let (store, offset) = (&mut script.store, request.into_inner().offset);
            store.offsets.push(offset);
            let bytes = store.archive[offset as usize..store.breaks_at.unwrap_or(store.archive.len())].to_vec();
            let kinds = [download_response::Kind::Stored(store.record()), download_response::Kind::Chunk(bytes)];
            let messages = kinds.map(|kind| Ok(DownloadResponse { kind: Some(kind) }));
            let end = store.breaks_at.map(|_| Err(Status::unavailable("the peer stops")));
            Box::pin(tokio_stream::iter(messages.into_iter().chain(end))) as Self::DownloadStream
        })
    }

    async fn remove(&self, request: Request<RemoveStoredRequest>) -> Result<Response<RemoveStoredResponse>, Status> {
        self.write(request.into_inner().options, RemoveStoredResponse { revision: REVISION })
    }

    async fn set_limits(
        &self,
        request: Request<SetStoreLimitsRequest>,
    ) -> Result<Response<SetStoreLimitsResponse>, Status> {
        let SetStoreLimitsRequest { limits, options } = request.into_inner();
        self.write(options, SetStoreLimitsResponse { revision: REVISION, limits })
    }

    async fn restrict_downloads(
        &self,
        request: Request<RestrictDownloadsRequest>,
    ) -> Result<Response<RestrictDownloadsResponse>, Status> {
        self.write(request.into_inner().options, RestrictDownloadsResponse { revision: REVISION })
    }
}
