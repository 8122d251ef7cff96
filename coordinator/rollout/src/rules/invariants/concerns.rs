//! The linter's check of the recorded concerns.

use std::collections::BTreeSet;

use rollcall_ident::Feature;

use super::Findings;
use crate::model::concern::{ConcernKey, MessageDelay, Subject};
use crate::model::state::{DeadlineKey, State};
use crate::rules::concerns::nights::find_left_twice;
use crate::rules::concerns::problems::{is_told_by_state, state_tells_problems};
use crate::rules::concerns::{Assessment, is_checked_again};

pub(super) fn check_concerns(state: &State, found: &mut Findings) {
    if !state.has(Feature::Concerns) {
        return;
    }
    let open: BTreeSet<ConcernKey> = Assessment::new(state, state.clock()).all_open().map(|it| it.key()).collect();
    for key in &open {
        found.require("I-54", state.concerns.contains_key(key), || format!("the concern {key:?} is not recorded"));
    }
    for (key, _) in state.message_delays.iter().filter(|(_, delay)| matches!(delay, MessageDelay::Until(_))) {
        let is_timed = state.deadline(&DeadlineKey::MessageDelay).is_some() || is_checked_again(state, key);
        found.require("I-54", is_timed && state.concerns.contains_key(key), || {
            format!("the delay of {key:?} would never end")
        });
    }
    for key in state.problems.keys() {
        found.require("I-54", !is_told_by_state(state, key), || format!("the problem {key} has two sources"));
    }
    for (name, schedule) in state.schedules.iter().filter(|_| state_tells_problems(state)) {
        let left_twice = find_left_twice(state, schedule);
        let is_node = |subject: &&Subject| matches!(subject, Subject::Node(_));
        let is_sound = schedule.left_twice.keys().filter(is_node).all(|node| left_twice.contains_key(node));
        found.require("I-54", is_sound, || format!("the schedule {name} counts a machine as left that is not"));
    }
    for (key, record) in state.concerns.iter() {
        let is_open = open.contains(key) || is_checked_again(state, key);
        found.require("I-54", is_open, || format!("the concern {key:?} has ended, and is still recorded"));
        let has_receivers = record.hearers.iter().all(|name| state.receivers().contains_key(name));
        found.require("I-54", has_receivers, || format!("the concern {key:?} names a removed receiver"));
    }
}
