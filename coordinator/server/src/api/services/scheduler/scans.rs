//! Asks each machine of an occurrence for a scan that follows its installations and its refresh, and logs what that has found.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::TryStreamExt as _;
use rollcall_ident::{NodeId, Revision, ScheduleName};
use rollcall_proto::v1;
use rollcall_rollout::{MachineScan, Proposal, ScheduleVerb, State};
use tokio::time::{Instant, sleep};
use tonic::Status;

use super::{Scheduler, WRITE_TIMEOUT};
use crate::api::services::inspection;
use crate::consensus::raft::Consensus;
use crate::messages::convert::scan;

/// BOUND: the wait for an agent that still scans. A scan has the lowest priority on its machine.
const LONGEST_SCAN: Duration = Duration::from_mins(5);

/// BOUND: how often an agent is asked that gives no scan, and the pause between. It may be about to connect to another peer.
const MAX_TRIES: u32 = 3;
const RETRY_PAUSE: Duration = Duration::from_secs(2);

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
        let answers =
            self.await_scans(consensus, query, schedule.machines_to_scan(&state).map(|node| node.id).collect()).await?;
        let mut batches = in_batches(scan::of_machines(&state, schedule, answers)).into_iter().peekable();
        while let Some(scans) = batches.next() {
            let note = ScheduleVerb::NoteScans { occurrence, scans, is_last: batches.peek().is_none() };
            self.api.commit(Proposal::internal(note.on(name)), Instant::now() + WRITE_TIMEOUT).await?;
        }
        Ok(())
    }

    /// The last answer of each machine.
    pub(super) async fn await_scans(
        &self,
        consensus: &Consensus,
        query: v1::UpdatesQuery,
        mut awaited: Vec<NodeId>,
    ) -> Result<BTreeMap<NodeId, v1::Inventory>, Status> {
        let began_at = Instant::now();
        let mut answers = BTreeMap::new();
        let mut failure_counts: BTreeMap<NodeId, u32> = BTreeMap::new();
        loop {
            for (id, answer) in self.ask_for_scans(&consensus.state().state, &query, &awaited).await? {
                *failure_counts.entry(id).or_default() += u32::from(answer.updates.is_none());
                answers.insert(id, answer);
            }
            awaited.retain(|id| {
                answers.get(id).is_some_and(|answer: &v1::Inventory| match &answer.updates {
                    Some(list) => list.is_scanning,
                    None => failure_counts[id] < MAX_TRIES,
                })
            });
            if awaited.is_empty() || began_at.elapsed() >= LONGEST_SCAN {
                return Ok(answers);
            }
            // An agent that still scans has waited with its answer already.
            if awaited.iter().all(|id| answers[id].updates.is_none()) {
                sleep(RETRY_PAUSE).await;
            }
        }
    }

    async fn ask_for_scans(
        &self,
        state: &State,
        query: &v1::UpdatesQuery,
        nodes: &[NodeId],
    ) -> Result<Vec<(NodeId, v1::Inventory)>, Status> {
        let updates = Some(v1::UpdatesQuery { is_current: true, ..query.clone() });
        self.ask_machines(state, v1::InventoryQuery { updates, ..v1::InventoryQuery::default() }, nodes).await
    }

    /// One answer for each machine.
    pub(super) async fn ask_machines(
        &self,
        state: &State,
        query: v1::InventoryQuery,
        nodes: &[NodeId],
    ) -> Result<Vec<(NodeId, v1::Inventory)>, Status> {
        let request = v1::InspectRequest { query: Some(query), ..v1::InspectRequest::default() };
        let nodes = nodes.iter().filter_map(|id| state.nodes().get(id)).collect();
        let answers: Vec<v1::InspectResponse> =
            inspection::ask(&self.api, &self.sessions, state, request, None, nodes)?.try_collect().await?;
        let with_id =
            |answer: v1::InspectResponse| Some((answer.node_id.parse().ok()?, answer.inventory.unwrap_or_default()));
        Ok(answers.into_iter().filter_map(with_id).collect())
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
