//! Batches the reports of all sessions into log entries. The next batch collects while one proposal is in flight, so a
//! single report is proposed at once and concurrent reports share an entry.

use std::time::Duration;

use rollcall_proto::v1;
use rollcall_rollout::{Command, NodeReport, Proposal, Rejection, Reply};
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::ToAgent;
use super::session::message;
use crate::consensus::raft::{Consensus, NotProposed, ProposeError, WriteOutcome};

/// BOUND: queued reports. When the queue is full, sessions stop reading from their agents.
pub(super) const QUEUE_CAPACITY: usize = 4_096;

/// BOUND: reports per entry, so that applying one entry does not delay the others.
const MAX_BATCH_REPORTS: usize = 1_000;

/// BOUND: bytes per entry, half of the limit for a proposal. A failure report carries up to 4 KiB of output.
const MAX_BATCH_BYTES: usize = 512 << 10;

/// Range of the back-off between attempts. A change of leader ends the wait early.
const RETRY_FIRST: Duration = Duration::from_millis(20);
const RETRY_LAST: Duration = Duration::from_millis(250);

/// A report that waits to be proposed.
pub(super) struct PendingReport {
    pub number: u64,
    pub report: NodeReport,
    /// A slot for the answer, reserved in the session's outbound channel.
    pub answer: mpsc::OwnedPermit<ToAgent>,
    /// Cancelled when the session ends. The report is then dropped.
    pub session_ended: CancellationToken,
}

/// Proposes reports, one batch at a time.
pub(super) struct Batcher {
    consensus: Consensus,
    stopping: CancellationToken,
}

impl Batcher {
    pub fn new(consensus: Consensus, stopping: CancellationToken) -> Self {
        Self { consensus, stopping }
    }

    /// Proposes queued reports until the peer stops.
    pub async fn run(self, mut queue: mpsc::Receiver<PendingReport>) {
        let mut waiting = Vec::new();
        loop {
            let work = async {
                if waiting.is_empty() {
                    queue.recv_many(&mut waiting, MAX_BATCH_REPORTS).await;
                }
                let batch = take_batch(&mut waiting);
                self.propose(batch).await;
            };
            tokio::select! {
                () = work => {}
                () = self.stopping.cancelled() => return,
            }
            if waiting.is_empty() && queue.is_closed() && queue.is_empty() {
                return;
            }
        }
    }

    /// Proposes a batch and retries until it has an outcome. Retrying is safe: `apply` accepts a duplicate report
    /// without effect.
    ///
    /// ORDER: the next batch waits for this one, so a session's reports stay in order.
    async fn propose(&self, mut batch: Vec<PendingReport>) {
        let mut leadership = self.consensus.leadership();
        let mut pause = RETRY_FIRST;
        loop {
            batch.retain(|pending| !pending.session_ended.is_cancelled());
            if batch.is_empty() {
                return;
            }
            leadership.mark_unchanged();
            let reports = batch.iter().map(|pending| pending.report.clone()).collect();
            match self.consensus.propose(Proposal::internal(Command::Reports { reports })).await {
                Ok(applied) => return send_answers(batch, &applied),
                Err(ProposeError::NotProposed { reason: NotProposed::Stopping }) => return,
                Err(error) => tracing::debug!(%error, reports = batch.len(), "could not propose reports; retrying"),
            }
            tokio::select! {
                () = sleep(pause) => {}
                // Consensus has shut down.
                changed = leadership.changed() => if changed.is_err() { return },
            }
            pause = (pause * 2).min(RETRY_LAST);
        }
    }
}

/// Removes and returns as many reports as fit in one entry. The first is taken whatever its size.
fn take_batch(waiting: &mut Vec<PendingReport>) -> Vec<PendingReport> {
    let mut bytes = 0;
    let fits = waiting.iter().take_while(|pending| {
        bytes += bincode::sealed_len(&pending.report);
        bytes <= MAX_BATCH_BYTES
    });
    let count = fits.count().max(1).min(waiting.len());
    waiting.drain(..count).collect()
}

/// Sends each report's outcome to its agent.
fn send_answers(batch: Vec<PendingReport>, applied: &WriteOutcome) {
    let outcomes: Vec<Result<(), Rejection>> = match &applied.outcome {
        Ok(Reply::Reported(outcomes)) => outcomes.clone(),
        Ok(other) => {
            tracing::error!(?other, "unexpected reply to a batch of reports");
            return;
        }
        Err(rejection) => vec![Err(Rejection::clone(rejection)); batch.len()],
    };
    for (pending, outcome) in batch.into_iter().zip(outcomes) {
        let (refusal, text) = match outcome {
            Ok(()) => (String::new(), String::new()),
            Err(rejection) => (rejection.name().to_owned(), rejection.to_string()),
        };
        let answer = v1::ReportAnswer { number: pending.number, refusal, message: text, revision: applied.revision.0 };
        pending.answer.send(Ok(message(v1::peer_message::Kind::Answer(answer))));
    }
}

#[cfg(test)]
mod tests {
    use rollcall_ident::{BootId, NodeId, ReleaseIdent, SessionEpoch};
    use rollcall_rollout::{Health, Instance, Report, ServiceStatus};

    use super::*;

    /// Consensus rejects an oversized entry, and the batcher would retry it forever.
    #[tokio::test]
    async fn batch_with_the_longest_names_stays_within_the_size_limit() {
        let part = "x".repeat(100);
        let release: ReleaseIdent = format!("{part}/{part}/{part}/20260101000000").parse().unwrap();
        let status = ServiceStatus {
            group: format!("{part}.{part}").parse().unwrap(),
            release: Some(release.clone()),
            instance: Some(Instance { pid: 1, start_time: 1, boot_id: BootId([1; 16]), release }),
            health: Health::Healthy,
            health_detail: String::new(),
            primary: false,
            priority: None,
        };
        let (answers, _agent) = mpsc::channel(MAX_BATCH_REPORTS);
        let pending = |number| PendingReport {
            number,
            report: NodeReport {
                node: NodeId([1; 16]),
                epoch: SessionEpoch(1),
                report: Report::Status(status.clone()),
            },
            answer: answers.clone().try_reserve_owned().unwrap(),
            session_ended: CancellationToken::new(),
        };
        let mut waiting: Vec<_> = (0..MAX_BATCH_REPORTS as u64).map(pending).collect();
        let reports: Vec<_> = take_batch(&mut waiting).into_iter().map(|pending| pending.report).collect();
        assert!(!reports.is_empty() && !waiting.is_empty(), "{} and {}", reports.len(), waiting.len());
        assert!(bincode::sealed_len(&Command::Reports { reports }) <= MAX_BATCH_BYTES);
    }
}
