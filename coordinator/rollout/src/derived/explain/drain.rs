//! Explains a drained machine that differs from its record, or that does missed work before it is in again.

use rollcall_ident::NodeName;

use super::Chain;
use super::advice::freeze_advice;
use crate::derived::advice::{Action, Advice, AdviceList};
use crate::model::answer::WaitingOn;
use crate::model::state::{DrainProblem, Node, Obstacle, State};
use crate::rules::concerns::drains::{blocked_return, drain_mismatch, runs_again, unknown_undrain};

/// What to do about the problem.
pub(crate) fn drain_advice(state: &State, node: &Node, problem: &DrainProblem) -> AdviceList {
    let name = &node.name;
    let bring_in = Advice::run(Action::In { node: name.clone() });
    let DrainProblem::MissedWork { group, obstacle, .. } = problem else {
        if matches!(problem, DrainProblem::UndrainUnknown { .. }) {
            let repeat = Advice::run_line(format!("rollcall node drain {name}"))
                .remark(format!(" and then `rollcall node in {name}`, which run both hooks again"));
            let confirm = Advice::run(Action::Revoke { node: name.clone(), force: true });
            return repeat.or(confirm.when("if you have checked that it serves,")).accepted_by(state);
        }
        if node.out.is_none() {
            return Advice::wait(format!("wait until the turn of {name} has ended; it is then taken out")).into();
        }
        if *problem == DrainProblem::RunsAgain {
            return AdviceList::from(bring_in.when("if its repair is over,")).accepted_by(state);
        }
        let drain = Advice::run_line(format!("rollcall node drain {name}")).when("before you switch it off,");
        return drain.or(bring_in.when("if its repair is over,")).accepted_by(state);
    };
    let advice: AdviceList = match obstacle {
        Obstacle::Away => {
            Advice::new(format!("start the agent of {name}"), Action::StartAgent { node: name.clone() }).into()
        }
        Obstacle::Waits(_, WaitingOn::Frozen { freeze, until, .. }) => freeze_advice(*freeze, *until),
        Obstacle::Waits(rollout, _) => {
            Advice::shown_by(format!("rollcall explain {rollout}"), "what ends that wait").into()
        }
        Obstacle::NoCatchUp => {
            let release = state.groups.get(group).and_then(|group| Some(group.target.as_ref()?.bare()));
            let words = if release.is_some() { "run" } else { "roll out a release" };
            Advice::new(words, Action::StartRollout { group: group.clone(), release }).into()
        }
        Obstacle::Stopped(_) => bring_in.when("to try again,").into(),
        Obstacle::Forbidden => Advice::manual("do it by hand on the machine").into(),
    };
    advice.or(Advice::run(Action::ForceIn { node: name.clone() })).accepted_by(state)
}

/// What ends the wait for a node that does missed work. `None` for any other node.
pub(super) fn return_advice(state: &State, node: &Node) -> Option<AdviceList> {
    let waiting = || Advice::wait(format!("wait until {} has done the work that it has missed", node.name)).into();
    node.is_returning().then(|| blocked_return(state, node).map_or_else(waiting, |it| drain_advice(state, node, &it)))
}

/// What ends the wait for a node that is out.
pub(super) fn out_advice(state: &State, name: &NodeName) -> AdviceList {
    let returning = state.node_named(name).and_then(|node| return_advice(state, node));
    returning.unwrap_or_else(|| Advice::run(Action::In { node: name.clone() }).into())
}

impl Chain<'_> {
    /// Adds the problem of a drained node, or the work that its return waits for. Returns whether there is one.
    pub(super) fn drain_of(&mut self, node: &Node, depth: u32) -> bool {
        let state = self.state;
        let missed = node.drain.iter().filter(|drain| drain.is_returning).flat_map(|drain| &drain.missed).next();
        let (reason, text, advice) = match (drain_mismatch(node), blocked_return(state, node), missed) {
            (Some(problem), ..) => ("drain_mismatch", problem.to_string(), drain_advice(state, node, &problem)),
            (_, Some(problem), _) => ("missed_work", problem.to_string(), drain_advice(state, node, &problem)),
            (.., Some(work)) => {
                let text =
                    format!("it first does the {} {} of {}, which it has missed", work.kind, work.rollout, work.group);
                ("returning", text, return_advice(state, node).unwrap_or_default())
            }
            (None, None, None) if runs_again(node) => {
                let problem = DrainProblem::RunsAgain;
                ("still_drained", problem.to_string(), drain_advice(state, node, &problem))
            }
            (None, None, None) => match unknown_undrain(state, node) {
                Some(problem) => ("undrain_unknown", problem.to_string(), drain_advice(state, node, &problem)),
                None => return false,
            },
        };
        let subject = format!("node {}", node.name);
        if !self.links.iter().any(|link| link.subject == subject && link.reason == reason) {
            self.link(depth, subject, reason, text, node.out.as_ref().map_or(state.now, |out| out.at), advice);
        }
        self.has_trouble = true;
        true
    }
}
