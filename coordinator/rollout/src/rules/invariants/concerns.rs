//! The linter's check of the recorded concerns.

use std::collections::BTreeSet;

use rollcall_ident::Feature;

use super::Findings;
use crate::model::concern::{ConcernKey, MessageDelay};
use crate::model::state::{DeadlineKey, State};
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
    for (key, record) in state.concerns.iter() {
        let is_open = open.contains(key) || is_checked_again(state, key);
        found.require("I-54", is_open, || format!("the concern {key:?} has ended, and is still recorded"));
        let has_receivers = record.hearers.iter().all(|name| state.receivers().contains_key(name));
        found.require("I-54", has_receivers, || format!("the concern {key:?} names a removed receiver"));
    }
}
