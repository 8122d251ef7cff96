//! The linter's checks of the receivers and their queues.

use super::Findings;
use crate::model::notify::MAX_QUEUED;
use crate::model::state::{Rollout, State};

pub(super) fn check_receivers(state: &State, found: &mut Findings) {
    for (name, receiver) in state.receivers().iter() {
        let accounted = receiver.delivered_count + receiver.missed_count + receiver.queue.len() as u64;
        found.require("I-46", accounted == receiver.queued_count && receiver.queue.len() <= MAX_QUEUED, || {
            format!("receiver {name} accounts for {accounted} of its {} messages", receiver.queued_count)
        });
    }
    for id in state.notifications.told.keys() {
        let is_active = state.rollouts.get(id).is_some_and(Rollout::is_active);
        found.require("I-46", is_active, || format!("receivers are still told about {id}, which has ended"));
    }
}
