//! The invariants of schedules.

use std::collections::BTreeSet;

use super::Findings;
use crate::model::schedule::{MAX_RESULTS, OccurrenceOutcome};
use crate::model::state::{Phase, State};
use crate::model::task::PatchTerms;
use crate::rules::work::candidate::Candidate;

pub(super) fn check_schedules(state: &State, found: &mut Findings) {
    for rollout in state.rollouts.values().filter(|rollout| rollout.is_active() && rollout.upgrade_terms.is_some()) {
        for member in rollout.steps.values().filter_map(|step| Candidate::with_step(state, rollout, step)) {
            let step = member.step;
            let may_begin = step.phase <= Phase::Draining && step.turn.is_none();
            let is_late = member.upgrade_terms().is_some_and(|terms| terms.is_out_of_time(state));
            found.require("I-79", !(may_begin && is_late), || {
                format!("{} may still upgrade {} after its window", rollout.id, member.node.name)
            });
        }
    }
    for (name, schedule) in state.schedules.iter() {
        let mut openings = BTreeSet::new();
        let is_each_once = schedule.regular_occurrences().all(|occurrence| openings.insert(occurrence.opens_at));
        found.require("I-77", is_each_once, || format!("the schedule {name} has two occurrences of one opening"));
        found.require("I-14", schedule.results.len() <= MAX_RESULTS, || {
            format!("the schedule {name} has too many results")
        });
        if schedule.last_run().is_some_and(|run| run.outcome == OccurrenceOutcome::Complete) {
            let is_patched = !schedule.remainders.values().flatten().any(|remainder| remainder.kind.is_trouble());
            found.require("I-81", is_patched, || {
                format!("the last result of {name} is complete, and a machine is not patched")
            });
        }
        if let Some((running, id)) = schedule.running.as_ref().and_then(|running| Some((running, running.patch?))) {
            let follows_window = |terms: PatchTerms| terms.keeps_going && terms.until == Some(running.until);
            let ends_in_time = state.tasks.get(&id).is_some_and(|patch| follows_window(patch.machines.terms));
            found.require("I-77", ends_in_time, || format!("{id} does not end with the window of {name}"));
        }
    }
}
