//! The list of nodes, and the view of one.

use rollcall_ident::{GroupName, NodeId, NodeName};
use rollcall_proto::v1;
use rollcall_rollout::{Health, Node, Phase, State, Subject, explain};
use tonic::Status;

use super::census::MAX_LINKS;
use super::rollout::choice;
use super::{Context, contains, group_named, page_of};
use crate::convert;
use crate::services::find_node;

/// BOUND: these keep the page below 200 KiB.
const NODES: usize = 50;
const STEPS: usize = 5;

#[derive(Debug, Clone, Copy, strum::EnumString, strum::VariantNames)]
#[strum(serialize_all = "snake_case", ascii_case_insensitive)]
enum Condition {
    Away,
    Unhealthy,
    Held,
    Out,
}

impl Condition {
    fn holds_for(self, node: &Node) -> bool {
        match self {
            Self::Away => node.session().is_none(),
            Self::Unhealthy => {
                node.services.values().any(|it| !matches!(node.health_of(it), Health::Healthy | Health::Unprovisioned))
            }
            Self::Held => node.hold.is_some(),
            Self::Out => node.out.is_some(),
        }
    }
}

impl Context<'_> {
    pub(super) fn nodes(&self, query: &v1::NodesQuery) -> Result<v1::NodesView, Status> {
        let group = convert::optional::<GroupName>("group", &group_named(self.state, &query.group))?;
        let condition = choice::<Condition>("condition", &query.condition)?;
        let node = |id: &NodeId| &self.state.nodes()[id];
        let passes = |(name, id): &&(NodeName, NodeId)| {
            contains(name.as_str(), &query.name)
                && group.as_ref().is_none_or(|group| node(id).services.contains_key(group))
                && condition.is_none_or(|condition| condition.holds_for(node(id)))
        };
        let (nodes, range) = page_of(self.census.nodes(self.state).iter().filter(passes).collect(), query.from, NODES);
        let phase = |id: &NodeId| {
            let steps = node(id).services.keys().filter_map(|group| self.state.active_rollout(group)?.steps.get(id));
            let phases = steps.map(|step| step.phase).filter(|phase| phase.holds_token() || *phase == Phase::Failed);
            Some((id.to_string(), convert::phase(phases.max_by_key(|phase| phase.holds_token())?).into()))
        };
        Ok(v1::NodesView {
            phases: nodes.iter().filter_map(|(_, id)| phase(id)).collect(),
            nodes: nodes.into_iter().map(|(_, id)| convert::node(self.state, node(id))).collect(),
            range,
        })
    }

    pub(super) fn node(&self, query: &v1::NodeQuery) -> Result<v1::NodeView, Status> {
        let (state, node) = (self.state, find_node(self.state, query.node.trim())?);
        let chain = explain(state, &Subject::Node(node.id)).unwrap_or_default();
        let rollouts = state.rollouts().values().rev().filter_map(|rollout| {
            let steps = vec![self.step(rollout, rollout.steps.get(&node.id)?)];
            Some(v1::Rollout { steps, ..convert::rollout_head(state, rollout) })
        });
        Ok(v1::NodeView {
            node: Some(convert::node(state, node)),
            chain: convert::explanations(chain.into_iter().take(MAX_LINKS).collect()),
            rollouts: rollouts.take(STEPS).collect(),
            actions: self.offers.of_node(state, node),
            history: None,
        })
    }
}

/// Whether the node's record, its lock and its latest steps are the same in both states.
pub(super) fn is_unchanged(id: NodeId, earlier: &State, state: &State) -> bool {
    let has_same_step = |group| {
        let [old, new] = [earlier, state].map(|state| state.latest_rollout(group).map(|it| (it.id, it.steps.get(&id))));
        old == new
    };
    let node = state.nodes().get(&id);
    node == earlier.nodes().get(&id)
        && state.locks().get(&id) == earlier.locks().get(&id)
        && node.is_some_and(|node| node.services.keys().all(has_same_step))
}
