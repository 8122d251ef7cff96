//! Checks that each applied state is valid, follows from the previous one, and is the same on all peers.

use std::collections::BTreeMap;

use rollcall_codec::{Kind, seal};
use rollcall_rollout::{LockPhase, Phase, State, check, lock_waits_for};

use super::Violation;
use crate::planted::uses_linter;

/// The applied states of all peers.
pub struct States {
    /// Each state's hash and first peer, by revision.
    hashes: BTreeMap<u64, (String, String)>,
    last: BTreeMap<String, State>,
    newest: Option<u64>,
    /// A lone peer applies a revision again only after a restart, so its other states need no hash.
    is_alone: bool,
}

impl States {
    /// Creates the check for a cluster of this size.
    #[must_use]
    pub fn new(peers: usize) -> Self {
        Self { hashes: BTreeMap::new(), last: BTreeMap::new(), newest: None, is_alone: peers == 1 }
    }

    /// Checks a state that a peer has applied. Returns its hash, if it needs one, and any violations.
    pub fn applied(&mut self, peer: &str, state: &State) -> (String, Vec<Violation>) {
        let revision = state.revision().0;
        // With assertions, `apply` has linted the result of each entry. A state after a gap may come from a snapshot.
        let is_linted =
            cfg!(debug_assertions) && self.last.get(peer).is_some_and(|last| revision <= last.revision().0 + 1);
        let findings = if uses_linter() && !is_linted { check(state) } else { Vec::new() };
        let mut found: Vec<_> = findings
            .into_iter()
            .map(|it| Violation::new(it.invariant, format_args!("{peer}: {}", it.detail)))
            .collect();
        if let Some(before) = self.last.insert(peer.to_owned(), state.clone()) {
            found.extend(
                illegal_change(&before, state).map(|detail| Violation::new("R12", format_args!("{peer}: {detail}"))),
            );
        }
        found.extend(unyielded_lock(state));
        let is_new = self.newest < Some(revision);
        self.newest = self.newest.max(Some(revision));
        if self.is_alone && is_new {
            return (String::new(), found);
        }
        let (hash, difference) = self.compare(peer, state);
        found.extend(difference);
        (hash, found)
    }

    /// Hashes a state, and compares it with the first one of its revision.
    fn compare(&mut self, peer: &str, state: &State) -> (String, Option<Violation>) {
        let (revision, hash) = (state.revision().0, blake3::hash(&seal(Kind::SNAPSHOT, state)).to_hex());
        let hash = hash[..12].to_owned();
        let (known, by) = self.hashes.entry(revision).or_insert_with(|| (hash.clone(), peer.to_owned()));
        let detail = || format!("at revision {revision} {by} holds {known}, {peer} holds {hash}");
        let difference = (*known != hash).then(|| Violation::new("L6", detail()));
        (hash, difference)
    }

    /// Whether these peers hold the same revision, and no later one was ever seen.
    pub fn agree(&self, peers: &[String]) -> bool {
        peers.iter().all(|peer| self.last.get(peer).map(|state| state.revision().0) == self.newest)
    }

    /// Whether no peer knows of a lock, an open disruption or an open task.
    pub fn is_at_rest(&self) -> bool {
        self.last.values().all(|state| {
            state.locks().is_empty() && state.disruptions().is_empty() && state.open_tasks().next().is_none()
        })
    }

    /// Forgets a restarted peer's last state, because its next one may be older.
    pub fn restarted(&mut self, peer: &str) {
        if let Some(last) = self.last.remove(peer).filter(|_| self.is_alone) {
            self.compare(peer, &last);
        }
    }
}

/// Finds a lock that keeps its turn although the log knows that a service is not ready.
fn unyielded_lock(state: &State) -> Option<Violation> {
    let mut preparing = state.locks().iter().filter(|(_, lock)| lock.phase == LockPhase::Preparing);
    preparing.find_map(|(id, lock)| {
        let on = Some(lock_waits_for(state, &state.nodes()[id], lock)).filter(|on| on.ends_with("Again"))?;
        Some(Violation::new("R17", format_args!("{} keeps its turn while it waits for {on}", state.nodes()[id].name)))
    })
}

/// Describes an illegal change between two states of one peer, if there is one.
fn illegal_change(before: &State, after: &State) -> Option<String> {
    if after.clock() < before.clock() || after.revision() < before.revision() {
        return Some(format!("time went back from {} to {}", before.revision(), after.revision()));
    }
    for rollout in after.rollouts().values() {
        let Some(earlier) = before.rollouts().get(&rollout.id) else { continue };
        if !earlier.is_active() && earlier.status != rollout.status {
            return Some(format!(
                "{} changed after its end, from {} to {}",
                rollout.id, earlier.status, rollout.status
            ));
        }
        for step in rollout.steps.values() {
            let Some(was) = earlier.steps.get(&step.node) else { continue };
            // A member that leaves the target after its step gets a new one, which has no fence before its grant.
            if (step.fence.is_some() && step.fence < was.fence) || step.attempt < was.attempt {
                return Some(format!("{} {}: its fence or attempt fell", rollout.id, step.node));
            }
            let stood_still = step.fence == was.fence && !was.phase.holds_token() && was.phase != Phase::Failed;
            if step.phase.holds_token() && stood_still {
                return Some(format!("{} {} is {} without a grant", rollout.id, step.node, step.phase));
            }
        }
    }
    None
}
