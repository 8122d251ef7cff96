//! Asks a schedule's machines for their risks, for the person who is about to set it.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt as _;
use rollcall_ident::{NodeId, StableSort as _, natural_key};
use rollcall_proto::v1;
use rollcall_rollout::{Node, PutOff, Schedule, State, sentences_about};
use tokio::time::{Instant, timeout_at};
use tonic::Status;

use super::inspection;
use crate::api::calls::Api;
use crate::duties::sessions::{NOT_CONNECTED, Sessions};
use crate::messages::convert::scan;

/// BOUND: the machines that are asked, all at once.
const MAX_ASKED: usize = 1_000;

/// BOUND: the time that an agent gets for its questions.
const AGENT_LIMIT: Duration = Duration::from_secs(15);

/// The time for the agents' answers to arrive, and the same again for the rest of the call.
const MARGIN: Duration = Duration::from_secs(1);

/// One sentence for each risk, and for each machine whose risks are not all known before the call's `deadline`.
pub(super) async fn risks_of_machines(
    api: &Api,
    sessions: &Sessions,
    state: &State,
    schedule: &Schedule,
    deadline: Instant,
) -> Result<Vec<String>, Status> {
    // The schedule's other effects name the machines that it skips.
    let can_tell = |node: &&Node| state.inability_of(node).is_none();
    let (mut nodes, away): (Vec<&Node>, Vec<&Node>) =
        schedule.machines_in(state).filter(can_tell).partition(|node| node.session().is_some());
    let unasked = nodes.split_off(nodes.len().min(MAX_ASKED));
    let mut texts: Vec<(&Node, String)> = away.into_iter().map(|node| (node, unknown(NOT_CONNECTED))).collect();
    texts.extend(unasked.into_iter().map(|node| (node, unknown("it is beyond the machines that one call asks"))));
    let limit = deadline.saturating_duration_since(Instant::now()).saturating_sub(2 * MARGIN).min(AGENT_LIMIT);
    let deadline = Instant::now() + limit + MARGIN;
    let risks_limit_ms = limit.as_millis().try_into().ok();
    let query = Some(v1::InventoryQuery { risks: true, risks_limit_ms, ..v1::InventoryQuery::default() });
    let request = v1::InspectRequest { query, ..v1::InspectRequest::default() };
    let mut awaited: BTreeMap<NodeId, &Node> = nodes.iter().map(|node| (node.id, *node)).collect();
    let mut answers = inspection::ask(api, sessions, state, request, None, nodes)?;
    while let Ok(Some(answer)) = timeout_at(deadline, answers.next()).await {
        let answer = answer?;
        let Some(node) = answer.node_id.parse().ok().and_then(|id: NodeId| awaited.remove(&id)) else { continue };
        let v1::Inventory { risks, problem, .. } = answer.inventory.unwrap_or_default();
        let Some(risks) = risks else {
            texts.push((node, unknown(if problem.is_empty() { "its agent has named none" } else { &problem })));
            continue;
        };
        texts.extend(risks.values.into_iter().map(|risk| (node, in_words(&scan::put_off(risk), schedule))));
        if !problem.is_empty() {
            texts.push((node, format!("some of its risks are unknown now, and each night looks again: {problem}")));
        }
    }
    texts.extend(awaited.into_values().map(|node| (node, unknown("its agent has not answered in time"))));
    texts.stable_sort_by_key(|(node, _)| natural_key(node.name.as_str()));
    Ok(sentences_about(texts))
}

fn unknown(cause: &str) -> String {
    format!("its risks are unknown now, and each night looks again: {cause}")
}

fn in_words(PutOff { risk, cause, remedy, units, packages, .. }: &PutOff, schedule: &Schedule) -> String {
    if schedule.spec.patch.rules.accepted_risks.contains(risk) {
        return format!("{cause}; the schedule accepts that");
    }
    let work = match (units.is_empty(), packages.is_empty()) {
        (true, true) => "reboot the machine",
        (true, false) => "update the program, or reboot the machine",
        (false, _) => "update or restart it, or reboot the machine",
    };
    format!("{cause}, so a night does not {work}; {remedy}, or pass `--accept {risk}`")
}
