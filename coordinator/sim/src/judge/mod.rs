//! The judge observes a run and stops it at the first violation.
//!
//! Each group has a [`Witness`], which checks what nodes really do, and a [`Trail`], which checks the log's events.
//! [`Turns`] checks that its members take turns. [`States`] compares the peers, and [`Writes`] checks that acknowledged writes survive. [`Rights`] checks roles.
//! The judge also holds the run's clock.

mod budgets;
mod forecast;
mod logged_places;
mod rights;
mod soaks;
mod states;
mod trail;
mod trail_placement;
mod trail_state;
mod turns;
mod witness;
mod writes;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rollcall_ident::{Fence, Revision};
use rollcall_proto::v1;
use rollcall_rollout::{ChainedRecord, Event, LockChange, LockPhase, Phase, RolloutStatus, State};
use rollcall_steps::Hook;

pub use rights::Rights;
pub use states::States;
pub use trail::{Limits, Trail};
pub use turns::Turns;
pub use witness::{HookStart, Witness};
pub use writes::Writes;

use self::soaks::Soaks;
use crate::groups::GROUPS;
use crate::placement::{Place, Statement};
use crate::setup::Setup;
use crate::trace::Trace;

/// The index under which the nodes without a group take turns.
pub const NO_GROUP: usize = GROUPS.len();

/// A broken rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The rule's id in `docs/internals/invariants.md`.
    pub rule: String,
    /// What broke it.
    pub detail: String,
}

impl Violation {
    /// A violation of `rule`.
    pub fn new(rule: &str, detail: impl fmt::Display) -> Self {
        Self { rule: rule.to_owned(), detail: detail.to_string() }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.rule, self.detail)
    }
}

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
    /// One for each group, and one for the nodes without any.
    turns: [Turns; NO_GROUP + 1],
    states: States,
    writes: Writes,
    rights: Rights,
    trails: [Trail; GROUPS.len()],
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
            witnesses: GROUPS.map(|group| Witness::new(limits(group).max_unavailable)),
            soaks: GROUPS.map(|group| Soaks::new(group.min_healthy_ms)),
            turns: std::array::from_fn(|index| {
                Turns::new(GROUPS.get(index).map_or(1, |group| limits(*group).max_unavailable))
            }),
            states: States::new(setup.peers),
            writes: Writes::default(),
            rights: Rights::default(),
            trails: GROUPS.map(|group| Trail::new(group.name, limits(group))),
            traced_to: Revision(0),
            leader: None,
            counts: BTreeMap::new(),
        };
        let judge = Self { inner: Arc::new(Mutex::new(inner)), group: 0 };
        let Some(placement) = &setup.placement else { return judge };
        for (index, place) in placement.places.iter().enumerate() {
            let node = format!("n{}", index + 1);
            let per_set = placement.budgets.per_set.map(|limit| limit.of(setup.nodes));
            judge.lock().turns[..NO_GROUP].iter_mut().for_each(|turns| turns.place(&node, place, per_set));
            judge.says(&node, place, &place.says);
        }
        judge
    }

    /// Records what a node's services say about their sets from now on.
    pub fn says(&self, node: &str, place: &Place, says: &Statement) {
        let Inner { turns, trails, .. } = &mut *self.lock();
        turns[..NO_GROUP].iter_mut().for_each(|turns| turns.stays_in(node, &place.sets_with(says)));
        trails.iter_mut().filter_map(Trail::placement).for_each(|trail| trail.places.says(node, says));
    }

    /// Shows the trails a state, from which they read the members' sets.
    pub fn reached(&self, state: &State) {
        let Inner { trails, .. } = &mut *self.lock();
        trails.iter_mut().filter_map(Trail::placement).for_each(|trail| trail.reached(state));
    }

    /// Whether this group's log knows the members' sets, and shows no work and no member that uses a budget.
    #[must_use]
    pub fn is_calm(&self) -> bool {
        self.lock().trails[self.group].placement().is_some_and(|trail| trail.places.is_calm())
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
        self.lock().at_ms = at_ms;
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
        self.lock().soaks.iter_mut().for_each(|soaks| soaks.agent_crashed(node));
    }

    /// How many members of this group are really healthy.
    #[must_use]
    pub fn healthy_count(&self) -> usize {
        self.lock().witnesses[self.group].healthy_count()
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
            let (hash, found) = inner.states.applied(peer, state);
            let at_ms = inner.at_ms;
            let revision = state.revision();
            inner.trace.note(at_ms, peer, format_args!("applied {revision} {hash}"));
            inner.witnesses.iter_mut().for_each(|witness| witness.granted(state));
            for (id, open) in state.disruptions().iter() {
                for turns in &mut inner.turns {
                    turns.granted(open.fence, at_ms);
                    if open.first_fence < open.fence {
                        turns.took_over(state.nodes()[id].name.as_str(), open.fence);
                    }
                }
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
            let Inner { at_ms, trace, traced_to, writes, trails, witnesses, soaks, turns, counts, .. } =
                &mut *self.lock();
            let revision = record.record.revision;
            if *traced_to < revision {
                *traced_to = revision;
                let actor = &record.record.actor.0;
                for event in &record.record.events {
                    trace.note(*at_ms, "log", format_args!("{revision} {actor}: {event}"));
                    record_approval(witnesses, event, *at_ms);
                    record_waiver(turns, event, actor, Fence(revision.0));
                    if let Event::Lock { change, .. } = event {
                        counter_of(*change).into_iter().for_each(|what| *counts.entry(what).or_default() += 1);
                    }
                    if let Event::RolloutEnded { status: RolloutStatus::Succeeded, .. } = event {
                        *counts.entry("rollouts succeeded").or_default() += 1;
                    }
                }
            }
            let mut found = Vec::new();
            for ((trail, witness), soaks) in trails.iter_mut().zip(witnesses).zip(soaks) {
                found.extend(trail.observe(record, witness));
                found.extend(trail.take_soaked().into_iter().filter_map(|fence| soaks.check(fence)));
                trail.take_given_back().into_iter().for_each(|fence| witness.given_back(fence));
                let counted = trail.placement().into_iter().flat_map(|trail| trail.counted.drain(..));
                counted.for_each(|what| *counts.entry(what).or_default() += 1);
            }
            found.extend(writes.recorded(peer, record));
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

    /// Gives access to the operator's writes.
    pub fn writes<T>(&self, give: impl FnOnce(&mut Writes) -> T) -> T {
        give(&mut self.lock().writes)
    }
}

/// Records that commit point B approves an outage. A reboot may follow for every other group.
fn record_approval(witnesses: &mut [Witness], event: &Event, at_ms: u64) {
    match event {
        Event::StepEntered { name, phase: Phase::Stopping, .. } => {
            witnesses.iter_mut().for_each(|witness| witness.outage_approved(name.as_str(), at_ms));
        }
        Event::TokenGranted { name, .. } => {
            witnesses.iter_mut().for_each(|witness| witness.token_granted(name.as_str()));
        }
        Event::NodeTakenOut { name, .. } | Event::NodeBroughtIn { name, .. } => {
            let is_out = matches!(event, Event::NodeTakenOut { .. });
            witnesses.iter_mut().for_each(|witness| witness.is_out(name.as_str(), is_out));
        }
        // A node finishes a stop that it has begun. The operator accepts that with `--force`.
        Event::TokenRevoked { name, .. } => {
            witnesses.iter_mut().for_each(|witness| witness.token_revoked(name.as_str()));
        }
        _ => {}
    }
}

/// Records that an operator has revoked a node's turn, or that a rollout has given up on a member.
fn record_waiver(turns: &mut [Turns], event: &Event, actor: &str, up_to: Fence) {
    match event {
        // The log also revokes a claim that it does not know, which excuses nothing.
        Event::Lock { .. } if !trail::is_operator(actor) => {}
        Event::TokenRevoked { name, .. }
        | Event::RecoveryWaived { name, .. }
        | Event::Lock { name, change: LockChange::Entered(LockPhase::Revoked), .. } => {
            turns.iter_mut().for_each(|turns| turns.revoked(name.as_str(), up_to));
        }
        Event::StepSkipped { group, name, .. } => {
            let own = turns.iter_mut().zip(GROUPS).filter(|(_, of)| of.name == group.as_str());
            own.for_each(|(turns, _)| turns.skipped(name.as_str(), up_to));
        }
        _ => {}
    }
}

fn counter_of(change: LockChange) -> Option<&'static str> {
    match change {
        LockChange::Entered(LockPhase::Waiting) => Some("turns yielded"),
        LockChange::TakenOver => Some("turns taken over"),
        _ => None,
    }
}
