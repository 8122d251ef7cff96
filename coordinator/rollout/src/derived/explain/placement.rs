//! Explains used budgets, blocked replica sets and nodes that are out.

use rollcall_ident::GroupName;

use super::advice::release;
use super::advice_on;
use super::disruption::recovery_advice;
use super::member::{away_advice, end_repair, health_advice, recheck_advice, start_advice};
use super::{Chain, MAX_STEPS, with_reason};
use crate::derived::advice::{Action, Advice, AdviceList, Guarantee};
use crate::model::answer::{NameList, WaitingOn};
use crate::model::policy::in_words;
use crate::model::state::{Group, Node, PauseCause, Rollout, State};
use crate::rules::gates::lanes::obstacle;
use crate::rules::work::candidate::Candidate;

/// BOUND: blocked lanes that are searched for sets with a problem.
const MAX_LANES: usize = 1_000;

/// What to do about the members that use a budget of `group`. It names the first that needs an operator.
pub(super) fn budget_advice(state: &State, group: &Group, on: &WaitingOn) -> AdviceList {
    let names = on.nodes();
    if names.is_empty() && matches!(on, WaitingOn::MajorityNeeded { .. }) {
        let accept = "roll out a release with `needs_majority = false` in its manifest, or with \
                      `accept = \"lost-majority\"` for a pack";
        return Advice::manual("add voters").or(Advice::manual(accept).giving_up(Guarantee::Majority));
    }
    let users: Vec<&Node> = names.iter().filter_map(|name| state.node_named(name)).collect();
    if let Some(held) = users.iter().find(|node| node.hold.is_some()) {
        return release(&held.name).remark(": a held node counts as unavailable").into();
    }
    let is_in_turn = |node: &Node| {
        let is_working = state.disruptions.get(&node.id).is_some_and(|open| !open.is_work_over());
        is_working && node.session().is_some()
    };
    let user = users.iter().find(|node| !is_in_turn(node)).or(users.first());
    let advice = user.map_or_else(|| wait_for_turns().into(), |node| user_advice(state, group, node));
    let waiver = users.iter().find_map(|node| {
        let out = node.out.as_ref().filter(|out| !out.waives_majority)?;
        Some(Advice::run(Action::WaiveMajority { node: node.name.clone(), until: out.until }))
    });
    // A stopped service starts only in a step, and a node that is out gets none.
    let is_left_stopped = |node: &&&Node| {
        node.out.is_some() && !node.is_returning() && node.session().is_some() && node.is_down(&group.name)
    };
    let bring_in = users.iter().find(is_left_stopped).filter(|_| group.active_rollout.is_some());
    let advice = advice.or(bring_in
        .map(|node| Advice::run(Action::In { node: node.name.clone() }).when("to let the rollout start its service,")));
    // A majority also counts the members that are out.
    let is_out = |action: &Action| matches!(action, Action::Out { .. });
    match on {
        WaitingOn::MajorityNeeded { .. } => advice.without(is_out),
        WaitingOn::OutMajority { .. } => advice.without(is_out).or(waiver),
        WaitingOn::SetsUnknown { node, .. } => {
            advice.or(Advice::shown_by("rollcall doctor", &format!("why the sets of {node} are unknown"))).or(waiver)
        }
        _ => advice,
    }
}

fn wait_for_turns() -> Advice {
    Advice::wait("wait for the end of their turns")
}

/// What makes one member available again.
fn user_advice(state: &State, group: &Group, node: &Node) -> AdviceList {
    match state.disruptions.get(&node.id).filter(|open| open.covers(&group.name)) {
        Some(open) if open.step().is_none() => recovery_advice(state, node, open),
        _ if node.session().is_none() => away_advice(state, node, None),
        Some(_) => wait_for_turns().into(),
        None if state.needs_repair(group, node) => {
            health_advice(state, group, node).or(start_advice(state, group, node))
        }
        None if group.not_serving.contains_key(&node.id) => {
            let why = &node.services[&group.name].facts.cannot_serve;
            Advice::wait(format!("wait until {} serves again: {why}", node.name)).into()
        }
        None if node.is_drained() => end_repair(state, node),
        None if node.services.get(&group.name).is_some_and(|it| it.missed_recheck.is_some()) => {
            recheck_advice(group, node)
        }
        None => wait_for_turns().into(),
    }
}

impl Chain<'_> {
    /// Adds the sets and members that wait for something other than a step, while the rollout goes on elsewhere.
    pub(super) fn blocked_sets(&mut self, rollout: &Rollout, depth: u32) {
        let state = self.state;
        let is_updating = |nodes: &NameList| {
            nodes.named().iter().all(|name| state.node_named(name).is_some_and(|it| state.step_of(it.id).is_some()))
        };
        let lasts = |on: &WaitingOn| match on {
            WaitingOn::SetBudgetExhausted { nodes, .. } | WaitingOn::SetsUnknown { nodes, .. } => !is_updating(nodes),
            _ => matches!(on, WaitingOn::OutMajority { .. }),
        };
        let is_stuck = |step: &Candidate<'_>| match obstacle(step) {
            Some((_, WaitingOn::MachineNeeded { on, .. })) => lasts(&on),
            Some((_, on)) => lasts(&on),
            None => false,
        };
        // The rollout's own link already names what that step waits on.
        let shown = rollout.next_in_turn().filter(|_| rollout.in_flight.is_empty()).map(|(_, node)| *node);
        let waiting = rollout.lanes.blocked_steps().take(MAX_LANES).filter(|node| Some(*node) != shown);
        let stuck = waiting.filter_map(|node| Candidate::new(state, rollout, node)).filter(is_stuck);
        let last = rollout.queue.iter().rev().take_while(|(rank, _)| rank.goes_last()).take(MAX_LANES);
        let last = last
            .filter(|(_, node)| Some(**node) != shown)
            .filter_map(|(_, node)| Candidate::new(state, rollout, *node));
        let undrainable = last.filter(|step| step.can_be_drained().is_err());
        for step in stuck.chain(undrainable).take(MAX_STEPS) {
            if rollout.status.is_moving() {
                self.step(rollout, step.step, depth);
            } else if rollout.pause_causes.contains(&PauseCause::ProgressDeadline)
                && let Some((_, on)) = obstacle(&step)
            {
                let text = format!("after the pause, its step waits on {on}");
                let advice = advice_on(state, &on, rollout);
                self.link(depth, format!("node {}", step.node.name), on.name(), text, step.step.phase_since, advice);
                self.causes(&on, rollout, depth + 1);
            }
        }
    }

    pub(super) fn out_of(&mut self, node: &Node, group: &GroupName, depth: u32) {
        if self.drain_of(node, depth) && node.is_returning() {
            return;
        }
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
            with_reason(format!("{} took it out", out.by.0), out.reason.as_deref()),
            group.name
        );
        let wait = out.until.map(|until| Advice::wait(format!("wait until {}", in_words(until))));
        let by =
            self.unless_given(node, AdviceList::from(wait).or(Advice::run(Action::In { node: node.name.clone() })));
        self.link(depth, format!("node {}", node.name), "out", text, out.at, by);
    }
}
