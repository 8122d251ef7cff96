//! The three cases in which Redis may lose or hide a key whatever Rollcall does. Each covers some slots for some time.

use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use crate::history::Record;
use crate::redis::evidence::{Condition, Evidence, Kill, Move};
use crate::redis::ledger::Miss;
use crate::redis::sampler::Member;
use crate::redis::slots::slot_of;

/// BOUND: from the end of a move until the `drain` that it met has failed. An election may take 5 s, and the agent may
/// wait another 5 s before it calls the hook again.
const REPORTED_WITHIN: Duration = Duration::from_secs(12);

/// A reason for which keys may go missing.
#[derive(Debug)]
pub struct Excuse {
    pub name: &'static str,
    slots: Vec<RangeInclusive<u16>>,
    from: Duration,
    until: Duration,
}

impl Excuse {
    /// Whether the key may have gone missing in these slots and this time. Nothing excuses another value.
    pub fn covers(&self, miss: &Miss) -> bool {
        let slot = slot_of(&miss.key);
        let is_in_time = miss.seen_at <= self.until && self.from <= miss.missed_at;
        miss.found.is_none() && is_in_time && self.slots.iter().any(|range| range.contains(&slot))
    }

    fn for_slots_of(moved: &Move, name: &'static str, from: Duration, until: Duration) -> Self {
        let slots = moved.slots.iter().map(|slot| *slot..=*slot).collect();
        Self { name, slots, from, until: until.max(moved.until) }
    }
}

/// All excuses of a run.
pub fn find(evidence: &Evidence, records: &[Record]) -> Vec<Excuse> {
    let mut excuses = Vec::new();
    for kill in &evidence.kills {
        if hit_the_last_copy(kill) {
            let name = "a kill beside a stopped or resynchronising copy";
            excuses.push(Excuse { name, slots: kill.slots.clone(), from: kill.at, until: kill.until });
        }
        let is_open = |it: &&Move| it.members.contains(&kill.member) && (it.from..=it.until).contains(&kill.at);
        let open = evidence.moves.iter().filter(is_open);
        excuses.extend(open.map(|it| Excuse::for_slots_of(it, "a crash with a slot open", kill.at, kill.until)));
    }
    // Exit code 1 fails the step or the lock. A `drain` that waits exits with 75.
    for report in records.iter().filter(|record| record.hook == "drain" && record.exit == Some(1)) {
        let is_met = |it: &&Move| {
            it.members.contains(&report.node) && (it.from..=it.until + REPORTED_WITHIN).contains(&report.at)
        };
        let met = evidence.moves.iter().filter(is_met);
        excuses.extend(met.map(|it| Excuse::for_slots_of(it, "a race that the step reported", it.from, report.at)));
    }
    excuses
}

/// How much of this time a kill has left the shard without a working copy.
pub fn time_without_a_copy(evidence: &Evidence, shard: &[Member], during: Range<Duration>) -> Duration {
    let is_cause = |kill: &&Kill| hit_the_last_copy(kill) && shard.iter().any(|member| member.name == kill.member);
    let overlap = |kill: &Kill| kill.until.min(during.end).saturating_sub(kill.at.max(during.start));
    evidence.kills.iter().filter(is_cause).map(overlap).sum()
}

fn hit_the_last_copy(kill: &Kill) -> bool {
    matches!(kill.other_copy, Condition::Stopped | Condition::Resynchronising)
}
