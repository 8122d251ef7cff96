//! The next waves of a rollout that has started.

use super::simulation::{PlannedRound, Simulation};
use crate::model::state::{Rollout, RolloutStatus, State};

/// BOUND: no further wave begins after this many waves, or steps.
const MAX_WAVES: usize = 6;
const MAX_STEPS: usize = 200;

/// BOUND: while a rollout with more steps moves, its waves would cost much at each revision and be outdated at once.
const MAX_MOVING_STEPS: usize = 300;

/// The first few waves of the queued steps, if those in flight succeed and whatever blocks the rollout ends.
#[must_use]
pub fn waves_ahead(state: &State, rollout: &Rollout) -> Vec<PlannedRound> {
    let is_moving = rollout.status.is_moving() || !rollout.in_flight.is_empty();
    if !rollout.is_active() || rollout.queue.is_empty() || (is_moving && rollout.steps.len() > MAX_MOVING_STEPS) {
        return Vec::new();
    }
    let mut simulation = Simulation::new(state.clone(), rollout.id);
    if rollout.status == RolloutStatus::AwaitingApproval || !rollout.unfetched.is_empty() || is_moving {
        simulation.state.assume(|transition| transition.assume_fetched(rollout.id));
    }
    for node in rollout.in_flight.values() {
        simulation.state.assume(|transition| transition.assume_succeeded(rollout.id, *node));
    }
    let step_count = |waves: &[PlannedRound]| waves.iter().map(|wave| wave.steps.len()).sum::<usize>();
    let (mut waves, _) = simulation.run(|waves| waves.len() >= MAX_WAVES || step_count(waves) >= MAX_STEPS);
    // A pause hides the promotion that is due.
    if let Some(first) = waves.first_mut() {
        first.awaits_promotion |= rollout.batch.awaits_promotion && rollout.going_back.is_none();
    }
    waves
}
