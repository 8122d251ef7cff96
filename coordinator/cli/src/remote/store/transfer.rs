//! Sends an archive to a peer. After a broken connection or a lost leader, it starts again at the next peer.

use std::cell::Cell;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use rollcall_proto::v1;
use rollcall_proto::v1::upload_request::Kind;
use rollcall_release::Archive;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Status};

use super::progress::Progress;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::stores;

/// BOUND: the bytes of one message.
const CHUNK_BYTES: u64 = 256 << 10;

/// BOUND: how long a transfer may stand still, unless `--timeout` is longer. Pings find a dead peer sooner.
const STALL_LIMIT: Duration = Duration::from_secs(30);

/// After the last byte, the peers may sync and copy the archive this slowly, in bytes per second.
const SLOWEST_COPY: u64 = 1 << 20;

/// How long a transfer may stand still.
pub(super) fn stall_limit(app: &App) -> Duration {
    STALL_LIMIT.max(app.config.timeout)
}

/// Uploads the archive that `header` describes.
pub(super) async fn send(app: &App, header: v1::UploadHeader, archive: Archive) -> Result<v1::UploadResponse, Failure> {
    let ident = header.offer.as_ref().map(|offer| offer.ident.as_str()).unwrap_or_default();
    let progress = Progress::new(format!("uploading {ident}"), archive.bytes);
    let sender = Sender { archive, progress, stall_limit: stall_limit(app), sent: Cell::new(0) };
    let was_sent_whole = Cell::new(false);
    let answer = app.client.call(header, async |channel, request| {
        was_sent_whole.set(was_sent_whole.get() || sender.sent.get() == sender.archive.bytes);
        let (metadata, extensions, header) = request.into_parts();
        let (messages, stream) = mpsc::channel(2);
        let mut client = stores(channel);
        tokio::select! {
            answer = client.upload(Request::from_parts(metadata, extensions, ReceiverStream::new(stream))) => {
                answer.map(|response| response.map(Ok))
            }
            fed = sender.feed(header, messages) => match fed {
                Ok(()) => Err(Status::deadline_exceeded("the transfer stands still")),
                Err(error) => Ok(tonic::Response::new(Err(error))),
            },
        }
    });
    let mut response = answer.await?.map_err(|error| Failure::Failed(format!("can't read the archive: {error}")))?;
    // The answer to the attempt that stored it was lost.
    response.created |= was_sent_whole.get();
    Ok(response)
}

struct Sender {
    archive: Archive,
    progress: Progress,
    stall_limit: Duration,
    /// The bytes that the latest attempt has sent.
    sent: Cell<u64>,
}

impl Sender {
    /// Sends the header and the archive. Returns once the peer has been silent for too long.
    async fn feed(&self, header: v1::UploadHeader, messages: mpsc::Sender<v1::UploadRequest>) -> io::Result<()> {
        let total = self.archive.bytes;
        // A peer that refuses the header has taken a few chunks at most.
        if self.sent.replace(0) > 32 * CHUNK_BYTES {
            self.progress.note("the upload broke off; sending it again");
        }
        let mut next = Kind::Header(header);
        let mut offset = 0;
        loop {
            match timeout(self.stall_limit, messages.send(v1::UploadRequest { kind: Some(next) })).await {
                Err(_) => return Ok(()),
                // The peer reads no more, so its answer is on the way.
                Ok(Err(_)) => break,
                Ok(Ok(())) => self.sent.set(offset),
            }
            self.progress.set(offset);
            if offset == total {
                break;
            }
            let mut chunk = vec![0; CHUNK_BYTES.min(total - offset) as usize];
            self.archive.file.read_exact_at(&mut chunk, offset)?;
            offset += chunk.len() as u64;
            next = Kind::Chunk(chunk);
        }
        drop(messages);
        sleep(self.stall_limit + Duration::from_secs(total / SLOWEST_COPY)).await;
        Ok(())
    }
}
