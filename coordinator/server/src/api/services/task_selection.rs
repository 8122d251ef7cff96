//! Finds the machines that a request for a task selects.

use std::collections::BTreeSet;

use rollcall_ident::{GroupName, NodeId};
use rollcall_proto::v1;
use rollcall_rollout::{Job, Node, Rejection, Selector, State};
use tonic::Status;

use crate::messages::convert::{self, FieldError};

/// The state machine refuses unknown ids, and an empty list.
pub(super) fn select_machines(state: &State, request: &v1::TaskRequest, job: &Job) -> Result<BTreeSet<NodeId>, Status> {
    let selector = convert::selector(&request.nodes, &request.labels)?;
    if !request.node_ids.is_empty() {
        if !selector.is_empty() {
            return Err(FieldError::new("node_ids", "takes the place of `nodes` and `labels`; give only one").into());
        }
        return Ok(request.node_ids.iter().map(|id| convert::required("node_ids", id)).collect::<Result<_, _>>()?);
    }
    let group = match job {
        Job::Run(run) | Job::RunNow(run) => run.group.as_ref(),
        Job::Drain(_) if selector.is_empty() => return Err(FieldError::new("nodes", "must name the node").into()),
        Job::Drain(_) | Job::Patch(_) => None,
    };
    select_among(state, group, &selector)
}

/// The members of `group`, or else all nodes, that the selector matches. An empty one matches all.
pub(super) fn select_among(
    state: &State,
    group: Option<&GroupName>,
    selector: &Selector,
) -> Result<BTreeSet<NodeId>, Status> {
    let candidates = candidates(state, group)?;
    if selector.is_empty() {
        return Ok(candidates.iter().map(|node| node.id).collect());
    }
    let selected: BTreeSet<_> = candidates.iter().filter(|node| selector.matches(node)).map(|node| node.id).collect();
    match complaint(selector, &candidates, &selected) {
        None => Ok(selected),
        Some(complaint) => {
            let who = group.map_or_else(|| "node".to_owned(), |group| format!("member of {group}"));
            Err(convert::not_found("no_machine", format!("no {who} {complaint}; `rollcall node list` shows the nodes")))
        }
    }
}

fn candidates<'a>(state: &'a State, group: Option<&GroupName>) -> Result<Vec<&'a Node>, Status> {
    let Some(name) = group else { return Ok(state.nodes().values().collect()) };
    let group = state.groups().get(name).ok_or_else(|| convert::refused(&Rejection::UnknownGroup(name.clone())))?;
    Ok(state.members(group).map(|(node, _)| node).collect())
}

/// Each pattern must match a name. A mistyped one would otherwise leave its machines out unnoticed.
fn complaint(selector: &Selector, candidates: &[&Node], selected: &BTreeSet<NodeId>) -> Option<String> {
    let mut patterns = selector.names.iter();
    if let Some(unused) = patterns.find(|pattern| !candidates.iter().any(|node| pattern.matches(node.name.as_str()))) {
        return Some(format!("matches {unused}"));
    }
    let labels: Vec<String> = selector.labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
    let such = if selector.names.is_empty() { "" } else { "with such a name " };
    selected.is_empty().then(|| format!("{such}has {}", labels.join(" and ")))
}
