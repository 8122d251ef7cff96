//! Explains blocked replica sets and nodes that are out.

use rollcall_ident::{Feature, GroupName};

use super::{Chain, MAX_STEPS, with_detail};
use crate::model::answer::{NameList, Time, WaitingOn};
use crate::model::policy::in_words;
use crate::model::state::{Node, Rollout, State};
use crate::rules::candidate::Candidate;
use crate::rules::lanes::obstacle;

/// BOUND: blocked lanes that are searched for sets with a problem.
const MAX_LANES: usize = 1_000;

/// The clause that offers `node out`, or nothing if that would not help.
pub(crate) fn offer_out(state: &State, node: &Node) -> String {
    let helps = state.has(Feature::NodesOut) && node.out.is_none() && !state.disruptions.contains_key(&node.id);
    if !helps || node.services.is_empty() {
        return String::new();
    }
    format!("; to go on during a long repair, run `rollcall node out {} --until 7d --reason WHY`", node.name)
}

/// What to do about members that use a budget.
pub(super) fn budget_advice(state: &State, on: &WaitingOn) -> String {
    let names = on.nodes();
    let mut users = names.iter().filter_map(|name| state.node_named(name));
    let guarded = users.clone().find(|node| node.out.as_ref().is_some_and(|out| !out.waives_majority));
    if let Some(Node { name, .. }) = users.clone().find(|node| node.hold.is_some()) {
        return format!("run `rollcall node release {name}`: a held node counts as unavailable");
    }
    let wait = "repair these members, or wait until they recover";
    match (on, guarded) {
        // A service's own majority counts the members that are out.
        (WaitingOn::MajorityNeeded { .. }, _) => wait.to_owned(),
        (WaitingOn::OutMajority { .. } | WaitingOn::SetsUnknown { .. }, Some(Node { name, out, .. })) => {
            let until = out.as_ref().and_then(|out| out.until).map(|at| format!(" --until {}", Time(at)));
            let command =
                format!("rollcall node out {name}{} --waive-majority --reason WHY", until.unwrap_or_default());
            format!("{wait}; to accept the loss of the majority, run `{command}`")
        }
        (WaitingOn::SetsUnknown { node, .. }, None) => {
            format!("{wait}; `rollcall doctor` says why the sets of {node} are unknown")
        }
        _ => {
            wait.to_owned()
                + &users.find_map(|node| Some(offer_out(state, node)).filter(|it| !it.is_empty())).unwrap_or_default()
        }
    }
}

impl Chain<'_> {
    /// Adds the sets that wait for something other than a step, while the rollout goes on elsewhere.
    pub(super) fn blocked_sets(&mut self, rollout: &Rollout, depth: u32) {
        let state = self.state;
        let is_updating = |nodes: &NameList| {
            nodes.named().iter().all(|name| state.node_named(name).is_some_and(|it| state.step_of(it.id).is_some()))
        };
        let is_stuck = |step: &Candidate<'_>| match obstacle(step) {
            Some((_, WaitingOn::SetBudgetExhausted { nodes, .. })) => !is_updating(&nodes),
            Some((_, on)) => matches!(on, WaitingOn::OutMajority { .. }),
            None => false,
        };
        // The rollout's own link already names what that step waits on.
        let shown = rollout.next_in_turn().filter(|_| rollout.in_flight.is_empty()).map(|(_, node)| *node);
        let waiting = rollout.lanes.blocked_steps().take(MAX_LANES).filter(|node| Some(*node) != shown);
        let stuck = waiting.filter_map(|node| Candidate::new(state, rollout, node)).filter(is_stuck);
        for step in stuck.take(MAX_STEPS).filter(|_| rollout.status.is_moving()) {
            self.step(rollout, step.step, depth);
        }
    }

    pub(super) fn out_of(&mut self, node: &Node, group: &GroupName, depth: u32) {
        let (Some(out), Some(group)) = (&node.out, self.state.groups.get(group)) else { return };
        let effect = if group.discounted.contains_key(&node.id) {
            "it does not use the budget of"
        } else if group.open.contains_key(&node.id) {
            "its open disruption still uses the budget of"
        } else {
            "it is available, so it counts as usual in"
        };
        let text = format!(
            "{}; {effect} {}",
            with_detail(format!("{} took it out", out.by.0), out.reason.as_ref()),
            group.name
        );
        let by = match out.until {
            Some(until) => format!("wait until {}, or run `rollcall node in {}`", in_words(until), node.name),
            None => format!("run `rollcall node in {}`", node.name),
        };
        self.link(depth, format!("node {}", node.name), "out", text, out.at, by);
    }
}
