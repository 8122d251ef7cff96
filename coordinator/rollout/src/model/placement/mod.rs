//! Replica sets and failure domains: where each member stands, and the indexes with which the gates check that.
//!
//! The rules themselves are in [`crate::rules::budget`].

mod lanes;
mod layout;
mod report;

pub(crate) use lanes::{Lane, Lanes, Waiters};
pub(crate) use layout::{Layout, Placed, Share};
pub use report::SetReport;

use rollcall_ident::SetNames;

use crate::model::policy::Policy;
use crate::model::state::{Group, Node, Service};

/// The value of a node's label. A blank one counts as missing.
pub(crate) fn label_of<'a>(node: &'a Node, label: &str) -> Option<&'a str> {
    node.labels.get(label).map(|value| value.trim()).filter(|value| !label.is_empty() && !value.is_empty())
}

/// The node's failure domain, if the policy has domains and the node has their label.
pub(crate) fn domain_of<'a>(policy: &Policy, node: &'a Node) -> Option<&'a str> {
    label_of(node, &policy.failure_domain)
}

/// The failure domain in which a member may go down with others. One that may be in two has none.
pub(crate) fn shared_domain_of<'a>(group: &Group, node: &'a Node) -> Option<&'a str> {
    let has_moved = node.services.get(&group.name).is_some_and(|service| service.former_domain.is_some());
    domain_of(&group.policy, node).filter(|_| !has_moved)
}

/// The sets in whose budgets a member counts. The error says why they are unknown.
pub(crate) fn sets_of(policy: &Policy, node: &Node, service: &Service) -> Result<SetNames, String> {
    let named = named_sets_of(policy, node, service)?;
    match &service.formerly_labelled_sets {
        Some(former) => named.union(former).map_err(|problem| problem.to_string()),
        None => Ok(named),
    }
}

/// The sets that a member reports, and those of its label.
fn named_sets_of(policy: &Policy, node: &Node, service: &Service) -> Result<SetNames, String> {
    let labelled = label_of(node, &policy.set_label).map(SetNames::from_list).transpose();
    let labelled = labelled.map_err(|problem| format!("label {}: {problem}", policy.set_label))?;
    match (&service.sets, labelled, &service.facts.sets) {
        (Some(reported), Some(labelled), _) => reported.union(&labelled).map_err(|problem| problem.to_string()),
        (Some(reported), None, _) => Ok(reported.clone()),
        (None, _, SetReport::Unreadable(problem)) => Err(problem.clone()),
        (None, _, SetReport::Named(_)) => Err("its old and its new sets together exceed the limit".to_owned()),
        (None, Some(labelled), _) => Ok(labelled),
        (None, None, _) if policy.set_label.is_empty() => Err("it reports no sets".to_owned()),
        (None, None, _) => Err(format!("it reports no sets, and has no label {}", policy.set_label)),
    }
}
