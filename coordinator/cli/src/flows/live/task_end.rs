//! The end of a task's watch.

use rollcall_ident::StableSort as _;

use crate::display::output::Page;
use crate::display::table::patch::{unfixed_lines, withheld_lines};
use crate::display::table::some_of;
use crate::display::table::task::task_summary;
use crate::display::view::{RolloutView, StepView, is_missed};
use crate::input::failure::{Exit, Failure, Outcome};

/// What the task has done on each machine. A drained machine gets what to do next.
pub fn summary(page: &Page, rollout: &RolloutView) -> String {
    match &rollout.steps[..] {
        [StepView { node_name: name, phase, machine, .. }] if rollout.kind == "drain" && phase == "succeeded" => {
            let state = match machine {
                Some(machine) if machine.is_brought_in => return format!("{name} was drained, and is not any more"),
                Some(machine) if machine.skips_hooks => {
                    "is out, but its drain was skipped, so it may still serve".to_owned()
                }
                Some(machine) if !machine.primary_of.is_empty() => format!(
                    "is drained and out, but is still a primary of {}; switching it off interrupts that",
                    machine.primary_of.join(", ")
                ),
                _ => "is drained and out; you can switch it off".to_owned(),
            };
            format!("{name} {state}\n`rollcall node in {name}` verifies and undrains it afterwards")
        }
        _ => task_summary(page, rollout),
    }
}

/// A task that has succeeded can still have missed machines.
pub fn outcome_of_success(rollout: &RolloutView, page: &Page) -> Outcome {
    let was_missed = |step: &&StepView| step.skipped.as_ref().is_some_and(|why| is_missed(&rollout.kind, why));
    let mut missed: Vec<_> = rollout.steps.iter().filter(was_missed).map(|step| step.node_name.clone()).collect();
    missed.stable_sort_by_key(|name| rollcall_ident::natural_key(name));
    if let [StepView { node_name: name, machine: Some(machine), .. }] = &rollout.steps[..]
        && rollout.kind == "drain"
        && (machine.skips_hooks || machine.is_brought_in)
        && missed.is_empty()
    {
        return Err(Failure::Failed(format!("{name} is not drained")));
    }
    if missed.is_empty() {
        let plans =
            rollout.steps.iter().filter_map(|it| Some((it.node_name.as_str(), it.machine.as_ref()?.plan.as_ref()?)));
        let mut lines = withheld_lines(page, plans.clone());
        if rollout.task.as_ref().and_then(|task| task.patch.as_ref()).is_some_and(|patch| !patch.packages.is_empty()) {
            lines.extend(unfixed_lines(page, plans));
        }
        let lines = lines.join("\n  ");
        let failure = Failure::Failed(format!("{} has not done all that is due\n  {lines}", rollout.rollout_id));
        return if lines.is_empty() { Ok(Exit::Done) } else { Err(failure) };
    }
    if let [name] = &missed[..]
        && rollout.kind == "drain"
    {
        return Err(Failure::Failed(format!("{name} is not drained, because {} has skipped it", rollout.rollout_id)));
    }
    let (id, names) = (&rollout.rollout_id, some_of(page, &missed, ", "));
    if rollout.left_count() > 0 {
        return Err(Failure::Failed(format!(
            "{id} has not updated {names}\n  `rollcall rollout status {id}` says why"
        )));
    }
    Err(Failure::Failed(format!("{id} has missed {names}\n  nothing repeats it later; start it again with --nodes")))
}

/// Names the options with which a patch would not have paused.
pub fn hint_at_keep_going(rollout: &RolloutView) -> Option<&'static str> {
    rollout.task.as_ref()?.patch.as_ref().filter(|patch| !patch.keep_going)?;
    let failures = rollout.steps.iter().filter(|step| step.phase == "failed").filter_map(|step| step.failure.as_ref());
    let is_harmless = rollout.pause_causes == ["progress_deadline"]
        || failures.map(|failure| failure.phase.as_str()).any(|phase| matches!(phase, "preparing" | "draining"));
    is_harmless.then_some("--keep-going leaves such a machine for later, and --until sets the end of the patch")
}
