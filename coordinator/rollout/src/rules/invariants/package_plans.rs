//! Package plans: their index, the scope of a step, approvals for other groups, and the checks of neighbours.

use super::Findings;
use crate::model::state::{Phase, Rollout, RolloutStatus, State};
use crate::rules::gates::package_plans::{awaited_groups, indexed_plan};
use crate::rules::work::candidate::Candidate;

pub(super) fn check_plans(state: &State, rollout: &Rollout, found: &mut Findings) {
    let id = rollout.id;
    for step in rollout.steps.values() {
        found.require("I-19", rollout.plans.of(step.node) == indexed_plan(state, rollout, step.node), || {
            format!("{id} {}: its plan is not noted", step.node)
        });
        found.require("I-53", step.phase != Phase::Succeeded || step.neighbours.is_empty(), || {
            format!("{id} {} succeeded before its neighbours had passed their checks", step.node)
        });
    }
    for step in rollout.steps_in_flight().filter_map(|step| Candidate::with_step(state, rollout, step)) {
        let Some(open) = state.disruptions.get(&step.node.id).filter(|_| step.step.phase.is_past_b()) else { continue };
        let mut affected = open.plan.iter().flat_map(|plan| &plan.affected_groups);
        let is_covered = affected.all(|group| open.scope.contains(group) || !step.node.services.contains_key(group));
        found.require("I-51", is_covered, || format!("{id} {} affects a group outside its scope", step.node.name));
    }
    found.require("I-52", rollout.awaited_groups == awaited_groups(state, rollout), || {
        format!("{id} awaits the approval of other groups than its plans need")
    });
    let fits_status = match rollout.status {
        RolloutStatus::Paused => true,
        RolloutStatus::AwaitingApproval => rollout.awaited_approvals().next().is_some(),
        _ => rollout.awaited_groups.is_empty(),
    };
    found.require("I-52", fits_status, || {
        format!("{id} is {}, and awaits {:?}", rollout.status, rollout.awaited_groups)
    });
}
