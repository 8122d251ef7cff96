//! Runs a fault schedule and records each fault's outcome.

use std::time::Duration;

use anyhow::Result;
use rand::SeedableRng;
use rand::rngs::StdRng;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::Instant;

use crate::clock::Clock;
use crate::hosts::Hosts;
use crate::nemesis::schedule::Planned;
use crate::nemesis::{Active, Begun, Fault, begin, end, member, replace};
use crate::ops::Kind;
use crate::ops::book::{Book, Entry};
use crate::screen::{Screen, Tone};

/// BOUND: extra attempts for a kind of fault that has had no confirmed effect.
const TRIES: u64 = 3;
/// The duration of such an attempt, in milliseconds.
const RETRY_DURATION_MS: u64 = 3_000;

/// BOUND: rounds of rebuilding damaged peers while the others recover.
const REBUILDS: usize = 8;
/// Delay between those rounds.
const BETWEEN_REBUILDS: Duration = Duration::from_secs(2);
/// Attempts per peer in one round.
const TRIES_OF_A_REBUILD: usize = 6;

/// The outcome of a planned fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Fate {
    /// The fault was injected and its effect was observed.
    Installed,
    /// The fault could not be injected.
    Skipped,
    /// No effect was confirmed.
    Indeterminate,
}

/// The record of one executed fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inflicted {
    /// The fault's number in the schedule.
    pub number: usize,
    /// The kind of fault.
    pub fault: Fault,
    /// A readable description.
    pub what: String,
    /// The affected hosts.
    pub targets: Vec<String>,
    /// The outcome.
    pub fate: Fate,
    /// Counters, ids or states that show the effect, or the reason why there are none.
    pub evidence: String,
    /// The start, in nanoseconds since the run began.
    pub began: u64,
    /// The end, in nanoseconds since the run began.
    pub ended: u64,
}

impl Inflicted {
    /// Whether the fault affected `host` at any time between `since` and `until`.
    pub fn hit(&self, host: &str, since: Duration, until: Duration) -> bool {
        let (began, ended) = (Duration::from_nanos(self.began), Duration::from_nanos(self.ended));
        self.targets.iter().any(|target| target == host) && began <= until && ended > since
    }

    /// Builds a fault with a confirmed effect.
    #[cfg(test)]
    pub fn seen(fault: Fault, host: &str, began: Duration, ended: Duration) -> Self {
        let nanos = |at: Duration| u64::try_from(at.as_nanos()).unwrap_or(u64::MAX);
        Self {
            number: 0,
            fault,
            what: String::new(),
            targets: vec![host.to_owned()],
            fate: Fate::Installed,
            evidence: String::new(),
            began: nanos(began),
            ended: nanos(ended),
        }
    }
}

/// Injects and ends the planned faults.
pub struct Conductor<'a> {
    hosts: &'a mut Hosts,
    book: Book,
    clock: Clock,
    screen: &'a Screen,
    active_faults: Vec<(Instant, Inflicted, Active)>,
    /// Finished faults, in the order they ended.
    pub done: Vec<Inflicted>,
}

impl<'a> Conductor<'a> {
    /// Creates the conductor for one run.
    pub fn new(hosts: &'a mut Hosts, book: Book, clock: Clock, screen: &'a Screen) -> Self {
        Self { hosts, book, clock, screen, active_faults: Vec::new(), done: Vec::new() }
    }

    /// Runs the schedule. Every fault has ended when this returns.
    pub async fn play(&mut self, schedule: &[Planned]) -> Result<()> {
        let mut begun = Instant::now();
        for planned in schedule {
            // A change of the peers takes seconds. The rest of the schedule moves, so that its faults don't pile up.
            if !self.hosts.turnover.changes.is_empty() {
                begun += (begun + Duration::from_millis(planned.at_ms)).elapsed();
            }
            let at = begun + Duration::from_millis(planned.at_ms);
            self.end_those_due(at).await?;
            self.rebuild(1).await?;
            self.hosts.serve_reboots(tokio::time::sleep_until(at)).await?;
            self.begin(planned).await?;
        }
        while let Some(last) = self.active_faults.iter().map(|(at, ..)| *at).max() {
            self.end_those_due(last).await?;
        }
        Ok(())
    }

    /// Retries, one at a time, each requested kind of fault that has had no confirmed effect. First completes the
    /// replacement of the peers, if that was requested.
    pub async fn make_up_for(&mut self, faults: &[Fault], seed: u64) -> Result<()> {
        if faults.contains(&Fault::Replace) {
            replace::finish(self.hosts).await?;
        }
        if self.hosts.turnover.failed.is_some() {
            return Ok(());
        }
        for try_number in 0..TRIES {
            let is_done = |fault: &Fault| self.done.iter().any(|it| it.fault == *fault && it.fate == Fate::Installed);
            let missing: Vec<Fault> = faults.iter().filter(|fault| !is_done(fault)).copied().collect();
            for fault in missing {
                self.heal().await?;
                // The fault may need a peer that is still recovering.
                let _ = self.hosts.await_recovery().await;
                let number = 1_000 + self.done.len();
                let seed = seed.wrapping_add(try_number * 1_000 + number as u64);
                let planned = Planned { number, fault, at_ms: 0, lasts_ms: RETRY_DURATION_MS, seed };
                self.play(&[planned]).await?;
            }
        }
        Ok(())
    }

    /// Ends all active faults now and repairs the hosts.
    pub async fn heal(&mut self) -> Result<()> {
        while let Some((_, inflicted, active)) = self.active_faults.pop() {
            self.end(inflicted, active).await?;
        }
        let names: Vec<String> = self.hosts.all().map(|host| host.name().to_owned()).collect();
        for name in names {
            let host = self.hosts.named_mut(&name)?;
            host.machine.ailment().set(None);
            if !host.machine.is_running() {
                host.machine.switch_on().await?;
            }
            host.release()?;
            if let Some(process) = host.process() {
                host.thaw(process);
            }
        }
        for _ in 0..REBUILDS {
            self.rebuild(TRIES_OF_A_REBUILD).await?;
            // A peer that is still starting may yet report damage.
            if self.hosts.to_rebuild.is_empty() && self.hosts.unavailable_peer().is_none() {
                break;
            }
            tokio::time::sleep(BETWEEN_REBUILDS).await;
        }
        Ok(())
    }

    /// Rebuilds peers that earlier faults removed or damaged, if possible. Those faults count as active until then.
    async fn rebuild(&mut self, tries: usize) -> Result<()> {
        self.hosts.find_damaged();
        if self.hosts.to_rebuild.is_empty() {
            return Ok(());
        }
        let waiting: Vec<String> = self.hosts.to_rebuild.iter().map(|(name, _)| name.clone()).collect();
        let said = member::rebuild_within(self.hosts, tries).await?;
        self.screen.say(&self.screen.tint(Tone::Dim, &said));
        let now = self.now();
        for name in waiting.iter().filter(|name| self.hosts.to_rebuild.iter().all(|(left, _)| left != *name)) {
            let is_it = |it: &&mut Inflicted| {
                matches!(it.fault, Fault::Member | Fault::Rot) && it.targets.first() == Some(name)
            };
            if let Some(inflicted) = self.done.iter_mut().rev().find(is_it) {
                (inflicted.fate, inflicted.ended) = (Fate::Installed, now);
                inflicted.evidence = format!("{}; {said}", inflicted.evidence);
            }
        }
        Ok(())
    }

    async fn end_those_due(&mut self, until: Instant) -> Result<()> {
        loop {
            self.active_faults.sort_by_key(|(at, ..)| std::cmp::Reverse(*at));
            match self.active_faults.last() {
                Some((at, ..)) if *at <= until => self.hosts.serve_reboots(tokio::time::sleep_until(*at)).await?,
                _ => return Ok(()),
            }
            if let Some((_, inflicted, active)) = self.active_faults.pop() {
                self.end(inflicted, active).await?;
            }
        }
    }

    async fn begin(&mut self, planned: &Planned) -> Result<()> {
        let mut random = StdRng::seed_from_u64(planned.seed);
        let began = self.now();
        let begun = begin(planned.fault, planned.number, self.hosts, &mut random).await?;
        let mut inflicted = Inflicted {
            number: planned.number,
            fault: planned.fault,
            what: planned.fault.name().to_owned(),
            targets: Vec::new(),
            fate: Fate::Installed,
            evidence: String::new(),
            began,
            ended: self.now(),
        };
        match begun {
            Begun::Installed(injected) => {
                (inflicted.what, inflicted.targets) = (injected.what, injected.targets);
                self.note(&inflicted, "begins");
                self.screen.say(&self.screen.tint(Tone::Yellow, &inflicted.what));
                let until = Instant::now() + Duration::from_millis(planned.lasts_ms);
                self.active_faults.push((until, inflicted, injected.active));
                return Ok(());
            }
            Begun::Skipped(why) => (inflicted.fate, inflicted.evidence) = (Fate::Skipped, why),
            Begun::Indeterminate(why) => (inflicted.fate, inflicted.evidence) = (Fate::Indeterminate, why),
        }
        self.note(&inflicted, "comes to nothing");
        self.tell(&inflicted);
        self.done.push(inflicted);
        Ok(())
    }

    async fn end(&mut self, mut inflicted: Inflicted, active: Active) -> Result<()> {
        let effect = end(active, self.hosts).await?;
        inflicted.ended = self.now();
        inflicted.evidence = effect.evidence;
        if !effect.is_observed {
            inflicted.fate = Fate::Indeterminate;
        }
        self.note(&inflicted, "ends");
        self.tell(&inflicted);
        self.done.push(inflicted);
        Ok(())
    }

    fn tell(&self, inflicted: &Inflicted) {
        let Inflicted { what, evidence, .. } = inflicted;
        let line = match inflicted.fate {
            Fate::Installed => format!("over: {what} ({evidence})"),
            Fate::Skipped => format!("skipped: {what}: {evidence}"),
            Fate::Indeterminate => format!("indeterminate: {what}: {evidence}"),
        };
        self.screen.say(&self.screen.tint(Tone::Dim, &line));
    }

    fn note(&self, inflicted: &Inflicted, how: &str) {
        let value = json!({ "number": inflicted.number, "how": how, "what": inflicted.what,
            "targets": inflicted.targets, "evidence": inflicted.evidence });
        let f = inflicted.fault.name().to_owned();
        self.book.add(Entry { process: None, kind: Kind::Info, f, value, peer: None, error: None });
    }

    fn now(&self) -> u64 {
        u64::try_from(self.clock.now().as_nanos()).unwrap_or(u64::MAX)
    }
}
