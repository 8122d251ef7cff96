//! What the leader remembers of one Alertmanager's answers for one group.
//!
//! An Alertmanager keeps an alert for minutes after Prometheus has last sent it. So neither an alert nor the heartbeat
//! proves anything about the present until it is repeated.
//!
//! CRASH: this is only in the leader's memory. A new leader waits for the repetitions again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use super::answer::{Answer, Receipt};
use super::api::FiringAlert;

/// How long an alert lasts whose end this leader does not know. It is Alertmanager's default `resolve_timeout`.
const USUAL_LIFETIME: Duration = Duration::from_secs(300);

/// BOUND: an alert's end can be centuries ahead.
const LONGEST_LIFETIME: Duration = Duration::from_secs(365 * 86_400);

/// How much earlier than computed an alert may lapse. Alertmanager states its time in whole seconds.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(1);

pub(super) struct Source {
    /// The group's alerts in its last answer, by key.
    traces: BTreeMap<String, Trace>,
    /// The listed alerts that have lapsed since the last heartbeat. Those of a dead Prometheus may lapse before that does.
    lapsed: BTreeSet<String>,
    /// When its last complete answer came, or when this leader began to ask.
    answered_at: Instant,
    /// Whether it gave a complete answer in the last round.
    is_complete: bool,
    /// The heartbeats whose repetition is awaited, by key. Several Prometheus servers may each send one.
    earlier_heartbeats: BTreeMap<String, Receipt>,
    has_heartbeat_advanced: bool,
    heartbeat_lapses_at: Option<Instant>,
}

struct Trace {
    receipt: Receipt,
    lapses_at: Instant,
    /// It may be stale until this receipt is repeated.
    doubted: Option<Receipt>,
}

/// An alert of the group in one answer.
pub(super) struct Observation<'a> {
    pub key: &'a str,
    pub alert: &'a FiringAlert,
    /// One of our silences matches it, or did in the last round.
    pub is_planned: bool,
    /// Another Alertmanager's complete answer lacks it.
    pub is_disputed: bool,
}

impl Source {
    pub fn new(now: Instant) -> Self {
        Self {
            traces: BTreeMap::new(),
            lapsed: BTreeSet::new(),
            answered_at: now,
            is_complete: false,
            earlier_heartbeats: BTreeMap::new(),
            has_heartbeat_advanced: false,
            heartbeat_lapses_at: None,
        }
    }

    /// Only a heartbeat after the next complete answer counts as advanced.
    pub fn await_next_heartbeat(&mut self) {
        self.earlier_heartbeats.clear();
        self.has_heartbeat_advanced = false;
    }

    pub fn note_no_answer(&mut self) {
        self.is_complete = false;
        self.await_next_heartbeat();
    }

    /// `is_listed` says which alerts the watch has. An answer that is not complete does not end these.
    pub fn note_answer<'a>(
        &mut self,
        answer: &Answer,
        observations: impl Iterator<Item = Observation<'a>>,
        is_listed: impl Fn(&str) -> bool,
        now: Instant,
    ) {
        let mut gone = std::mem::take(&mut self.traces);
        for observation in observations {
            let trace = self.trace_of(&observation, gone.remove(observation.key), answer, now);
            self.traces.insert(observation.key.to_owned(), trace);
        }
        if answer.gap.is_some() {
            self.traces.extend(gone.into_iter().filter(|(key, _)| is_listed(key)));
            self.heartbeat_lapses_at = Some(now);
            return self.note_no_answer();
        }
        gone.retain(|_, trace| time_left(trace.receipt, answer) <= CLOCK_TOLERANCE);
        if !gone.is_empty() {
            self.await_next_heartbeat();
            self.lapsed.extend(gone.into_keys());
        }
        self.note_heartbeats(answer, now);
        let awaits_heartbeat = !answer.heartbeats.is_empty() && !self.has_heartbeat_advanced;
        self.lapsed.retain(|key| awaits_heartbeat && is_listed(key));
        self.is_complete = true;
        self.answered_at = now;
    }

    fn note_heartbeats(&mut self, answer: &Answer, now: Instant) {
        self.earlier_heartbeats.retain(|key, _| answer.heartbeats.contains_key(key));
        self.has_heartbeat_advanced = !answer.heartbeats.is_empty();
        for (key, receipt) in &answer.heartbeats {
            let earlier = *self.earlier_heartbeats.entry(key.clone()).or_insert(*receipt);
            self.has_heartbeat_advanced &= receipt.repeats(earlier);
        }
        self.heartbeat_lapses_at = answer.heartbeats.values().map(|receipt| now + time_left(*receipt, answer)).max();
    }

    fn trace_of(&self, observation: &Observation<'_>, before: Option<Trace>, answer: &Answer, now: Instant) -> Trace {
        let receipt = Receipt::of(observation.alert);
        let earlier_doubt = before.and_then(|before| before.doubted).filter(|earlier| !receipt.repeats(*earlier));
        // A planned outage has ended by the end of its silence, and an Alertmanager that was away has missed the ends.
        let doubted = if observation.is_planned || !self.is_complete { Some(receipt) } else { earlier_doubt };
        // Without a heartbeat, the sender may be one that never repeats an alert. A dispute still counts while the
        // Alertmanager that has raised it hangs.
        let needs_repetition = !answer.heartbeats.is_empty() || observation.is_disputed || earlier_doubt.is_some();
        Trace { receipt, lapses_at: now + time_left(receipt, answer), doubted: doubted.filter(|_| needs_repetition) }
    }

    /// Whether its last answer shows that the alert fires now.
    pub fn confirms(&self, key: &str) -> bool {
        self.is_complete && self.traces.get(key).is_some_and(|trace| trace.doubted.is_none())
    }

    /// Whether its last answer lacks the alert only because Prometheus may have died.
    pub fn may_have_lost(&self, key: &str) -> bool {
        self.is_complete && self.lapsed.contains(key)
    }

    /// When it drops the alert, unless Prometheus has repeated that since its last answer.
    pub fn lapse_of(&self, key: &str) -> Instant {
        self.traces.get(key).map_or(self.answered_at + USUAL_LIFETIME, |trace| trace.lapses_at)
    }

    /// The same for the heartbeat, which a restart ends too. `None` before its first answer.
    pub fn lapse_of_heartbeat(&self) -> Option<Instant> {
        self.heartbeat_lapses_at
    }

    pub fn has_heartbeat_advanced(&self) -> bool {
        self.has_heartbeat_advanced
    }
}

/// How long after the answer an alert lapses.
fn time_left(receipt: Receipt, answer: &Answer) -> Duration {
    let left = receipt.end.map(|end| Duration::from_millis(end.0.saturating_sub(answer.own_time.0)));
    left.unwrap_or(USUAL_LIFETIME).min(LONGEST_LIFETIME)
}
