//! Reads and writes this peer's copies without holding up Raft.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use rollcall_rollout::StoredFile;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_stream::wrappers::ReceiverStream;

use crate::consensus::storage::{CopyError, CopyReader, NewCopy, ReleaseFolder};
use crate::host::environment::run_blocking;
use crate::host::open_files::{self, FileBudget};
use crate::host::task::spawn;

/// BOUND: how long a transfer may stand still.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// BOUND: the blocking threads that read or write releases. The rest of the pool stays free for plans and snapshots.
const READING_THREADS: usize = 2;
const WRITING_THREADS: usize = 3;

/// BOUND: the downloads that send at one time. They share the runtime with Raft, so the others wait for their turn.
const TURNS: usize = 8;

/// BOUND: one turn. A slow or stalled client holds up the others for no longer than this.
const TURN: Duration = Duration::from_millis(100);

/// This peer's copies. Clones share the limits.
#[derive(Clone)]
pub struct LocalCopies(Arc<Inner>);

struct Inner {
    folder: Arc<ReleaseFolder>,
    reading: Semaphore,
    writing: Semaphore,
    turns: Semaphore,
    downloads: Arc<Semaphore>,
    max_downloads: usize,
    missing_count: AtomicUsize,
}

impl LocalCopies {
    pub fn new(folder: Arc<ReleaseFolder>) -> Self {
        let max_downloads = FileBudget::of(open_files::limit()).downloads();
        Self(Arc::new(Inner {
            folder,
            reading: Semaphore::new(READING_THREADS),
            writing: Semaphore::new(WRITING_THREADS),
            turns: Semaphore::new(TURNS),
            downloads: Arc::new(Semaphore::new(max_downloads)),
            max_downloads,
            missing_count: AtomicUsize::new(0),
        }))
    }

    /// The folder, for its functions that don't block.
    pub fn folder(&self) -> &ReleaseFolder {
        &self.0.folder
    }

    /// The open downloads.
    pub fn download_count(&self) -> usize {
        self.0.max_downloads - self.0.downloads.available_permits()
    }

    /// The recorded files that this peer lacked when it last looked.
    pub fn missing_count(&self) -> usize {
        self.0.missing_count.load(Ordering::Relaxed)
    }

    pub(crate) fn note_missing(&self, count: usize) {
        self.0.missing_count.store(count, Ordering::Relaxed);
    }

    /// Runs a blocking function of the folder.
    pub async fn with_folder<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Arc<ReleaseFolder>) -> Result<T, CopyError> + Send + 'static,
    ) -> Result<T, CopyError> {
        let folder = self.0.folder.clone();
        within(&self.0.writing, move || work(&folder)).await
    }

    /// Says for each recorded file whether it is here.
    pub async fn holds(&self, files: Vec<StoredFile>) -> Result<Vec<bool>, CopyError> {
        self.with_folder(|folder| Ok(files.into_iter().map(|file| folder.holds(file)).collect())).await
    }

    /// Begins a copy, if there is room for it.
    pub async fn create(&self, file: StoredFile) -> Result<NewCopy, CopyError> {
        self.with_folder(move |folder| folder.create(file)).await
    }

    /// Writes `chunks`, and verifies and syncs the file. It runs as a task, so that a blocking thread always removes an
    /// unfinished file.
    pub async fn fill(
        &self,
        copy: NewCopy,
        chunks: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Result<(), CopyError> {
        let this = self.clone();
        let filled = spawn(async move {
            let (mut copy, mut chunks) = (copy, pin!(chunks));
            while let Ok(Some(chunk)) = timeout(IDLE_TIMEOUT, chunks.next()).await {
                copy = within(&this.0.writing, move || copy.write(&chunk).map(|()| copy)).await?;
            }
            within(&this.0.writing, move || copy.finish()).await
        });
        filled.await.unwrap_or(Err(CopyError::Cut))
    }

    /// Reads all of a copy to check its digest.
    pub async fn verify(&self, file: StoredFile) -> Result<(), CopyError> {
        let mut reader = self.open(file).await?;
        while !reader.is_done() {
            reader = self.next_chunk(reader).await?.0;
        }
        Ok(())
    }

    /// Streams a copy from `offset` on. A damaged one ends with an error in place of its last bytes.
    pub async fn send(
        &self,
        file: StoredFile,
        offset: u64,
    ) -> Result<ReceiverStream<Result<Bytes, CopyError>>, CopyError> {
        let download = self.0.downloads.clone().try_acquire_owned().map_err(|_| CopyError::Busy)?;
        let (reader, this) = (self.open(file).await?, self.clone());
        let (sender, chunks) = mpsc::channel(1);
        spawn(async move {
            let sent = this.send_in_turns(reader, offset, &sender).await;
            drop(download);
            if let Err(error) = sent {
                // This waits until the client reads again or its connection ends. The file is closed by now.
                let _ = sender.send(Err(error)).await;
            }
        });
        Ok(ReceiverStream::new(chunks))
    }

    async fn send_in_turns(
        &self,
        mut reader: CopyReader,
        offset: u64,
        sender: &mpsc::Sender<Result<Bytes, CopyError>>,
    ) -> Result<(), CopyError> {
        while !reader.is_done() {
            // Only a client that is ready for more queues for a turn.
            drop(timeout(IDLE_TIMEOUT, sender.reserve()).await.ok().and_then(Result::ok).ok_or(CopyError::Cut)?);
            let _turn = self.0.turns.acquire().await;
            let ends_at = Instant::now() + TURN;
            while !reader.is_done()
                && Instant::now() < ends_at
                && let Ok(Ok(room)) = timeout_at(ends_at, sender.reserve()).await
            {
                // The bytes before the offset are read too, because the digest covers them.
                let skipped = usize::try_from(offset.saturating_sub(reader.position())).unwrap_or(usize::MAX);
                let chunk;
                (reader, chunk) = self.next_chunk(reader).await?;
                if skipped < chunk.len() {
                    room.send(Ok(if skipped == 0 { chunk } else { chunk.slice(skipped..) }));
                }
            }
        }
        Ok(())
    }

    async fn open(&self, file: StoredFile) -> Result<CopyReader, CopyError> {
        let folder = self.0.folder.clone();
        within(&self.0.reading, move || folder.read(file)).await
    }

    async fn next_chunk(&self, mut reader: CopyReader) -> Result<(CopyReader, Bytes), CopyError> {
        within(&self.0.reading, move || reader.next_chunk().map(|chunk| (reader, chunk.into()))).await
    }
}

async fn within<T: Send + 'static>(
    threads: &Semaphore,
    work: impl FnOnce() -> Result<T, CopyError> + Send + 'static,
) -> Result<T, CopyError> {
    let _thread = threads.acquire().await;
    run_blocking(work).await.unwrap_or_else(|error| Err(CopyError::Failed(error.to_string())))
}
