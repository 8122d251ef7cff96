//! Checks that a fallback keeps its kernel from the other machines, and casts suspicion on nothing else.
//!
//! The machines say what they install and from which kernel they fall back. The states say only when the cluster has heard
//! of that, which turns were past commit point B by then, and what a person would read as suspect.
//! [`super::Serving`] judges the budgets through both boots.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Fence, RolloutId};
use rollcall_rollout::{Phase, State, Step};

use super::Violation;
use crate::node::Package;

/// The kernels that have failed their trials. The operator frees no version.
#[derive(Default)]
pub struct Kernels {
    /// The fallbacks that the cluster has not heard of, by machine and grant.
    unheard: BTreeMap<(String, Fence), u32>,
    /// The kernels of the others, with the turns that could no longer be stopped.
    heard: BTreeMap<u32, BTreeSet<(String, RolloutId)>>,
    newest_failed: u32,
    newest_installed: u32,
    /// A restore may forget a fallback.
    is_restored: bool,
}

fn suspects_in(state: &State) -> BTreeSet<(&str, &str)> {
    let versions = state.suspects().values().flat_map(|suspects| &suspects.versions);
    versions.map(|suspect| (suspect.name.as_str(), suspect.version.as_str())).collect()
}

/// Each step of a task, with its machine and its task.
fn steps_in(state: &State) -> impl Iterator<Item = (String, RolloutId, &Step)> {
    let steps = state.tasks().values().flat_map(|task| task.steps.values().map(move |step| (task.id, step)));
    steps.filter_map(|(id, step)| Some((state.nodes().get(&step.node)?.name.to_string(), id, step)))
}

impl Kernels {
    /// Records that a machine runs its old kernel after the trial of this one.
    pub fn fell_back(&mut self, node: &str, fence: Fence, kernel: u32) {
        self.newest_failed = self.newest_failed.max(kernel);
        self.unheard.insert((node.to_owned(), fence), kernel);
    }

    /// Judges the start of an installation with this kernel, or with 0 for none. A newer one anywhere may free an older one.
    pub fn installs(&mut self, node: &str, id: RolloutId, kernel: u32) -> Option<Violation> {
        self.newest_installed = self.newest_installed.max(kernel);
        let committed = self.heard.get(&kernel).filter(|_| kernel == self.newest_installed && !self.is_restored)?;
        let what = format!("{id} gives {node} kernel {kernel}, from which a machine has fallen back");
        (!committed.contains(&(node.to_owned(), id))).then(|| Violation::new("R34", what))
    }

    /// The newest kernel from which a machine has fallen back, or 0. Any patch may succeed without it.
    pub(super) fn newest_failed(&self) -> u32 {
        self.newest_failed
    }

    pub(super) fn restored(&mut self) {
        self.is_restored = true;
    }

    /// Checks the first state in which a step has gone on after its fallback.
    pub(super) fn reached(&mut self, before: &State, state: &State) -> Option<Violation> {
        if self.unheard.is_empty() {
            return None;
        }
        let mut past_boot =
            steps_in(state).filter(|(.., step)| matches!(step.phase, Phase::Verifying | Phase::Succeeded));
        let ((node, _), kernel) =
            past_boot.find_map(|(node, _, step)| self.unheard.remove_entry(&(node, step.fence?)))?;
        let committed = steps_in(state).filter(|(.., step)| step.phase.is_past_b()).map(|(node, id, _)| (node, id));
        self.heard.entry(kernel).or_insert_with(|| committed.collect());
        // After a gap, other damage may have come between.
        let is_next = before.revision().0 + 1 == state.revision().0;
        let earlier = suspects_in(before);
        let mut added = suspects_in(state).into_iter().filter(|suspect| is_next && !earlier.contains(suspect));
        let (name, version) = added.find(|(name, _)| *name != Package::Kernel.to_string())?;
        Some(Violation::new("R34", format_args!("{name} {version} is suspect because {node} has fallen back")))
    }
}
