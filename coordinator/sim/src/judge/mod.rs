//! The judge observes a run and stops it at the first violation.
//!
//! Each group has a [`Witness`], which checks the hooks that nodes run, and a [`Trail`], which checks the log's events.
//! [`Serving`] checks that enough of its members serve, [`Versions`] that none goes back unasked, and [`Turns`] that each
//! agrees to go down. `Neighbours` checks that a step stops at a member that it has broken, and `Harms` that a task
//! stops at a service that it has killed or broken.
//! [`Jobs`] checks what the machines do for tasks, `AlertCheck` the alerts and silences, and `Needs` the list of concerns.
//! `Verdicts` checks that alerts fail the bad releases, and no others. `NightCheck` and `Creep` judge `--keep-going`.
//! [`States`] compares the peers, [`Writes`] checks that acknowledged writes survive, and [`Rights`]
//! checks roles. [`Stranded`] checks that agents outlast the peers that they have started with.
//! `Occurrences` judges a schedule, and `RollbackCheck` the rollbacks of patches. The judge also holds the run's clock.

mod aftermath;
mod alerts;
mod counters;
mod creep;
mod forecast;
mod jobs;
mod kernels;
mod logged_places;
mod members;
mod needs;
mod neighbours;
mod nights;
mod occurrences;
mod permits;
mod position;
mod rights;
mod rollbacks;
mod serving;
mod soaks;
mod states;
mod stranded;
mod trail;
mod trail_in_place;
mod trail_placement;
mod trail_state;
mod turns;
mod verdicts;
mod versions;
mod violation;
mod witness;
mod writes;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rollcall_ident::{Fence, Revision};
use rollcall_proto::v1;
use rollcall_rollout::{ChainedRecord, Event, HistoryRecord, LockChange, LockPhase, State, StepChange};
use rollcall_steps::Hook;

pub use aftermath::Culprit;
pub use jobs::{Jobs, PatchLevel};
pub use rights::Rights;
pub use serving::{Condition, Serving};
pub use states::States;
pub use stranded::Stranded;
pub use trail::{Limits, Trail};
pub use turns::Turns;
pub use versions::Versions;
pub use violation::Violation;
pub use witness::{HookStart, Witness};
pub use writes::Writes;

use self::aftermath::Harms;
use self::alerts::AlertCheck;
use self::counters::counter_of;
use self::needs::Needs;
use self::neighbours::Neighbours;
use self::soaks::Soaks;
use crate::groups::GROUPS;
use crate::setup::Setup;
use crate::trace::Trace;

/// The index under which the nodes without a group take turns.
pub const NO_GROUP: usize = GROUPS.len();

/// A handle to the judge of a run, focused on one group.
#[derive(Clone)]
pub struct Judge {
    inner: Arc<Mutex<Inner>>,
    group: usize,
}

struct Inner {
    at_ms: u64,
    trace: Trace,
    verdict: Option<Violation>,
    witnesses: [Witness; GROUPS.len()],
    soaks: [Soaks; GROUPS.len()],
    turns: [Turns; GROUPS.len()],
    neighbours: [Neighbours; GROUPS.len()],
    /// One for each group, and one for the nodes without any.
    serving: [Serving; NO_GROUP + 1],
    versions: [Versions; GROUPS.len()],
    jobs: Jobs,
    harms: Harms,
    needs: Needs,
    nights: nights::NightCheck,
    creep: creep::Creep,
    rollbacks: rollbacks::RollbackCheck,
    occurrences: occurrences::Occurrences,
    alerts: AlertCheck,
    states: States,
    writes: Writes,
    rights: Rights,
    stranded: Stranded,
    trails: [Trail; GROUPS.len()],
    /// The first revision of a restored cluster. The trails follow one unbroken log, so they end at a restore.
    restored_at: Option<Revision>,
    awaits_restored_state: bool,
    /// The last log revision written to the trace.
    traced_to: Revision,
    leader: Option<String>,
    counts: BTreeMap<&'static str, u64>,
}

impl Judge {
    /// Creates a judge that writes to `trace` and checks the limits of `setup`. The handle is for the first group.
    #[must_use]
    pub fn new(trace: Trace, setup: &Setup) -> Self {
        let limits = |group| setup.limits(group);
        let inner = Inner {
            at_ms: 0,
            trace,
            verdict: None,
            witnesses: Default::default(),
            soaks: GROUPS.map(|group| Soaks::new(group.min_healthy_ms)),
            turns: Default::default(),
            neighbours: Default::default(),
            serving: std::array::from_fn(|index| match GROUPS.get(index) {
                Some(group) => Serving::new(Some(group.name), limits(*group)),
                None => Serving::new(None, Limits { max_unavailable: 1, budgets: None, ..limits(GROUPS[0]) }),
            }),
            versions: GROUPS.map(Versions::new),
            jobs: Jobs::default(),
            harms: Harms::default(),
            needs: Needs::new(setup.needs_majority),
            nights: nights::NightCheck::new(setup),
            creep: creep::Creep::default(),
            rollbacks: Default::default(),
            occurrences: Default::default(),
            alerts: AlertCheck::new(setup.alerts),
            states: States::new(setup.peers),
            writes: Writes::default(),
            rights: Rights::default(),
            stranded: Stranded::default(),
            trails: GROUPS.map(|group| Trail::new(group.name, limits(group))),
            restored_at: None,
            awaits_restored_state: false,
            traced_to: Revision(0),
            leader: None,
            counts: BTreeMap::new(),
        };
        let judge = Self { inner: Arc::new(Mutex::new(inner)), group: 0 };
        let Some(placement) = &setup.placement else { return judge };
        for (index, place) in placement.places.iter().enumerate() {
            let node = format!("n{}", index + 1);
            judge.lock().serving[..NO_GROUP].iter_mut().for_each(|serving| serving.placed(&node, place));
            judge.says(&node, &place.says);
        }
        judge
    }

    /// Shows the judge a state, from which it reads the members' reports and the commit points.
    pub fn reached(&self, state: &State) {
        self.jobs(|jobs| jobs.reached(state));
        let of_rollbacks = {
            let Inner { rollbacks, jobs, at_ms, .. } = &mut *self.lock();
            rollbacks.reached(jobs, *at_ms)
        };
        let harm = self.lock().harms.reached(state);
        let found = self.lock().alerts.reached(state);
        found.into_iter().chain(harm).chain(of_rollbacks).for_each(|violation| self.report(violation));
        let Inner { trails, serving, restored_at, needs, creep, .. } = &mut *self.lock();
        creep.reached(state);
        needs.reached(state);
        serving.iter_mut().for_each(|serving| serving.reached(state));
        if restored_at.is_none() {
            trails.iter_mut().filter_map(Trail::placement).for_each(|trail| trail.reached(state));
        }
    }

    /// Records that the cluster is restored from a snapshot, and goes on at `revision`.
    pub fn restored(&self, revision: Revision) {
        let inner = &mut *self.lock();
        inner.restored_at = Some(revision);
        inner.witnesses.iter_mut().for_each(Witness::restored);
        inner.turns.iter_mut().for_each(|turns| turns.restored(revision));
        inner.serving.iter_mut().for_each(|serving| serving.restored(revision));
        inner.jobs.kernels.restored();
        inner.awaits_restored_state = true;
    }

    /// Whether this group's log knows the members' sets, and shows no work and no member that uses a budget.
    #[must_use]
    pub fn is_calm(&self) -> bool {
        let Inner { trails, restored_at, .. } = &mut *self.lock();
        restored_at.is_none() && trails[self.group].placement().is_some_and(|trail| trail.places.is_calm())
    }

    /// Records the plan for this group's next rollout.
    pub fn planned(&self, plan: &v1::PlanRolloutResponse) {
        self.lock().trails[self.group].placement().into_iter().for_each(|trail| trail.planned(plan));
    }

    /// A handle to the same judge, for the group with this index.
    #[must_use]
    pub fn for_group(&self, group: usize) -> Self {
        Self { inner: self.inner.clone(), group }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the simulated time.
    pub fn advance(&self, at_ms: u64) {
        let inner = &mut *self.lock();
        inner.at_ms = at_ms;
        inner.alerts.advance(at_ms);
    }

    /// The simulated time.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.lock().at_ms
    }

    /// Writes into the trace.
    pub fn note(&self, who: &str, what: impl fmt::Display) {
        let mut inner = self.lock();
        let at_ms = inner.at_ms;
        inner.trace.note(at_ms, who, what);
    }

    /// Increments a counter. The counters show what a run exercised.
    pub fn count(&self, what: &'static str) {
        *self.lock().counts.entry(what).or_default() += 1;
    }

    /// The counters.
    #[must_use]
    pub fn counts(&self) -> BTreeMap<&'static str, u64> {
        self.lock().counts.clone()
    }

    /// Records a violation. Only the first one counts, because later ones may result from it.
    pub fn report(&self, violation: Violation) {
        let mut inner = self.lock();
        if inner.verdict.is_none() {
            let at_ms = inner.at_ms;
            inner.trace.note(at_ms, "!!", &violation);
            inner.verdict = Some(violation);
        }
    }

    /// The violation, once there is one.
    #[must_use]
    pub fn verdict(&self) -> Option<Violation> {
        self.lock().verdict.clone()
    }

    /// Length and digest of the trace.
    #[must_use]
    pub fn trace(&self) -> (u64, String) {
        let inner = self.lock();
        (inner.trace.count(), inner.trace.digest())
    }

    /// Passes an observation to this group's witness, and records any violation.
    pub fn witness(&self, see: impl FnOnce(&mut Witness, u64) -> Option<Violation>) {
        let found = {
            let mut inner = self.lock();
            let at_ms = inner.at_ms;
            see(&mut inner.witnesses[self.group], at_ms)
        };
        found.into_iter().for_each(|violation| self.report(violation));
    }

    /// Like [`Self::witness`], for this group's turns.
    pub fn turns(&self, see: impl FnOnce(&mut Turns, u64) -> Option<Violation>) {
        let found = {
            let Inner { turns, at_ms, .. } = &mut *self.lock();
            see(&mut turns[self.group], *at_ms)
        };
        found.into_iter().for_each(|violation| self.report(violation));
    }

    /// Like [`Self::witness`], for the jobs of tasks.
    pub fn jobs(&self, see: impl FnOnce(&mut Jobs) -> Option<Violation>) {
        let found = see(&mut self.lock().jobs);
        found.into_iter().for_each(|violation| self.report(violation));
    }

    /// Checks that a service has soaked when it is undrained after a command or another service's reboot.
    pub fn undrains_passive(&self, node: &str, fence: Fence) {
        let found = {
            let Inner { turns, soaks, .. } = &*self.lock();
            soaks[self.group].check(fence).filter(|_| turns[self.group].owes_soak(node, fence))
        };
        found.into_iter().for_each(|violation| self.report(violation));
    }

    /// Whether the latest state has no lock and no open disruption.
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        self.lock().states.is_at_rest()
    }

    /// Passes an observation to the witness of every group.
    pub fn witnesses(&self, see: impl FnMut(&mut Witness)) {
        self.lock().witnesses.iter_mut().for_each(see);
    }

    /// Records a health sample of a step's target. `healthy_pid` is `None` for a bad sample.
    pub fn sampled(&self, node: &str, fence: Fence, healthy_pid: Option<u32>) {
        let Inner { soaks, at_ms, .. } = &mut *self.lock();
        soaks[self.group].sampled(node, fence, healthy_pid, *at_ms);
    }

    /// Records that a node's agent crashed, alone or with its machine.
    pub fn agent_crashed(&self, node: &str) {
        self.witnesses(|witness| witness.died(node));
        self.stranded(|stranded| stranded.disconnected(node));
        self.lock().soaks.iter_mut().for_each(|soaks| soaks.agent_crashed(node));
    }

    /// The node and hook of each hook start since the last call.
    #[must_use]
    pub fn fresh_hooks(&self) -> Vec<(String, Hook)> {
        self.lock().witnesses.iter_mut().flat_map(Witness::take_fresh).collect()
    }

    /// Checks a state that a peer has applied.
    pub fn applied(&self, peer: &str, state: &State) {
        self.reached(state);
        let found = {
            let mut inner = self.lock();
            if std::mem::take(&mut inner.awaits_restored_state) {
                inner.versions.iter_mut().for_each(|versions| versions.restored(state));
            }
            let (hash, found) = inner.states.applied(peer, state);
            let at_ms = inner.at_ms;
            let revision = state.revision();
            inner.trace.note(at_ms, peer, format_args!("applied {revision} {hash}"));
            inner.witnesses.iter_mut().for_each(|witness| witness.granted(state));
            for open in state.disruptions().values() {
                inner.turns.iter_mut().for_each(|turns| turns.granted(open.fence, at_ms));
            }
            found
        };
        found.into_iter().for_each(|violation| self.report(violation));
    }

    /// Whether these peers hold the same revision, the newest that was seen.
    #[must_use]
    pub fn agree(&self, peers: &[String]) -> bool {
        self.lock().states.agree(peers)
    }

    /// Records a peer's restart, after which its state may be older.
    pub fn restarted(&self, peer: &str) {
        self.lock().states.restarted(peer);
    }

    /// Checks a record from a peer's history.
    pub fn recorded(&self, peer: &str, record: &ChainedRecord) {
        self.rights(|rights| rights.recorded(&record.record));
        let found = {
            let inner = &mut *self.lock();
            let mut found = inner.follow(&record.record);
            if inner.restored_at.is_none() {
                found.extend(inner.follow_trails(record));
            }
            found.extend(inner.writes.recorded(peer, record));
            found
        };
        found.into_iter().for_each(|violation| self.report(violation));
    }

    /// Records whether a peer is the leader.
    pub fn leads(&self, peer: &str, leads: bool) {
        let mut inner = self.lock();
        match leads {
            true => inner.leader = Some(peer.to_owned()),
            false if inner.leader.as_deref() == Some(peer) => inner.leader = None,
            false => {}
        }
    }

    /// The latest leader, if it still leads.
    #[must_use]
    pub fn leader(&self) -> Option<String> {
        self.lock().leader.clone()
    }

    /// The number of history records left unchecked because their predecessor never appeared.
    #[must_use]
    pub fn unread(&self) -> usize {
        self.lock().trails[self.group].missing()
    }

    /// Gives access to the people's requests.
    pub fn rights<T>(&self, give: impl FnOnce(&mut Rights) -> T) -> T {
        give(&mut self.lock().rights)
    }

    /// Gives access to the agents' contact with the cluster.
    pub fn stranded<T>(&self, give: impl FnOnce(&mut Stranded) -> T) -> T {
        give(&mut self.lock().stranded)
    }

    /// Gives access to the operator's writes.
    pub fn writes<T>(&self, give: impl FnOnce(&mut Writes) -> T) -> T {
        give(&mut self.lock().writes)
    }
}

impl Inner {
    /// Traces, counts and checks the events of a record, the first time that any peer shows it.
    fn follow(&mut self, record: &HistoryRecord) -> Vec<Violation> {
        let revision = record.revision;
        let mut found = Vec::new();
        if revision <= self.traced_to {
            return found;
        }
        self.traced_to = revision;
        let actor = &record.actor.0;
        for event in &record.events {
            self.trace.note(self.at_ms, "log", format_args!("{revision} {actor}: {event}"));
            self.follow_waiver(event, actor, Fence(revision.0));
            self.versions.iter_mut().for_each(|versions| versions.follow(event, trail::is_operator(actor)));
            counter_of(event).into_iter().for_each(|what| *self.counts.entry(what).or_default() += 1);
            found.extend(self.alerts.follow(event));
            found.extend(self.occurrences.follow(event, revision));
            // A restore may lose the commit point at which the log recorded the neighbours.
            if self.restored_at.is_none() {
                found.extend(self.neighbours.iter_mut().filter_map(|neighbours| neighbours.follow(event)));
                found.extend(self.harms.follow(event, self.at_ms));
            }
        }
        found
    }

    /// Records that an operator has revoked a node's turn, or that a rollout has given up on a member.
    fn follow_waiver(&mut self, event: &Event, actor: &str, up_to: Fence) {
        match event {
            // The log also revokes a claim that it does not know, which excuses nothing.
            Event::Lock { .. } if !trail::is_operator(actor) => {}
            Event::TokenRevoked { name, .. }
            | Event::RecoveryWaived { name, .. }
            | Event::Lock { name, change: LockChange::Entered(LockPhase::Revoked), .. } => {
                self.revoked(name.as_str(), up_to)
            }
            Event::Task(task) => {
                if let Some((_, name, StepChange::Revoked(_))) = task.step() {
                    self.revoked(name.as_str(), up_to);
                }
            }
            Event::StepSkipped { group, name, .. } => {
                let own = self.turns.iter_mut().zip(GROUPS).filter(|(_, of)| of.name == group.as_str());
                own.for_each(|(turns, _)| turns.skipped(name.as_str(), up_to));
            }
            _ => {}
        }
    }

    fn revoked(&mut self, node: &str, up_to: Fence) {
        self.turns.iter_mut().for_each(|turns| turns.revoked(node, up_to));
        self.serving.iter_mut().for_each(|serving| serving.revoked(node, up_to));
    }

    fn follow_trails(&mut self, record: &ChainedRecord) -> Vec<Violation> {
        let mut found = Vec::new();
        for ((trail, witness), soaks) in self.trails.iter_mut().zip(&mut self.witnesses).zip(&self.soaks) {
            found.extend(trail.observe(record, witness));
            found.extend(trail.take_soaked().into_iter().filter_map(|fence| soaks.check(fence)));
            trail.take_given_back().into_iter().for_each(|fence| witness.given_back(fence));
            let counted = trail.placement().into_iter().flat_map(|trail| trail.counted.drain(..));
            counted.for_each(|what| *self.counts.entry(what).or_default() += 1);
        }
        found
    }
}
