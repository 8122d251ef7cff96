//! What a patch has not done: the machines that it has left, the sources that it could not read, and its suspect versions.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{NodeName, RolloutId};

use super::{Chain, MAX_STEPS};
use crate::derived::advice::{Action, Advice, AdviceList};
use crate::model::answer::{Cause, NameList};
use crate::model::state::{Node, Phase, Rollout, RolloutOf, RolloutStatus, State, Step};
use crate::model::task::Task;

/// BOUND: the machines, and the sources, that a message describes.
const MAX_DESCRIBED: usize = 5;

/// What to do about the suspect versions of a patch.
pub(crate) fn suspects_advice(rollout: RolloutId) -> AdviceList {
    Advice::shown_by("rollcall quarantine list", "the versions, each of which a newer one frees")
        .or(Advice::run_line(format!("rollcall quarantine remove {rollout}")).when("if they are not at fault,"))
}

/// Its status for people.
pub(crate) fn shown_status(task: &Task) -> String {
    status_with(task.status, task.machines.left_count)
}

pub(super) fn status_with(status: RolloutStatus, left_count: u32) -> String {
    if status == RolloutStatus::Succeeded && left_count > 0 { "incomplete".to_owned() } else { status.to_string() }
}

fn dead_sources_in_words(state: &State, task: &Task) -> Vec<String> {
    let mut nodes_by_source: BTreeMap<&String, BTreeSet<NodeName>> = BTreeMap::new();
    for step in task.steps.values().take_while(|_| task.machines.terms.keeps_going && !task.is_active()) {
        for source in step.machine().plan.iter().flat_map(|plan| &plan.dead_sources) {
            nodes_by_source.entry(source).or_default().insert(state.name_of(step.node));
        }
    }
    let sources = nodes_by_source.into_iter().take(MAX_DESCRIBED);
    sources
        .map(|(source, nodes)| {
            format!("the updates of a source are unknown on {}: {source}", NameList::of(&nodes, nodes.len()))
        })
        .collect()
}

/// What rollbacks have done to the patch's first machines.
fn rollbacks_in_words(state: &State, task: &Task) -> Vec<(String, Advice)> {
    let in_vain = task.machines.broken.iter().filter_map(|(node, damage)| {
        let rollback = state.tasks.get(&damage.rollback?)?;
        let (id, name, why) = (rollback.id, state.name_of(*node), &rollback.ended.as_ref()?.why);
        if !rollback.steps.get(node).is_some_and(has_begun_job) {
            let causes = why.causes().iter().filter(|cause| **cause != Cause::RollbackGivenUp);
            let causes: String = causes.map(|cause| format!(": {cause}")).collect();
            let more = if task.steps[node].machine().withdrawn.is_empty() { "" } else { " more" };
            return Some((
                format!("nothing{more} went back on {name}{causes}"),
                Advice::new("see above", Action::None),
            ));
        }
        let advice = Advice::shown_by(format!("rollcall logs {id} {name}"), "its output");
        Some((format!("{id} has tried to take {name} back, and {why}"), advice))
    });
    let taken_back = task.machines.taken_back.values().map(|machine| (machine.to_string(), Advice::none()));
    in_vain.chain(taken_back).chain(kept_by_rollback(state, task)).take(MAX_DESCRIBED).collect()
}

fn has_begun_job(step: &Step) -> bool {
    step.is_changed_by_patch() || step.failure.as_ref().map_or(step.phase, |failure| failure.phase).is_past_b()
}

/// The versions that a rollback was asked for, and has left on its machines.
fn kept_by_rollback<'a>(state: &'a State, task: &'a Task) -> impl Iterator<Item = (String, Advice)> + 'a {
    let steps = task.target.rollback().into_iter().flat_map(|_| task.steps.values());
    steps.filter(|step| step.phase == Phase::Succeeded).filter_map(move |step| {
        let left_out = step
            .machine()
            .plan
            .as_ref()?
            .left_out
            .iter()
            .filter(|package| package.reason != rollcall_ident::LeftOutReason::AlreadyBack);
        let mut kept = left_out.map(|package| format!("{} {} ({})", package.name, package.version, package.reason));
        let first = kept.next()?;
        let others = Some(kept.count()).filter(|count| *count > 0).map(|count| format!(" and {count} more"));
        let text = format!("not taken back on {}: {first}{}", state.name_of(step.node), others.unwrap_or_default());
        Some((text, Advice::manual("if that is needed, take it back by hand")))
    })
}

/// The clauses that a message about the patch ends with. Each begins with a semicolon.
pub(crate) fn remains_in_words(state: &State, task: &Task) -> String {
    let mut clauses = Vec::new();
    if task.ends_by_itself() && !task.is_active() {
        let reason_of =
            |step: &Step| Some(format!("{}: not updated, because {}", state.name_of(step.node), step.left_reason()?));
        clauses.extend(task.steps.values().filter_map(reason_of).take(MAX_DESCRIBED));
        clauses.extend(dead_sources_in_words(state, task));
    }
    clauses.extend(rollbacks_in_words(state, task).into_iter().map(|(text, _)| text));
    clauses.extend(state.suspects.get(&task.id).map(|suspects| format!("suspect versions: {}", suspects.summary())));
    clauses.iter().map(|clause| format!("; {clause}")).collect()
}

impl Chain<'_> {
    /// Adds the patch's suspect versions, and the first machines that it has left.
    pub(super) fn remains_of(&mut self, task: &Task, depth: u32) {
        self.suspects_of(task.id, depth);
        for (text, advice) in rollbacks_in_words(self.state, task) {
            self.link(depth, format!("rollout {}", task.id), "rollback", text, task.progress_at, advice);
        }
        for text in dead_sources_in_words(self.state, task) {
            let advice = Advice::manual("repair that source, or remove it");
            self.link(depth, format!("rollout {}", task.id), "dead_source", text, task.progress_at, advice);
        }
        self.left_steps("patch", task, task.machines.left_count, depth);
    }

    pub(super) fn suspects_of(&mut self, id: RolloutId, depth: u32) {
        if let Some(suspects) = self.state.suspects.get(&id) {
            let text = format!("patches leave its suspect versions out: {}", suspects.summary());
            let advice = if suspects.is_undecided && self.state.rollbacks_of(id).next().is_some() {
                Advice::wait("the rollback frees those that the machine then runs well").into()
            } else if suspects.is_undecided {
                Advice::wait("a successful retry or resume frees them").into()
            } else {
                suspects_advice(id)
            };
            self.link(depth, format!("rollout {id}"), "suspect_versions", text, suspects.at, advice);
        }
    }

    /// Adds the first machines that a patch or an upgrade has left.
    pub(super) fn left_steps(&mut self, kind: &str, work: &Rollout<impl RolloutOf>, left_count: u32, depth: u32) {
        let left = work.steps.values().filter(|step| step.machine().left_for.is_some());
        for step in left.take(MAX_STEPS.min(left_count as usize)) {
            self.left_step(kind, work.id, step, depth);
        }
    }

    /// Adds why the last patch has left the node, if it has.
    pub(super) fn left_step_of(&mut self, node: &Node, depth: u32) {
        let task = node.left_by_patch.as_ref().and_then(|left| self.state.tasks.get(&left.rollout));
        if let Some((task, step)) = task.and_then(|task| Some((task, task.steps.get(&node.id)?))) {
            self.left_step("patch", task.id, step, depth);
        }
    }

    fn left_step(&mut self, kind: &str, id: RolloutId, step: &Step, depth: u32) {
        let text = format!("{kind} {id} has not updated it, because {}", step.left_reason().unwrap_or_default());
        let subject = format!("node {}", self.state.name_of(step.node));
        self.link(
            depth,
            subject,
            "left_for_later",
            text,
            step.phase_since,
            Advice::wait(format!("the next {kind} tries again")),
        );
    }
}
