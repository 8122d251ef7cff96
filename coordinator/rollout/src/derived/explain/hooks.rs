//! Advice on steps that a hook holds up or has failed. `--skip-drain` is offered only for the hooks that it skips.

use rollcall_ident::NodeName;

use crate::derived::advice::{Action, Advice, AdviceList};
use crate::model::state::{Phase, Rollout, State, Step};

const SKIPPED_HOOKS: [&str; 2] = ["ready-to-update", "drain"];

/// Whether an agent's or the cluster's report is about `hook`. Both begin it with the hook's name.
fn is_about(report: &str, hook: &str) -> bool {
    report.starts_with(&format!("hook {hook} "))
}

/// The target's `preflight` runs in the same phase as `ready-to-update`, and under the same timeout.
fn waits_for_preflight(step: &Step) -> bool {
    is_about(&step.hook_says, "preflight")
}

/// What to do while a step is preparing or draining.
pub(super) fn waiting_advice(state: &State, rollout: &Rollout, node: &NodeName, phase: Phase) -> AdviceList {
    let step = state.node_named(node).and_then(|node| rollout.steps.get(&node.id));
    let policy = &state.groups[&rollout.group].policy;
    let (hook, timeout) = match phase {
        Phase::Preparing if step.is_some_and(waits_for_preflight) => {
            return Advice::wait(format!("wait for its `preflight` hook, for up to {}", policy.ready_timeout)).into();
        }
        Phase::Preparing => ("ready-to-update", policy.ready_timeout),
        _ => ("drain", policy.drain_timeout),
    };
    let skip = Advice::new("skip the hook with", Action::SkipDrain { rollout: rollout.id, node: node.clone() });
    Advice::wait(format!("wait for its `{hook}` hook, for up to {timeout}")).or(skip)
}

/// Offers `--skip-drain` if `ready-to-update` or `drain` has failed the step, because a plain retry runs that hook again.
pub(super) fn skip_failed_hook(state: &State, rollout: &Rollout, step: &Step) -> Option<Advice> {
    let failure = step.failure.as_ref().filter(|_| !step.skips_hooks)?;
    // A `ready_timeout` that names no hook may be that of `preflight`. The retry then shows which hook waits.
    let mut reports = failure.detail.causes().iter().map(ToString::to_string);
    let is_at_skipped_hook = failure.reason == "drain_timeout"
        || reports.any(|report| SKIPPED_HOOKS.iter().any(|hook| is_about(&report, hook)));
    let action = Action::SkipDrain { rollout: rollout.id, node: state.name_of(step.node) };
    is_at_skipped_hook.then(|| Advice::run(action).when("if the hook always fails,"))
}
