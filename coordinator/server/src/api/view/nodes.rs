//! The list of nodes, and the view of one.

use std::cmp::Reverse;

use rollcall_ident::{GroupName, NodeId, NodeName, StableSort as _, WallTime};
use rollcall_proto::v1;
use rollcall_rollout::{Health, JobKind, Node, Phase, State, Subject, explain};
use tonic::Status;

use super::census::MAX_LINKS;
use super::pending::Need;
use super::rollout::choice;
use super::{Context, contains, group_named, page_of};
use crate::api::calls::find_node;
use crate::messages::convert;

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
    Updates,
    Security,
    Restart,
    Reboot,
    OldLists,
}

impl Condition {
    fn holds_for(self, node: &Node, now: WallTime) -> bool {
        let has = |need: Need| node.pending.as_ref().is_some_and(|pending| need.holds_for(pending, now));
        match self {
            Self::Away => node.session().is_none(),
            Self::Unhealthy => node
                .services
                .values()
                .any(|it| !matches!(node.shown_health_of(it), Health::Healthy | Health::Unprovisioned)),
            Self::Held => node.hold.is_some(),
            Self::Out => node.out.is_some(),
            Self::Updates => has(Need::Updates),
            Self::Security => has(Need::Security),
            Self::Restart => has(Need::Restart),
            Self::Reboot => has(Need::Reboot),
            Self::OldLists => has(Need::NewLists),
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
                && condition.is_none_or(|condition| condition.holds_for(node(id), self.wall_time))
        };
        let (nodes, range) = page_of(self.census.nodes(self.state).iter().filter(passes).collect(), query.from, NODES);
        let steps: Vec<_> = nodes.iter().filter_map(|(_, id)| Some((id, self.notable_step(node(id))?))).collect();
        Ok(v1::NodesView {
            phases: steps.iter().map(|(id, (phase, _))| (id.to_string(), convert::phase(*phase).into())).collect(),
            task_kinds: steps
                .iter()
                .filter_map(|(id, (_, kind))| Some((id.to_string(), (*kind)?.to_string())))
                .collect(),
            nodes: nodes.into_iter().map(|(_, id)| convert::node(self.state, node(id))).collect(),
            range,
        })
    }

    /// The phase of the node's step that holds a token or else has failed, and the kind of its task.
    fn notable_step(&self, node: &Node) -> Option<(Phase, Option<JobKind>)> {
        let rollouts = node.services.keys().filter_map(|group| self.state.active_rollout(group));
        let of_rollouts = rollouts.filter_map(|rollout| Some((rollout.steps.get(&node.id)?.phase, None)));
        let of_tasks =
            self.state.open_tasks().filter_map(|task| Some((task.steps.get(&node.id)?.phase, Some(task.kind))));
        let notable = of_rollouts.chain(of_tasks).filter(|(phase, _)| phase.holds_token() || *phase == Phase::Failed);
        notable.max_by_key(|(phase, _)| phase.holds_token())
    }

    pub(super) fn node(&self, query: &v1::NodeQuery) -> Result<v1::NodeView, Status> {
        let (state, node) = (self.state, find_node(self.state, query.node.trim())?);
        let chain = explain(state, &Subject::Node(node.id)).unwrap_or_default();
        let mut own: Vec<_> = state.rollouts().values().filter(|it| it.steps.contains_key(&node.id)).collect();
        own.stable_sort_by_key(|rollout| Reverse(rollout.start_order()));
        let rollouts = own.into_iter().filter_map(|rollout| {
            let steps = vec![self.step(rollout, rollout.steps.get(&node.id)?)];
            Some((rollout.start_order(), v1::Rollout { steps, ..convert::rollout_head(state, rollout) }))
        });
        let tasks = state.tasks().values().rev().filter_map(|task| {
            let steps = vec![convert::task_step(state, task, task.steps.get(&node.id)?, self.now)];
            Some((task.start_order(), v1::Rollout { steps, ..self.task_in_brief(task) }))
        });
        let mut latest: Vec<(_, v1::Rollout)> = rollouts.take(STEPS).chain(tasks.take(STEPS)).collect();
        latest.stable_sort_by_key(|(order, _)| Reverse(*order));
        Ok(v1::NodeView {
            node: Some(convert::node(state, node)),
            chain: convert::explanations(chain.into_iter().take(MAX_LINKS).collect()),
            rollouts: latest.into_iter().map(|(_, rollout)| rollout).take(STEPS).collect(),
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
        && earlier
            .tasks()
            .changes(state.tasks())
            .all(|(_, old, new)| old.and_then(|task| task.steps.get(&id)) == new.and_then(|task| task.steps.get(&id)))
        && state.locks().get(&id) == earlier.locks().get(&id)
        && node.is_some_and(|node| node.services.keys().all(has_same_step))
}
