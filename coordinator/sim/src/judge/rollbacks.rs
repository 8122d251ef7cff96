//! Checks that automatic rollbacks end, that no pause stays hidden, and that a machine which counts as taken back is well.
//!
//! The machines say what they plan, what they have installed and what is broken. The states say only what a person would
//! read: the concerns, the suspect versions and the machines that were taken back.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::RolloutId;
use rollcall_rollout::{RolloutStatus, State, Subject, TakenBack, concerns};
use rollcall_steps::PatchRollback;

use super::creep::shows_damage;
use super::{Inner, Jobs, Judge, Violation};
use crate::node::Package;

/// One by evidence, and one for the rest.
const MOST_ROLLBACKS: usize = 2;

/// BOUND: how long a pause may have no concern. It covers the deadlines of two turns with reboots, and a fault.
const HIDDEN_MS: u64 = 150_000;

/// What the judge knows of broken machines and their rollbacks.
#[derive(Default)]
pub(super) struct RollbackCheck {
    broken: BTreeMap<String, Breakage>,
    /// When each machine has first planned each rollback.
    planned_at_ms: BTreeMap<(String, RolloutId), u64>,
    /// The automatic rollbacks of each machine and patch.
    automatic: BTreeMap<(String, RolloutId), BTreeSet<RolloutId>>,
    /// The successes that were checked, by machine and rollback.
    checked: BTreeSet<(String, RolloutId)>,
    hidden_since_ms: BTreeMap<RolloutId, u64>,
}

struct Breakage {
    patch: RolloutId,
    since_ms: u64,
    /// Its patch has failed or paused for it.
    is_noticed: bool,
}

fn has_concern(state: &State, patch: RolloutId) -> bool {
    concerns(state, state.clock()).iter().any(|concern| concern.subject == Subject::Rollout(patch))
}

impl RollbackCheck {
    /// Checks the newest state.
    pub fn reached(&mut self, jobs: &Jobs, now_ms: u64) -> Option<Violation> {
        let state = jobs.latest()?;
        for (name, breakage) in &mut self.broken {
            breakage.is_noticed |= shows_damage(state, name, breakage.patch);
        }
        let hidden = state.open_tasks().filter(|it| it.status == RolloutStatus::Paused && !has_concern(state, it.id));
        let since_ms = |id| self.hidden_since_ms.get(&id).copied().unwrap_or(now_ms);
        self.hidden_since_ms = hidden.map(|task| (task.id, since_ms(task.id))).collect();
        let mut all = state.tasks().values().flat_map(|it| it.machines.taken_back.values().map(|back| (it.id, back)));
        all.find_map(|(patch, back)| self.check_success(jobs, patch, back))
    }

    fn check_success(&mut self, jobs: &Jobs, patch: RolloutId, back: &TakenBack) -> Option<Violation> {
        let key = (back.node.to_string(), back.rollback);
        self.checked.insert(key.clone()).then_some(())?;
        let Some(&planned_at_ms) = self.planned_at_ms.get(&key) else {
            return Some(Violation::new("R32", format_args!("\"{back}\", but the machine has planned nothing")));
        };
        let is_broken = self.broken.get(&key.0).is_some_and(|it| it.patch == patch && it.since_ms < planned_at_ms);
        if is_broken && !back.why.is_empty() {
            return Some(Violation::new("R32", format_args!("\"{back}\", but the machine is still broken")));
        }
        let installed = jobs.installed_on(&key.0);
        let kept = Package::ALL.into_iter().find(|it| back.versions.contains(&format!("{it} {}", installed[*it])))?;
        Some(Violation::new("R32", format_args!("\"{back}\", but the machine still has that {kept}")))
    }
}

impl Judge {
    /// Records the patch whose update has broken the machine. `None` stands for the end of that.
    pub fn suffers_from(&self, name: &str, patch: Option<RolloutId>) {
        self.note(name, format_args!("is broken by {patch:?}"));
        patch.into_iter().for_each(|patch| self.bad_update_strikes(name, patch));
        let Inner { rollbacks, at_ms, .. } = &mut *self.lock();
        rollbacks.broken.remove(name);
        let breakage = patch.map(|patch| Breakage { patch, since_ms: *at_ms, is_noticed: false });
        rollbacks.broken.extend(breakage.map(|breakage| (name.to_owned(), breakage)));
    }

    /// Judges a machine's order to plan the rollback `id`.
    pub fn plans_rollback(&self, name: &str, id: RolloutId, rollback: &PatchRollback) {
        let found = {
            let Inner { rollbacks, occurrences, at_ms, .. } = &mut *self.lock();
            occurrences.goes_back(id);
            rollbacks.planned_at_ms.entry((name.to_owned(), id)).or_insert(*at_ms);
            let all = rollbacks.automatic.entry((name.to_owned(), rollback.patch)).or_default();
            all.extend(rollback.is_automatic.then_some(id));
            (all.len() > MOST_ROLLBACKS).then(|| format!("{name} is taken back again and again, by {all:?}"))
        };
        found.into_iter().for_each(|what| self.report(Violation::new("R32", what)));
    }

    /// Checks that no pause has been hidden for too long. The run calls it after each tick.
    pub fn look_for_hidden_pauses(&self) {
        let now_ms = self.now_ms();
        let since_ms = self.lock().rollbacks.hidden_since_ms.clone();
        if let Some((id, _)) = since_ms.iter().find(|(_, since_ms)| now_ms - **since_ms > HIDDEN_MS) {
            self.report(Violation::new("R32", format_args!("{id} stays paused, and nothing needs a person")));
        }
    }

    /// Checks that a person hears of each machine that a night has knowingly left broken.
    pub fn look_for_unreported_damage(&self) {
        let found = {
            let Inner { rollbacks, jobs, .. } = &*self.lock();
            let is_reported = |patch| jobs.latest().is_some_and(|state| has_concern(state, patch));
            let unreported = rollbacks.broken.iter().find(|(_, it)| it.is_noticed && !is_reported(it.patch));
            unreported.map(|(name, it)| format!("{} has left {name} broken, and nothing needs a person", it.patch))
        };
        found.into_iter().for_each(|what| self.report(Violation::new("R32", what)));
    }

    /// A machine that the bad update has broken, and whose patch has noticed that, or has not.
    #[must_use]
    pub fn broken_machine(&self, is_noticed: bool) -> Option<String> {
        let inner = self.lock();
        inner.rollbacks.broken.iter().find(|(_, it)| it.is_noticed == is_noticed).map(|(name, _)| name.clone())
    }

    /// The packages that have a suspect version.
    #[must_use]
    pub fn suspect_packages(&self) -> BTreeSet<String> {
        let inner = self.lock();
        let records = inner.jobs.latest().into_iter().flat_map(|state| state.suspects().values());
        records.flat_map(|suspects| &suspects.versions).map(|version| version.name.clone()).collect()
    }
}
