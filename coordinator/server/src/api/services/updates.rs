//! Names the pending updates of each machine. It asks the agents, and writes nothing to the log.

use futures::{StreamExt as _, TryStreamExt as _, stream};
use rollcall_ident::{Feature, NodeId};
use rollcall_proto::v1;
use rollcall_rollout::{JobKind, Node, State};
use tonic::Status;

use super::task_selection::select_among;
use super::{ResponseStream, Services, inspection};
use crate::api::calls::Caller;
use crate::duties::sessions::NOT_CONNECTED;
use crate::messages::convert;

impl Services {
    /// One answer for each selected node, in the order in which they become known.
    pub(super) async fn node_updates(
        &self,
        caller: &Caller,
        request: v1::UpdatesRequest,
    ) -> Result<ResponseStream<v1::NodeUpdates>, Status> {
        let updates = request.query.unwrap_or_default();
        if request.counts_only && (request.refresh || !updates.cve.is_empty()) {
            return Err(convert::FieldError::new("counts_only", "asks no agent, which `refresh` and `cve` need").into());
        }
        let query = v1::InventoryQuery { updates: Some(updates), refresh: request.refresh, ..Default::default() };
        convert::check_inventory_query(&query)?;
        let selector = convert::selector(&request.nodes, &request.labels)?;
        let view = self.api.read(caller, None).await?;
        let state: &State = &view.state;
        let (mut known, mut to_ask) = (Vec::new(), Vec::new());
        let selected = select_among(state, None, &selector)?;
        if request.refresh {
            caller.authorize_task(state, JobKind::Patch, &selected)?;
        }
        for node in selected.iter().map(|id| &state.nodes()[id]) {
            let is_managed = node.task_support.as_ref().is_some_and(|support| support.is_managed);
            if node.pending.is_none() && !is_managed {
                known.push(last_reported(state, node, "silent", ""));
            } else if node.session().is_none() {
                known.push(last_reported(state, node, "unanswered", NOT_CONNECTED));
            } else if request.counts_only || caller.authorize_task(state, JobKind::Patch, [&node.id]).is_err() {
                known.push(last_reported(state, node, if node.pending.is_some() { "counted" } else { "silent" }, ""));
            } else {
                to_ask.push(node);
            }
        }
        let inspection = v1::InspectRequest { query: Some(query), ..v1::InspectRequest::default() };
        let answers = inspection::ask(&self.api, &self.sessions, state, inspection, None, to_ask)?;
        let state = state.clone();
        let asked = answers.try_filter_map(move |answer| std::future::ready(Ok(answered(&state, answer))));
        Ok(stream::iter(known).map(Ok).chain(asked).boxed())
    }
}

fn last_reported(state: &State, node: &Node, answer: &str, problem: &str) -> v1::NodeUpdates {
    let counts = convert::pending(state, node);
    v1::NodeUpdates {
        node_id: node.id.to_string(),
        node_name: node.name.to_string(),
        answer: answer.to_owned(),
        problem: problem.to_owned(),
        list: Some(v1::UpdateList { counts, ..v1::UpdateList::default() }),
        records_installations: node.knows(Feature::UpdateEvidence),
        away: node.session().is_none(),
        last_patch: node.last_patch().map(convert::last_patch),
    }
}

fn answered(state: &State, answer: v1::InspectResponse) -> Option<v1::NodeUpdates> {
    let node = state.nodes().get(&answer.node_id.parse::<NodeId>().ok()?)?;
    let v1::Inventory { updates, problem, .. } = answer.inventory.unwrap_or_default();
    Some(match updates {
        Some(mut list) => {
            list.counts
                .iter_mut()
                .for_each(|counts| counts.is_unknown_to_schedule = state.is_unknown_to_schedule(node));
            v1::NodeUpdates {
                list: Some(with_barred_versions(list, state, node)),
                ..last_reported(state, node, "named", "")
            }
        }
        None => last_reported(state, node, "unanswered", &problem),
    })
}

/// Marks the offered versions that are in quarantine or suspect, which the agent does not know.
fn with_barred_versions(mut list: v1::UpdateList, state: &State, node: &Node) -> v1::UpdateList {
    for update in &mut list.packages {
        let is_suspect = state.suspects_for(node).any(|(_, suspects)| suspects.contains(&update.name, &update.offered));
        update.barred = if is_suspect { "suspect" } else { "" }.to_owned();
    }
    for (package, version) in state.quarantined_versions_on(node) {
        // A group also owns the packages that are built with its own.
        let own = list.packages.iter().find(|update| update.name == package && !update.source.is_empty());
        let source = own.map_or(package, |own| &own.source).to_owned();
        for update in &mut list.packages {
            if update.offered == version && (update.name == package || update.source == source) {
                "quarantined".clone_into(&mut update.barred);
            }
        }
    }
    list
}
