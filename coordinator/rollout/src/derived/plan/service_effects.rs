//! What a turn does to each service: whether anything drains it, and what "verified" means.

use rollcall_ident::{GroupName, NodeName, Safeguards, Verification};

use super::notes::PlanNote;
use crate::derived::remarks::by_commonest_remark;
use crate::model::state::{Node, Rollout, Service, State};
use crate::model::task::{Job, PatchPlan, Task};
use crate::rules::work::candidate::Candidate;

/// BOUND: work with more steps has these notes only until it begins, because they read every node at each revision.
const MAX_MOVING_STEPS: usize = 300;

/// One line for each service in the scope of the job's turn on the node. A patch needs its `plan`.
#[must_use]
pub fn service_effects(state: &State, job: &Job, node: &Node, plan: Option<&PatchPlan>) -> Vec<String> {
    let scope = job.planned_scope(state, node, plan);
    let in_scope = node.services.iter().filter(|(group, service)| service.release.is_some() && scope.contains(group));
    in_scope
        .map(|(group, service)| format!("{group}: {}", effect(action(job, plan, group, service), service)))
        .collect()
}

/// The notes on the machines of an active task that are still to be done.
#[must_use]
pub fn service_notes_of_task(state: &State, task: &Task) -> Vec<PlanNote> {
    if !task.is_active() || (task.begun && task.steps.len() > MAX_MOVING_STEPS) {
        return Vec::new();
    }
    let mut lines = Vec::new();
    for step in task.steps.values().filter(|step| !step.phase.is_settled()) {
        let plan = step.machine().plan.as_deref();
        let is_planned = plan.is_some() || !matches!(*task.target, Job::Patch(_));
        let Some(node) = state.nodes.get(&step.node).filter(|_| is_planned) else { continue };
        if node.services.values().any(|service| service.facts.safeguards.is_some()) {
            lines.extend(service_effects(state, &task.target, node, plan).into_iter().map(|line| (line, &node.name)));
        }
    }
    notes_of(lines)
}

/// The same for a rollout that changes a release from a pack.
#[must_use]
pub fn service_notes_of_rollout(state: &State, rollout: &Rollout) -> Vec<PlanNote> {
    if !rollout.is_active() || rollout.kind.is_restart() || (rollout.begun && rollout.steps.len() > MAX_MOVING_STEPS) {
        return Vec::new();
    }
    let mut lines = Vec::new();
    for step in rollout.steps.values().filter(|step| !step.phase.is_settled()) {
        let takes_turn = |candidate: &Candidate<'_>| !candidate.is_swap();
        let Some(candidate) = Candidate::with_step(state, rollout, step).filter(takes_turn) else { continue };
        let node = candidate.node;
        lines.extend(effects_of_update(&candidate).into_iter().map(|line| (line, &node.name)));
    }
    notes_of(lines)
}

/// An agent describes only the release that it runs. The next one from a pack has the same settings, unless the plan names a change.
fn effects_of_update(candidate: &Candidate<'_>) -> Vec<String> {
    let Candidate { group, node, service, .. } = *candidate;
    if service.facts.pack.is_empty() || service.facts.safeguards.is_none() {
        return Vec::new();
    }
    let own = format!("{}, with its present settings: {}", group.name, effect(Some(renewal(service)), service));
    let others = node
        .services
        .iter()
        .filter(|(name, other)| **name != group.name && other.release.is_some() && candidate.takes_down(name));
    [own].into_iter().chain(others.map(|(name, other)| format!("{name}: {}", effect(None, other)))).collect()
}

fn notes_of(lines: Vec<(String, &NodeName)>) -> Vec<PlanNote> {
    let notes = by_commonest_remark(lines.into_iter()).into_iter().map(|(nodes, line)| PlanNote {
        kind: "services",
        nodes,
        text: line.unwrap_or_else(|| "other services, which are not shown".to_owned()),
    });
    notes.collect()
}

/// What happens between the drain and the check. `None` if only a command knows that.
fn action(job: &Job, plan: Option<&PatchPlan>, group: &GroupName, service: &Service) -> Option<&'static str> {
    match job {
        Job::Patch(_) if !plan?.reboot.is_empty() => Some("stopped for the reboot"),
        Job::Patch(_) if plan?.groups.contains(group) => Some(renewal(service)),
        Job::Patch(_) => Some("left running while a needed unit restarts,"),
        Job::Run(run) if run.group.as_ref().is_some_and(|own| own != group) => None,
        Job::Run(run) if run.restarts => Some("restarted"),
        Job::Run(run) if run.reloads => Some("reloaded"),
        Job::Run(_) | Job::RunNow(_) => None,
        Job::Drain(_) => Some("taken out until `node in`,"),
    }
}

fn renewal(service: &Service) -> &'static str {
    if service.facts.switches_in_place && service.instance.is_some() { "switched over in place" } else { "restarted" }
}

pub(crate) fn effect(action: Option<&str>, service: &Service) -> String {
    let Some(Safeguards { drains, verification }) = service.facts.safeguards else {
        let action = action.map(|action| format!("{}; ", action.trim_end_matches(','))).unwrap_or_default();
        return format!("{action}its drain and its check are unknown");
    };
    let verified = match verification {
        Verification::Process => "verified only by a running process",
        Verification::Listening => "verified only by a listening port",
        Verification::Connection => "verified only by a connection to its port",
        Verification::Sites => "verified by the sites that answered before",
        Verification::Service => "verified",
    };
    match (drains, action) {
        (true, Some(action)) => format!("drained, {action} and {verified}"),
        (true, None) => format!("drained and {verified}"),
        (false, Some(action)) => format!("{action} and {verified}; nothing drains it"),
        (false, None) => format!("{verified}; nothing drains it"),
    }
}
