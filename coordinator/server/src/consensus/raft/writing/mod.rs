//! The write path. The leader batches writes into the log; a follower forwards them to the leader.

mod batching;
mod forward;

use std::sync::Arc;
use std::time::Duration;

use rollcall_rollout::{Proposal, level_to_propose};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use super::api::{Leadership, LevelTooLow, NotProposed, ProposeError};
use super::tuning::{RETRY_FIRST, RETRY_LAST};
use super::wire::Directory;
use crate::consensus::storage::AppliedState;
use crate::consensus::storage::types::WriteOutcome;
use crate::host::task::spawn;
use batching::{PendingWrite, QUEUE, submit};
use forward::Forwarder;

pub use batching::{CommitObserver, Proposer};

/// BOUND: one attempt of a write. It covers an election and the backlog that builds up during it.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Submits writes. Clones share their queues.
#[derive(Clone)]
pub struct Writer {
    leadership: watch::Receiver<Option<Leadership>>,
    applied: watch::Receiver<AppliedState>,
    proposals: mpsc::Sender<PendingWrite>,
    forwards: mpsc::Sender<PendingWrite>,
}

impl Writer {
    /// Starts the tasks that drain the queues, and adds them to `tasks`.
    pub fn start(proposer: Proposer, directory: Directory, tasks: &mut Vec<JoinHandle<()>>) -> Self {
        let leadership = proposer.leadership.clone();
        let applied = proposer.applied.clone();
        let (proposals, proposal_queue) = mpsc::channel(QUEUE);
        let (forwards, forward_queue) = mpsc::channel(QUEUE);
        let forwarder = Forwarder { leadership: leadership.clone(), directory, here: proposals.clone() };
        tasks.extend([spawn(proposer.run(proposal_queue)), spawn(forwarder.run(forward_queue))]);
        Self { leadership, applied, proposals, forwards }
    }

    /// Makes one attempt.
    pub async fn propose(&self, proposal: Arc<Proposal>) -> Result<WriteOutcome, ProposeError> {
        self.propose_once(proposal, PROPOSE_TIMEOUT).await
    }

    /// Retries until `deadline`, as long as a retry cannot apply the write twice.
    pub async fn propose_until(
        &self,
        proposal: impl Into<Arc<Proposal>>,
        deadline: Instant,
    ) -> Result<WriteOutcome, ProposeError> {
        let proposal = proposal.into();
        let repeatable = proposal.request_id.is_some();
        let mut leadership = self.leadership.clone();
        let mut pause = RETRY_FIRST;
        let mut unknown = None;
        loop {
            leadership.mark_unchanged();
            let timeout = deadline.saturating_duration_since(Instant::now()).min(PROPOSE_TIMEOUT);
            let error = match self.propose_once(proposal.clone(), timeout).await {
                Ok(applied) => return Ok(applied),
                Err(error) => error,
            };
            let is_final = match &error {
                ProposeError::Unknown { .. } => {
                    unknown = Some(error.clone());
                    !repeatable
                }
                ProposeError::NotProposed { reason } => {
                    matches!(reason, NotProposed::TooLarge { .. } | NotProposed::Stopping)
                }
            };
            if is_final || Instant::now() + pause >= deadline {
                return Err(unknown.unwrap_or(error));
            }
            tokio::select! {
                () = sleep(pause) => {}
                changed = leadership.changed() => if changed.is_err() {
                    // This peer has stopped, so a retry can't succeed.
                    return Err(unknown.unwrap_or(NotProposed::Stopping.into()));
                },
            }
            pause = (pause * 2).min(RETRY_LAST);
        }
    }

    async fn propose_once(&self, proposal: Arc<Proposal>, timeout: Duration) -> Result<WriteOutcome, ProposeError> {
        let queue = if self.leadership.borrow().is_some_and(|leadership| leadership.is_me) {
            &self.proposals
        } else {
            &self.forwards
        };
        self.check_level(&proposal)?;
        submit(queue, proposal, timeout).await
    }

    /// Proposes only if this peer is the leader.
    pub async fn propose_here(
        &self,
        proposal: impl Into<Arc<Proposal>>,
        timeout: Duration,
    ) -> Result<WriteOutcome, ProposeError> {
        let proposal = proposal.into();
        self.check_level(&proposal)?;
        submit(&self.proposals, proposal, timeout).await
    }

    /// INVARIANT: no peer proposes a command below its level. A level never falls, so a late check is not needed.
    fn check_level(&self, proposal: &Proposal) -> Result<(), NotProposed> {
        Ok(LevelTooLow::check(&self.applied.borrow().state, level_to_propose(&proposal.command))?)
    }

    /// The number of writes that wait to be proposed.
    pub fn backlog(&self) -> u64 {
        (self.proposals.max_capacity() - self.proposals.capacity()) as u64
    }
}
