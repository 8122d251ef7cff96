//! Checks that no further machine begins to install an update once it is known to have broken one.
//!
//! The machines say what they install and what it breaks. The states say only when a step has failed or a patch has paused,
//! and which turns were past commit point B by then. The record of suspect versions is not asked.

use std::collections::BTreeSet;

use rollcall_ident::RolloutId;
use rollcall_rollout::{Health, PauseCause, Phase, State};

use super::{Judge, Violation};

/// The course of a run's bad update. The operator frees no version in such a run.
#[derive(Default)]
pub(super) struct Creep {
    victims: BTreeSet<(String, RolloutId)>,
    /// Once the damage is known: the turns that could no longer be stopped.
    committed: Option<BTreeSet<(String, RolloutId)>>,
}

impl Creep {
    pub fn reached(&mut self, state: &State) {
        if self.committed.is_some() || !self.victims.iter().any(|(name, id)| shows_damage(state, name, *id)) {
            return;
        }
        let steps = state.tasks().values().flat_map(|task| task.steps.values().map(move |step| (step, task.id)));
        let past_b = steps.filter(|(step, _)| step.phase.is_past_b());
        self.committed = Some(past_b.map(|(step, id)| (state.nodes()[&step.node].name.to_string(), id)).collect());
    }

    fn installs(&self, name: &str, id: RolloutId) -> Option<Violation> {
        let is_allowed = self.committed.as_ref()?.contains(&(name.to_owned(), id));
        let when = if self.victims.iter().all(|(_, patch)| *patch < id) { "an earlier" } else { "this" };
        let what = format!("{id} gives {name} the update that has broken {:?} in {when} night", self.victims);
        (!is_allowed).then(|| Violation::new("R30", what))
    }
}

pub(super) fn shows_damage(state: &State, name: &str, id: RolloutId) -> bool {
    let node = state.nodes().values().find(|node| node.name.as_str() == name);
    let Some((node, task)) = node.zip(state.tasks().get(&id)) else { return false };
    let is_critical = node.services.values().any(|service| service.health == Health::Critical);
    match task.steps[&node.id].phase {
        Phase::Failed => true,
        Phase::Succeeded => is_critical && task.pause_causes.contains(&PauseCause::MemberUnhealthy),
        _ => false,
    }
}

impl Judge {
    /// Judges the start of an installation that has the bad update.
    pub fn installs_bad_update(&self, name: &str, id: RolloutId, is_victim: bool) {
        let found = self.lock().creep.installs(name, id);
        found.into_iter().for_each(|violation| self.report(violation));
        if is_victim {
            self.count("machines broken by an update");
            self.lock().nights.harmed(name);
        }
    }

    /// Records that the harm of the update, which this patch has installed, begins to show.
    pub fn bad_update_strikes(&self, name: &str, id: RolloutId) {
        self.lock().creep.victims.insert((name.to_owned(), id));
    }
}
