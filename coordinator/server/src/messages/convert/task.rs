//! Patches, runs and drains, which callers see as rollouts.

use rollcall_ident::ClusterTime;
use rollcall_proto::v1;
use rollcall_proto::v1::job::Kind;
use rollcall_rollout::{
    JobKind, Phase, State, Step, Task, service_notes_of_task, task_notes, task_step_waits_on, task_steps_in_order,
};

use super::job::job_outline;
use super::patch::plan;
use super::preview::note;
use super::rollout::{any_head, any_step, left_step};
use super::secrets::mask_script;

/// Converts a task, with its steps in the order of their turns.
pub fn task(state: &State, task: &Task, now: ClusterTime) -> v1::Rollout {
    v1::Rollout {
        steps: task_steps_in_order(task).into_iter().map(|step| task_step(state, task, step, now)).collect(),
        notes: notes_of_task(state, task),
        ..task_head(state, task)
    }
}

/// What a task does. That reads every step.
pub fn notes_of_task(state: &State, task: &Task) -> Vec<v1::PlanNote> {
    task_notes(state, task).into_iter().chain(service_notes_of_task(state, task)).map(note).collect()
}

/// Adds a run's script, which an approver must be able to read. Its secrets are masked.
pub fn add_script(shown: &mut v1::Rollout, task: &Task) {
    let kind = shown.task.as_mut().and_then(|details| details.job.as_mut()?.kind.as_mut());
    if let (Some(run), Some(Kind::Run(wire) | Kind::RunNow(wire))) = (task.target.run(), kind) {
        wire.script = mask_script(&run.script);
    }
}

/// Converts a task without the lists that grow with its machines.
pub fn task_head(state: &State, task: &Task) -> v1::Rollout {
    let terms = task.machines.terms;
    let details = v1::TaskDetails {
        job: Some(job_outline(&task.target)),
        parallel: task.machines.parallel,
        groups: task.machines.groups.iter().map(ToString::to_string).collect(),
        summary: task.target.summary(),
        title: task.target.title(),
        like: task.machines.like.map(|id| id.to_string()).unwrap_or_default(),
        terms: terms
            .are_set()
            .then(|| v1::PatchTerms { keep_going: terms.keeps_going, until_ms: terms.until.map(|until| until.0) }),
        left_count: task.machines.left_count,
    };
    v1::Rollout { kind: task.kind.to_string(), task: Some(details), ..any_head(state, task) }
}

/// Converts a task's step. `now` is used for soak progress.
pub fn task_step(state: &State, task: &Task, step: &Step, now: ClusterTime) -> v1::Step {
    let machine = step.machine();
    let drained = state.nodes().get(&step.node).filter(|node| task.kind == JobKind::Drain && node.is_drained());
    let primaries = drained.into_iter().flat_map(|node| node.services.iter()).filter(|(_, service)| service.primary);
    let machine = v1::MachineStep {
        plan: machine.plan.as_deref().map(plan),
        unchanged: machine.is_unchanged,
        exit_code: machine.exit_code,
        unit_problem: task.machines.unit_problem_of(step.node).map(ToString::to_string).unwrap_or_default(),
        skips_hooks: step.skips_hooks,
        brought_in: task.kind == JobKind::Drain && step.phase == Phase::Succeeded && drained.is_none(),
        primary_of: primaries.map(|(group, _)| group.to_string()).collect(),
        ..left_step(step).unwrap_or_default()
    };
    let soak = (step.phase == Phase::Verifying).then(|| state.longest_soak(step.node, now)).flatten();
    let (soaked, needed) = soak.unwrap_or_default();
    v1::Step {
        machine: Some(machine),
        soaked_ms: soaked.0,
        soak_needed_ms: needed.0,
        ..any_step(state, step, &task_step_waits_on(state, task, step))
    }
}
