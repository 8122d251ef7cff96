//! Logs what only the host peer can see of an agent: that it still answers beside a copy, or that it knows more than the log.

use std::time::Duration;

use rollcall_ident::{NodeId, Revision, SessionEpoch};
use rollcall_rollout::{Command, NodeReport, Proposal, Report};
use tokio::time::Instant;

use crate::consensus::raft::{Consensus, ProposeError};
use crate::host::task::spawn;

/// BOUND: the wait for a report to commit. It is long enough for an election.
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// Heartbeats that arrive closer together may have waited in a buffer, and prove nothing about the agent now.
const SHORTEST_PROOF: Duration = Duration::from_millis(500);

/// Proposes a report in the agent's name.
pub(super) async fn report(
    consensus: &Consensus,
    node: NodeId,
    epoch: SessionEpoch,
    report: Report,
) -> Result<(), ProposeError> {
    let proposal = Proposal::internal(Command::Reports { reports: vec![NodeReport { node, epoch, report }] });
    consensus.propose_until(proposal, Instant::now() + REPORT_TIMEOUT).await.map(drop)
}

/// Notices that an agent goes on after another one has claimed its identity.
#[derive(Default)]
pub(super) struct ClaimWatch {
    /// The claim that was open at an earlier heartbeat, and the time of that heartbeat.
    seen: Option<(Revision, Instant)>,
}

impl ClaimWatch {
    /// If the report fails, the claim stays open and later heartbeats repeat it.
    pub fn note_heartbeat(&mut self, consensus: &Consensus, node: NodeId, epoch: SessionEpoch) {
        let open = consensus.state().state.unanswered_claim(node);
        self.seen = open.map(|claim| self.seen.unwrap_or((claim, Instant::now())));
        if let Some((claim, _)) = self.seen.take_if(|(_, at)| at.elapsed() >= SHORTEST_PROOF) {
            let consensus = consensus.clone();
            spawn(async move {
                if let Err(error) = report(&consensus, node, epoch, Report::HeardAfter(claim)).await {
                    tracing::debug!(%node, %error, "could not record that the node answers beside a copy");
                }
            });
        }
    }
}
