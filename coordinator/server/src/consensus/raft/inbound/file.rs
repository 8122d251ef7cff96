//! Receives or sends the file of a stored release.

use async_stream::try_stream;
use bytes::Bytes;
use futures::future::ready;
use futures::{Stream, StreamExt as _};
use tonic::{Status, Streaming};

use super::receive::{Receiver, open};
use crate::consensus::raft::wire::{BodyV1, ReplyV1, seal};
use crate::consensus::storage::CopyError;

impl Receiver {
    /// Handles a stream of [`FILE`](crate::consensus::raft::wire::FILE).
    pub fn file(self, mut frames: Streaming<Bytes>) -> impl Stream<Item = Result<Bytes, Status>> + Send + 'static {
        try_stream! {
            let Some(head) = frames.message().await? else { return };
            let request = open(&head)?;
            let local = match self.admit(&request) {
                Ok((consensus, _)) => consensus.copies().clone(),
                Err(refusal) => {
                    yield seal(&self.refuse(&request, refusal));
                    return;
                }
            };
            match request.body {
                BodyV1::PutFile(file) => {
                    let created = local.create(file).await;
                    yield reply(&created);
                    let Ok(copy) = created else { return };
                    yield reply(&local.fill(copy, frames.scan((), |(), chunk| ready(chunk.ok()))).await);
                }
                BodyV1::GetFile(file) => {
                    let opened = local.send(file, 0).await;
                    yield reply(&opened);
                    let Ok(mut chunks) = opened else { return };
                    while let Some(chunk) = chunks.next().await {
                        yield chunk.map_err(|error| Status::data_loss(error.to_string()))?;
                    }
                }
                _ => Err(Status::invalid_argument("the transfer of a file begins with its head"))?,
            }
        }
    }
}

fn reply<T>(result: &Result<T, CopyError>) -> Bytes {
    seal(&ReplyV1::Files(result.as_ref().map(|_| Vec::new()).map_err(Clone::clone)))
}
