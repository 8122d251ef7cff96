//! Calls that move the files of stored releases between peers. A call to this peer itself skips the network.

use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, ready};
use futures::{FutureExt as _, Stream, StreamExt as _, stream};
use rollcall_ident::PeerId;
use rollcall_rollout::StoredFile;
use tokio::time::timeout;
use tonic::Streaming;

use super::consensus::Consensus;
use super::wire::{self, BodyV1, FileQueryV1, Lane, PeerClient, ReplyV1};
use crate::consensus::storage::{CopyError, IDLE_TIMEOUT, LocalCopies};

/// BOUND: a query that may wait for a sync of another file.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// BOUND: the slowest copy that a caller waits for, in bytes per second.
const MIN_RATE: u64 = 256 << 10;

impl Consensus {
    /// This peer's copies of the stored releases.
    pub(crate) fn copies(&self) -> &LocalCopies {
        &self.inner.copies
    }

    /// Asks which of these recorded files `peer` holds.
    pub(crate) async fn ask_holds(&self, peer: PeerId, files: Vec<StoredFile>) -> Result<Vec<bool>, CopyError> {
        self.query(peer, FileQueryV1::Holds(files), QUERY_TIMEOUT).await
    }

    /// Asks whether `peer` has room for a file.
    pub(crate) async fn ask_room(&self, peer: PeerId, size_bytes: u64) -> Result<(), CopyError> {
        self.query(peer, FileQueryV1::Room { size_bytes }, QUERY_TIMEOUT).await.map(drop)
    }

    /// Tells `peer` to verify its copy, or else to fetch one from `holders`.
    pub(crate) async fn ask_to_complete(
        &self,
        peer: PeerId,
        file: StoredFile,
        holders: Vec<PeerId>,
    ) -> Result<(), CopyError> {
        let time = IDLE_TIMEOUT + Duration::from_secs(file.size_bytes / MIN_RATE);
        self.query(peer, FileQueryV1::Complete { file, holders }, time).await.map(drop)
    }

    async fn query(&self, peer: PeerId, query: FileQueryV1, time: Duration) -> Result<Vec<bool>, CopyError> {
        if peer == self.peer_id() {
            return timeout(time, self.answer_file_query(query)).await.map_err(failed)?;
        }
        let client = self.inner.directory.client(peer).map_err(failed)?;
        files_reply(&client, client.call(Lane::Control, BodyV1::FileQuery(query), time).await.map_err(failed)?)
    }

    pub(super) fn answer_file_query(&self, query: FileQueryV1) -> BoxFuture<'_, Result<Vec<bool>, CopyError>> {
        Box::pin(async move {
            match query {
                FileQueryV1::Holds(files) => return self.copies().holds(files).await,
                FileQueryV1::Room { size_bytes } => {
                    self.copies().with_folder(move |it| it.expect_room(size_bytes)).await?
                }
                FileQueryV1::Complete { file, holders } => complete_copy(self, file, &holders).await?,
            }
            Ok(Vec::new())
        })
    }

    /// Begins to send a file to `peer`, and returns once that has room for it. The future resolves when the peer has
    /// verified and synced it.
    pub(crate) async fn put_file(
        &self,
        peer: PeerId,
        file: StoredFile,
        chunks: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Result<BoxFuture<'static, Result<(), CopyError>>, CopyError> {
        if peer == self.peer_id() {
            let (local, copy) = (self.copies().clone(), self.copies().create(file).await?);
            return Ok(async move { local.fill(copy, chunks).await }.boxed());
        }
        let (client, mut replies) = self.open_transfer(peer, BodyV1::PutFile(file), chunks).await?;
        Ok(async move { next_reply(&client, &mut replies).await }.boxed())
    }

    /// Streams a file from another peer. An error ends the stream early.
    pub(crate) async fn get_file(
        &self,
        peer: PeerId,
        file: StoredFile,
    ) -> Result<impl Stream<Item = Bytes> + use<>, CopyError> {
        let (_, chunks) = self.open_transfer(peer, BodyV1::GetFile(file), stream::empty()).await?;
        Ok(chunks.scan((), |(), chunk| ready(chunk.ok())))
    }

    async fn open_transfer(
        &self,
        peer: PeerId,
        head: BodyV1,
        chunks: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Result<(PeerClient, Streaming<Bytes>), CopyError> {
        let client = self.inner.directory.client(peer).map_err(failed)?;
        let frames = stream::once(ready(client.frame(head))).chain(chunks).boxed();
        let mut replies = client.open_stream(wire::FILE, frames, QUERY_TIMEOUT).await.map_err(failed)?;
        timeout(QUERY_TIMEOUT, next_reply(&client, &mut replies))
            .await
            .map_err(|_| failed(client.timed_out(QUERY_TIMEOUT)))??;
        Ok((client, replies))
    }
}

async fn next_reply(client: &PeerClient, replies: &mut Streaming<Bytes>) -> Result<(), CopyError> {
    let frame = replies.message().await.map_err(|status| client.failed(&status)).transpose().ok_or(CopyError::Cut)?;
    files_reply(client, client.decode_reply(frame).map_err(failed)?).map(drop)
}

fn files_reply(client: &PeerClient, reply: ReplyV1) -> Result<Vec<bool>, CopyError> {
    match reply {
        ReplyV1::Files(result) => result,
        other => Err(failed(client.unexpected(&other))),
    }
}

fn failed(error: impl ToString) -> CopyError {
    CopyError::Failed(error.to_string())
}

/// Fetches a file from the first of `holders` that has an intact copy.
pub(crate) async fn fetch(consensus: &Consensus, file: StoredFile, holders: &[PeerId]) -> Result<(), CopyError> {
    let (local, mut result) = (consensus.copies(), Err(CopyError::Missing));
    for holder in holders.iter().filter(|holder| **holder != consensus.peer_id()) {
        local.with_folder(move |folder| folder.expect_room(file.size_bytes)).await?;
        result = async {
            let chunks = consensus.get_file(*holder, file).await?;
            local.fill(local.create(file).await?, chunks).await
        }
        .await;
        if result.is_ok() {
            tracing::info!(digest = %file.digest, from = holder.0, "fetched a stored release");
            break;
        }
    }
    result
}

/// Verifies this peer's copy of a file, or else fetches one.
async fn complete_copy(consensus: &Consensus, file: StoredFile, holders: &[PeerId]) -> Result<(), CopyError> {
    let local = consensus.copies();
    // `holds` waits for the sync of a file that has only just got its name.
    if local.verify(file).await.is_ok() && local.holds(vec![file]).await? == [true] {
        return Ok(());
    }
    fetch(consensus, file, holders).await
}
