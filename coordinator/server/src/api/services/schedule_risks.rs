//! Asks a schedule's machines for their risks, for the person who is about to set it.

use futures::TryStreamExt as _;
use rollcall_ident::{Feature, NodeId};
use rollcall_proto::v1;
use rollcall_rollout::{JobKind, Node, PutOff, Schedule, State, sentences_about};
use tonic::Status;

use super::inspection;
use crate::api::calls::Api;
use crate::duties::sessions::Sessions;
use crate::messages::convert::scan;

/// BOUND: the machines that are asked, all at once.
const MAX_ASKED: usize = 1_000;

/// One sentence for each risk. A machine that is away is not asked.
pub(super) async fn risks_of_machines(
    api: &Api,
    sessions: &Sessions,
    state: &State,
    schedule: &Schedule,
) -> Result<Vec<String>, Status> {
    if !Feature::MachineGuards.is_in(state.feature_level()) {
        return Ok(Vec::new());
    }
    let can_tell = |node: &&Node| {
        node.session().is_some()
            && node.knows(Feature::MachineGuards)
            && state.absence_of(node, JobKind::Patch).is_none()
    };
    let mut nodes: Vec<&Node> = schedule.machines_in(state).filter(can_tell).collect();
    let unasked = nodes.split_off(nodes.len().min(MAX_ASKED));
    let query = Some(v1::InventoryQuery { risks: true, ..v1::InventoryQuery::default() });
    let request = v1::InspectRequest { query, ..v1::InspectRequest::default() };
    let answers: Vec<v1::InspectResponse> =
        inspection::ask(api, sessions, state, request, None, nodes)?.try_collect().await?;
    let mut texts = Vec::from_iter(unasked.into_iter().map(|node| (node, "its risks were not asked for".to_owned())));
    for answer in answers {
        let Some(node) = answer.node_id.parse::<NodeId>().ok().and_then(|id| state.nodes().get(&id)) else { continue };
        let v1::Inventory { risks, problem, .. } = answer.inventory.unwrap_or_default();
        match risks {
            Some(risks) => {
                texts.extend(risks.values.into_iter().map(|it| (node, in_words(&scan::put_off(it), schedule))))
            }
            None => texts.push((node, format!("its risks are unknown now, and each night looks again: {problem}"))),
        }
    }
    Ok(sentences_about(texts))
}

fn in_words(PutOff { risk, cause, remedy, units, .. }: &PutOff, schedule: &Schedule) -> String {
    if schedule.spec.patch.rules.accepted_risks.contains(risk) {
        return format!("{cause}; the schedule accepts that");
    }
    let work = if units.is_empty() { "reboot the machine" } else { "update or restart it, or reboot the machine" };
    format!("{cause}, so a night does not {work}; {remedy}, or pass `--accept {risk}`")
}
