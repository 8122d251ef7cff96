//! `StoreService`: the releases that the peers store.

use std::collections::BTreeMap;
use std::ops::Bound;

use futures::future::ready;
use futures::{FutureExt as _, StreamExt as _, stream};
use rollcall_ident::{NodeId, PackageName, ReleaseIdent};
use rollcall_proto::v1;
use rollcall_proto::v1::download_response::Kind;
use rollcall_proto::v1::store_service_server::StoreService;
use rollcall_rollout::{Command, Identity, State, StoreCommand, StoreRejection, StoredRelease};
use tonic::{Code, Request, Response, Status, Streaming};

use super::{ResponseStream, Services, upload};
use crate::api::calls::Caller;
use crate::consensus::storage::CopyError;
use crate::messages::convert::store::{limits, stored_release};
use crate::messages::convert::{self, FieldError};

/// BOUND: releases per page.
const DEFAULT_PAGE: usize = 500;
const MAX_PAGE: usize = 2_000;

/// BOUND: the uploads that arrive at one peer. Each holds a few chunks in memory.
pub(super) const MAX_UPLOADS: usize = 8;

#[tonic::async_trait]
impl StoreService for Services {
    async fn check_upload(
        &self,
        request: Request<v1::CheckUploadRequest>,
    ) -> Result<Response<v1::CheckUploadResponse>, Status> {
        let caller = Caller::of(&request);
        upload::check(&self.api, &caller, request.into_inner()).boxed().await.map(Response::new)
    }

    async fn upload(
        &self,
        request: Request<Streaming<v1::UploadRequest>>,
    ) -> Result<Response<v1::UploadResponse>, Status> {
        let caller = Caller::of(&request);
        let _upload = tokio::time::timeout_at(caller.deadline, self.uploads.acquire()).await.map_err(|_| {
            convert::retry_later("busy", format!("this peer receives {MAX_UPLOADS} uploads already; try again"))
        })?;
        let receiving = upload::receive(&self.api, caller, request.into_inner()).boxed();
        let received = self.api.stopping().run_until_cancelled(receiving).await;
        let stopping = || convert::unknown_outcome("the peer is stopping; repeat the upload".to_owned());
        received.ok_or_else(stopping)?.map(Response::new)
    }

    async fn list(&self, request: Request<v1::ListStoredRequest>) -> Result<Response<v1::ListStoredResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::ListStoredRequest { package, options, page_size, page_token } = request.into_inner();
        let package = convert::optional::<PackageName>("package", &package)?;
        let after = convert::page_token::<ReleaseIdent>(&page_token)?.map_or(Bound::Unbounded, Bound::Excluded);
        let view = self.api.read(&caller, options).await?;
        let (state, node) = (&*view.state, node_of(&caller, &view.state));
        let listed = state.store().releases().range((after, Bound::Unbounded)).filter(|(release, _)| {
            package.as_ref().is_none_or(|package| release.package() == package)
                && node.is_none_or(|node| state.may_fetch(node, release))
        });
        let mut needs = BTreeMap::new();
        let listed = listed.map(|(release, stored)| {
            let mut message = stored_release(release, stored);
            // A node learns nothing about other groups.
            if node.is_none() {
                let needs = needs.entry(release.package()).or_insert_with(|| state.needs_for(release.package()));
                message.needed_by = needs.get(release).into_iter().flatten().map(ToString::to_string).collect();
            }
            message
        });
        let size = convert::page_size(page_size, DEFAULT_PAGE, MAX_PAGE);
        let (releases, next_page_token) = convert::page(listed, size, |it| it.ident.clone(), |it| it);
        Ok(Response::new(v1::ListStoredResponse {
            revision: view.revision.0,
            releases,
            next_page_token,
            used_bytes: state.store().used_bytes(),
            limits: Some(limits(state.store().limits())),
            downloads_restricted: state.store().restricts_downloads(),
        }))
    }

    type DownloadStream = ResponseStream<v1::DownloadResponse>;

    async fn download(
        &self,
        request: Request<v1::DownloadRequest>,
    ) -> Result<Response<ResponseStream<v1::DownloadResponse>>, Status> {
        let caller = Caller::of(&request);
        let v1::DownloadRequest { ident, offset } = request.into_inner();
        let release = convert::required::<ReleaseIdent>("ident", &ident)?.bare();
        // A record never changes, so only a refusal needs the leader.
        let view = self.api.read(&caller, Some(v1::ReadOptions { stale: true })).await?;
        let stored = match find(&caller, &view.state, &release) {
            Ok(stored) => stored,
            Err(_) => find(&caller, &self.api.read(&caller, None).await?.state, &release)?,
        };
        let (file, consensus) = (stored.archive.file, self.api.consensus()?);
        if offset > file.size_bytes {
            return Err(FieldError::new("offset", format!("is past the archive's {} bytes", file.size_bytes)).into());
        }
        let head = Kind::Stored(stored_release(&release, &stored));
        let context = format!("peer {} can't send {release}", consensus.peer_id());
        let not_sent = move |error| match error {
            CopyError::Damaged => convert::problem(Code::DataLoss, "copy_damaged", format!("{context}: {error}")),
            CopyError::Missing => {
                convert::retry_later("copy_missing", format!("{context}: {error}; see `rollcall doctor`"))
            }
            CopyError::Busy => convert::retry_later("busy", format!("{context}: {error}")),
            _ => convert::retry_later("not_sent", format!("{context}: {error}")),
        };
        let chunks = consensus.copies().send(file, offset).boxed().await.map_err(&not_sent)?;
        let chunks = chunks.map(move |chunk| chunk.map(|chunk| Kind::Chunk(chunk.into())).map_err(&not_sent));
        let messages = stream::once(ready(Ok(head))).chain(chunks);
        Ok(Response::new(Box::pin(messages.map(|kind| kind.map(|kind| v1::DownloadResponse { kind: Some(kind) })))))
    }

    async fn remove(
        &self,
        request: Request<v1::RemoveStoredRequest>,
    ) -> Result<Response<v1::RemoveStoredResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::RemoveStoredRequest { ident, options } = request.into_inner();
        let command = StoreCommand::Remove { release: convert::required("ident", &ident)? };
        let written = self.api.write(&caller, options, Command::Store(Box::new(command))).await?;
        Ok(Response::new(v1::RemoveStoredResponse { revision: written.revision.0 }))
    }

    async fn set_limits(
        &self,
        request: Request<v1::SetStoreLimitsRequest>,
    ) -> Result<Response<v1::SetStoreLimitsResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::SetStoreLimitsRequest { limits: given, options } = request.into_inner();
        let v1::StoreLimits { max_release_bytes, quota_bytes, keep_count } = given.unwrap_or_default();
        let command = StoreCommand::SetLimits { max_release_bytes, quota_bytes, keep_count };
        let written = self.api.write(&caller, options, Command::Store(Box::new(command))).await?;
        let limits = Some(limits(written.view.state.store().limits()));
        Ok(Response::new(v1::SetStoreLimitsResponse { revision: written.revision.0, limits }))
    }

    async fn restrict_downloads(
        &self,
        request: Request<v1::RestrictDownloadsRequest>,
    ) -> Result<Response<v1::RestrictDownloadsResponse>, Status> {
        let caller = Caller::of(&request);
        let v1::RestrictDownloadsRequest { restricted, options } = request.into_inner();
        let command = StoreCommand::RestrictDownloads { is_restricted: restricted };
        let written = self.api.write(&caller, options, Command::Store(Box::new(command))).await?;
        Ok(Response::new(v1::RestrictDownloadsResponse { revision: written.revision.0 }))
    }
}

/// The node whose key the caller has.
fn node_of(caller: &Caller, state: &State) -> Option<NodeId> {
    match state.identify(caller.proof(), state.now()) {
        Ok(Identity::Node(node)) => Some(node),
        _ => None,
    }
}

/// The record of a release that the caller may download.
fn find(caller: &Caller, state: &State, release: &ReleaseIdent) -> Result<StoredRelease, Status> {
    match node_of(caller, state) {
        Some(node) if state.may_fetch(node, release) => {}
        Some(_) => {
            let message = format!("{release} is not a release for any group of this node");
            return Err(convert::problem(Code::PermissionDenied, "package_not_allowed", message));
        }
        None => state.authorize_download(caller.proof(), release).map_err(|rejection| convert::refused(&rejection))?,
    }
    let stored = state.store().get(release).cloned();
    stored.ok_or_else(|| convert::refused(&StoreRejection::NotStored(release.clone()).into()))
}
