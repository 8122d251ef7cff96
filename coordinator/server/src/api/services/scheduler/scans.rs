//! Asks each machine of an occurrence for a scan that follows its installations and its refresh, and logs what that has found.

use std::sync::Arc;

use rollcall_ident::{NodeId, Revision, ScheduleName};
use rollcall_proto::v1;
use rollcall_rollout::{MachineScan, Proposal, ScheduleVerb};
use tokio::time::Instant;
use tonic::Status;

use super::{Scheduler, WRITE_TIMEOUT};
use crate::api::services::current_scans::await_scans;
use crate::consensus::raft::Consensus;
use crate::messages::convert::scan;

/// BOUND: an entry takes no further scan once it has this size. With the largest scan, that is below the limit of a proposal.
const BATCH_BYTES: usize = 256 * 1024;

impl Scheduler {
    pub(super) async fn try_to_scan(
        &self,
        consensus: &Consensus,
        name: &ScheduleName,
        occurrence: Revision,
    ) -> Result<(), Status> {
        let state = consensus.state().state;
        let Some(schedule) = state.schedules().get(name) else { return Ok(()) };
        // A follower's result names all updates that wait for staging.
        let security = schedule.offers.values().all(|offer| offer.wait.is_none());
        let query = v1::UpdatesQuery { security, ..v1::UpdatesQuery::default() };
        let asked = schedule.machines_to_scan(&state).map(|node| node.id).collect();
        let answers = await_scans(&self.api, &self.sessions, query, asked).await?;
        let mut batches = in_batches(scan::of_machines(&state, schedule, answers)).into_iter().peekable();
        while let Some(scans) = batches.next() {
            let note = ScheduleVerb::NoteScans { occurrence, scans, is_last: batches.peek().is_none() };
            self.api.commit(Proposal::internal(note.on(name)), Instant::now() + WRITE_TIMEOUT).await?;
        }
        Ok(())
    }
}

/// There is always a batch, because the last one ends the occurrence.
fn in_batches(scans: impl Iterator<Item = (NodeId, MachineScan)>) -> Vec<Vec<(NodeId, Arc<MachineScan>)>> {
    let (mut full, mut batch, mut bytes) = (Vec::new(), Vec::new(), 0);
    for (id, scan) in scans {
        if bytes >= BATCH_BYTES {
            full.push(std::mem::take(&mut batch));
            bytes = 0;
        }
        bytes += bincode::sealed_len(&(id, &scan));
        batch.push((id, Arc::new(scan)));
    }
    full.push(batch);
    full
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scans_of_a_neglected_fleet_fit_into_entries() {
        let scan = MachineScan { problem: Some("x".repeat(5_000)), ..MachineScan::default() };
        let batches = in_batches(std::iter::repeat_n((NodeId([1; 16]), scan), 250));
        assert_eq!(batches.iter().map(Vec::len).sum::<usize>(), 250);
        assert!(batches.iter().all(|batch| bincode::sealed_len(batch) < 2 * BATCH_BYTES));
        assert_eq!(in_batches(std::iter::empty()).len(), 1);
    }
}
