//! Sends an upload to every voter while it arrives. This peer is one of them, and may fail like any other.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use rollcall_ident::{PeerId, StableSort as _};
use rollcall_rollout::StoredFile;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;

use super::{majority, voters};
use crate::consensus::raft::Consensus;
use crate::consensus::storage::{CopyError, IDLE_TIMEOUT};
use crate::host::task::spawn;

/// BOUND: the chunks that wait for one voter. All voters share their bytes.
const QUEUED_CHUNKS: usize = 4;

/// BOUND: how long a majority waits for another voter. That voter fetches the file afterwards.
const LAG_TIMEOUT: Duration = Duration::from_secs(3);

type Answer = (PeerId, Result<(), CopyError>);

/// The voters that kept a majority from having a file.
#[derive(Debug)]
pub struct Failures(pub Vec<(PeerId, CopyError)>);

impl fmt::Display for Failures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let each: Vec<_> = self.0.iter().map(|(peer, error)| format!("peer {peer}: {error}")).collect();
        f.write_str(&each.join("; "))
    }
}

/// An upload in progress. Dropping it early removes the unfinished files.
pub struct Spread {
    queues: Vec<mpsc::Sender<Bytes>>,
    results: FuturesUnordered<BoxFuture<'static, Answer>>,
    needed: usize,
}

impl Spread {
    /// Returns once a majority of the voters has room for the file.
    pub async fn begin(consensus: &Consensus, file: StoredFile) -> Result<Self, Failures> {
        let voters = voters(consensus);
        let mut spread = Self { queues: Vec::new(), results: FuturesUnordered::new(), needed: majority(voters.len()) };
        let begun = FuturesUnordered::new();
        for peer in voters {
            let ((queue, chunks), (tell, told)) = (mpsc::channel(QUEUED_CHUNKS), oneshot::channel());
            let consensus = consensus.clone();
            // A task, so that a voter outside the first majority still finishes its copy.
            let result = spawn(async move {
                let copying = consensus.put_file(peer, file, ReceiverStream::new(chunks)).await;
                let _ = tell.send(copying.as_ref().map(drop).map_err(Clone::clone));
                copying?.await
            });
            spread.queues.push(queue);
            spread.results.push(result.map(move |result| (peer, result.unwrap_or(Err(CopyError::Cut)))).boxed());
            begun.push(told.map(move |told| (peer, told.unwrap_or(Err(CopyError::Cut)))));
        }
        wait_for_majority(begun).await?;
        Ok(spread)
    }

    /// Queues a chunk for each voter. Returns `false` if too few of them are left; [`finish`](Self::finish) says why.
    pub async fn send(&mut self, chunk: Bytes) -> bool {
        let mut sends: FuturesUnordered<_> = std::mem::take(&mut self.queues)
            .into_iter()
            .map(|queue| {
                let chunk = chunk.clone();
                async move { queue.send(chunk).await.is_ok().then_some(queue) }
            })
            .collect();
        loop {
            let patience = if self.queues.len() < self.needed { IDLE_TIMEOUT } else { LAG_TIMEOUT };
            let Ok(Some(sent)) = timeout(patience, sends.next()).await else { return self.queues.len() >= self.needed };
            self.queues.extend(sent);
        }
    }

    /// Returns once a majority of the voters has verified and synced the file.
    pub async fn finish(self) -> Result<(), Failures> {
        drop(self.queues);
        wait_for_majority(self.results).await
    }
}

/// Checks that a majority of the voters has room for the file, and writes nothing.
pub async fn check_room(consensus: &Consensus, file: StoredFile) -> Result<(), Failures> {
    let ask = |peer| consensus.ask_room(peer, file.size_bytes).map(move |answer| (peer, answer));
    wait_for_majority(voters(consensus).into_iter().map(ask).collect()).await
}

async fn wait_for_majority(mut answers: FuturesUnordered<impl Future<Output = Answer>>) -> Result<(), Failures> {
    let (mut lacking, mut failures) = (majority(answers.len()), Vec::new());
    while lacking > 0 {
        match timeout(IDLE_TIMEOUT, answers.next()).await {
            Ok(Some((_, Ok(())))) => lacking -= 1,
            Ok(Some((peer, Err(error)))) => failures.push((peer, error)),
            Ok(None) | Err(_) => {
                failures.stable_sort_by_key(|(peer, _)| *peer);
                return Err(Failures(failures));
            }
        }
    }
    Ok(())
}
