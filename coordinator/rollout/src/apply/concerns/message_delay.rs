//! Delays the message about a concern that may end in a moment. If it does, receivers hear of neither its start nor its end.
//!
//! The times of a concern that comes back add up, so a service that keeps crashing is reported. The delays are part of the
//! state, so a new leader loses no message.

use std::collections::BTreeSet;

use rollcall_ident::{Feature, Millis};

use crate::apply::Transition;
use crate::model::concern::{ConcernKey, MessageDelay, Subject};
use crate::model::state::DeadlineKey;
use crate::rules::concerns::is_checked_again;

/// How long a concern is listed before its message is queued.
const DELAY: Millis = Millis::from_secs(5);

/// A concern that comes back within this time goes on with its delay.
const MEMORY: Millis = Millis::from_secs(600);

/// BOUND: the deadline reads all delays, so it fires at most this often.
const SHORTEST_INTERVAL: Millis = Millis::from_secs(1);

impl Transition<'_> {
    /// Begins, continues or ends the delay of a listed concern. Returns whether its message must still wait.
    pub(in crate::apply) fn delay_message(&mut self, key: ConcernKey) -> bool {
        let (_, kind) = key;
        if !kind.may_be_brief() || !self.state.has(Feature::Schedules) {
            return false;
        }
        let now = self.clock();
        let due = match self.state.message_delays.get(&key).copied() {
            Some(MessageDelay::Until(due)) => due,
            Some(MessageDelay::Interrupted { at, remaining }) if now.since(at) < MEMORY => now + remaining,
            Some(MessageDelay::Interrupted { .. }) | None => now + DELAY,
        };
        let must_wait = due > now && !self.state.receivers().is_empty();
        self.state.message_delays.put(key, must_wait.then_some(MessageDelay::Until(due)));
        if must_wait {
            let wanted = due.max(now + SHORTEST_INTERVAL);
            let next = self.state.deadlines.get(&DeadlineKey::MessageDelay).map_or(wanted, |armed| armed.min(wanted));
            self.state.deadlines.put(DeadlineKey::MessageDelay, Some(next));
        }
        must_wait
    }

    /// Keeps what remains of the delay of a concern that has ended.
    pub(in crate::apply) fn interrupt_delay(&mut self, key: &ConcernKey) {
        let at = self.clock();
        if let Some(&MessageDelay::Until(due)) = self.state.message_delays.get(key) {
            self.state
                .message_delays
                .insert(key.clone(), MessageDelay::Interrupted { at, remaining: due.max(at).since(at) });
        }
    }

    /// Runs in the entry in which the deadline has fired.
    pub(in crate::apply) fn announce_delayed_concerns(&mut self) {
        let now = self.clock();
        let running = self.state.message_delays.iter().filter(|(_, delay)| matches!(delay, MessageDelay::Until(_)));
        let subjects: BTreeSet<Subject> = running.map(|((subject, _), _)| subject.clone()).collect();
        let open = self.open_concerns_of(&subjects);
        let waiting = self.announce_concerns(&open);
        for (key, delay) in self.state.message_delays.clone().iter() {
            let is_needed = match delay {
                // Otherwise another concern stands for it. When that one ends, the delay begins anew.
                MessageDelay::Until(_) => waiting.contains(key) || is_checked_again(self.state, key),
                MessageDelay::Interrupted { at, .. } => now.since(*at) < MEMORY,
            };
            if !is_needed {
                self.state.message_delays.remove(key);
            }
        }
    }
}
