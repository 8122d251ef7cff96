//! Asks machines for a scan that follows their installations and their refresh, and waits for those that still scan.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::TryStreamExt as _;
use rollcall_ident::NodeId;
use rollcall_proto::v1;
use rollcall_rollout::State;
use tokio::time::{Instant, sleep};
use tonic::Status;

use super::inspection;
use crate::api::calls::Api;
use crate::duties::sessions::Sessions;

/// BOUND: the wait for an agent that still scans. A scan has the lowest priority on its machine.
const LONGEST_SCAN: Duration = Duration::from_mins(5);

/// BOUND: how often an agent is asked that gives no scan, and the pause between. It may be about to connect to another peer.
const MAX_TRIES: u32 = 3;
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// The last answer of each machine.
pub(super) async fn await_scans(
    api: &Api,
    sessions: &Sessions,
    query: v1::UpdatesQuery,
    mut awaited: Vec<NodeId>,
) -> Result<BTreeMap<NodeId, v1::Inventory>, Status> {
    let updates = Some(v1::UpdatesQuery { is_current: true, ..query });
    let query = v1::InventoryQuery { updates, ..v1::InventoryQuery::default() };
    let began_at = Instant::now();
    let mut answers = BTreeMap::new();
    let mut failure_counts: BTreeMap<NodeId, u32> = BTreeMap::new();
    loop {
        let state = api.consensus()?.state().state;
        for (id, answer) in ask_machines(api, sessions, &state, query.clone(), &awaited).await? {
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

/// One answer for each machine.
pub(super) async fn ask_machines(
    api: &Api,
    sessions: &Sessions,
    state: &State,
    query: v1::InventoryQuery,
    nodes: &[NodeId],
) -> Result<Vec<(NodeId, v1::Inventory)>, Status> {
    let request = v1::InspectRequest { query: Some(query), ..v1::InspectRequest::default() };
    let nodes = nodes.iter().filter_map(|id| state.nodes().get(id)).collect();
    let answers: Vec<v1::InspectResponse> =
        inspection::ask(api, sessions, state, request, None, nodes)?.try_collect().await?;
    let with_id =
        |answer: v1::InspectResponse| Some((answer.node_id.parse().ok()?, answer.inventory.unwrap_or_default()));
    Ok(answers.into_iter().filter_map(with_id).collect())
}
