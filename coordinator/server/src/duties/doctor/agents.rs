//! Names the agents that are too old for this peer.

use std::collections::BTreeSet;

use rollcall_ident::{NodeName, PREVIOUS_RELEASE};
use rollcall_rollout::{Finding, Node, ProblemSubject, Severity, State, few};

pub(super) const CHECK_COUNT: usize = 1;

/// The state has the version of a node's last session. `refused` adds the nodes that never had one, or were downgraded since.
///
/// - `agent_too_old`: The peers refuse an agent from before the previous release. Its services keep running, but nothing
///   updates or watches them. Severity: error.
pub(super) fn agent_too_old(state: &State, refused: Vec<NodeName>) -> Option<Finding> {
    let recorded = state.nodes().values().filter(|node| node.has_refused_agent() && node.out.is_none());
    let is_settled = |node: &Node| node.session().is_some() || node.out.is_some();
    let unsettled = refused.iter().filter(|name| !state.node_named(name).is_some_and(is_settled));
    let names: BTreeSet<&str> = recorded.map(|node| &node.name).chain(unsettled).map(NodeName::as_str).collect();
    let names = few(names)?;
    Some(Finding {
        severity: Severity::Error,
        check: "agent_too_old",
        subject: ProblemSubject::Other("agents".to_owned()),
        text: format!("the agents of {names} are older than {PREVIOUS_RELEASE}, so this release refuses them"),
        advice: "upgrade rollcall-node on those machines by hand; their services keep running".into(),
    })
}
