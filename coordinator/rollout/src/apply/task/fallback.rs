//! A machine has tried a new kernel, and runs its old one again. Since feature level 11.
//!
//! INVARIANT I-94: a fallback makes only the kernel's packages suspect, and only a newer kernel or a person frees them.

use std::sync::Arc;

use rollcall_ident::{Millis, NodeId, RolloutId, TrialFailure};

use crate::apply::Transition;
use crate::model::answer::Cause;
use crate::model::task::{KernelFallback, PatchPlan, PatchedVersion, Retry};
use crate::model::testing::planted::{Planted, is_planted};

/// Cluster time stands still without a leader. An election is far shorter than this, and a trial's deadline is longer.
const LEAST_OUTAGE: Millis = Millis::from_secs(30);

impl Transition<'_> {
    /// The agent forgets in a reboot what it has put off, and then names only the fallback.
    pub(super) fn with_earlier_put_off(&self, id: RolloutId, node: NodeId, done: &PatchPlan) -> Arc<PatchPlan> {
        let mut done = done.clone();
        let earlier = self.step(id, node).machine().plan.iter().flat_map(|plan| &plan.put_off);
        let forgotten = Vec::from_iter(earlier.filter(|sentence| !done.put_off.contains(sentence)).cloned());
        done.put_off.extend(forgotten);
        Arc::new(done)
    }

    /// Call it while the step is still in the phase of its reboot.
    pub(super) fn note_fallback(&mut self, id: RolloutId, node: NodeId, fallback: &KernelFallback) {
        let KernelFallback { release, packages, failure, old_kernel_fails_alike } = fallback;
        let platform =
            self.step(id, node).machine().plan.as_ref().map(|plan| plan.platform.clone()).unwrap_or_default();
        let version_of = |(name, version): &(String, String)| PatchedVersion {
            name: name.clone(),
            version: version.clone(),
            platform: platform.clone(),
        };
        let mut versions = Vec::from_iter(packages.iter().map(version_of));
        if is_planted(Planted::FallbackSuspectsAll) {
            versions.extend(self.state.tasks[&id].versions_received_by(self.step(id, node)));
        }
        self.step_mut(id, node).machine_mut().unbooted = packages.iter().map(|(name, _)| name.clone()).collect();
        // No restart and no reboot puts them to use, so they must not hold up the machine's later turns.
        if let Ok(member) = self.node_mut(node) {
            let dormant = member.dormant_versions.iter().flat_map(|dormant| dormant.iter());
            let others = Vec::from_iter(dormant.filter(|entry| !versions.contains(entry)).cloned());
            member.dormant_versions = (!others.is_empty()).then(|| others.into());
        }
        if !old_kernel_fails_alike && !(*failure == TrialFailure::NoPeer && self.were_peers_down(id, node)) {
            let why = Cause::KernelFellBack { release: release.clone(), failure: *failure };
            self.suspect_kernel(id, node, &versions, why);
        }
    }

    fn were_peers_down(&self, id: RolloutId, node: NodeId) -> bool {
        let since = self.step(id, node).phase_since;
        let on_wall = self.now.wall_time.0.saturating_sub(since.wall_time.0);
        on_wall.saturating_sub(self.now.cluster_time.since(since.cluster_time).0) >= LEAST_OUTAGE.0
    }

    /// The machine is not broken, so the record needs a person only for the patch's other versions.
    fn suspect_kernel(&mut self, id: RolloutId, node: NodeId, versions: &[PatchedVersion], why: Cause) {
        let earlier = self.state.suspects.get(&id);
        let needs_nobody = earlier.is_none_or(|suspects| suspects.needs_nobody);
        let broken_nodes = earlier.map(|suspects| suspects.broken_nodes.clone()).unwrap_or_default();
        self.add_suspects(id, node, versions.to_vec(), &why.into());
        let Some(suspects) = self.state.suspects.get_mut(&id) else { return };
        suspects.broken_nodes = broken_nodes;
        let added = versions.iter().filter(|version| suspects.versions.contains(*version));
        suspects.retries.extend(added.map(|version| (version.clone(), Retry::Unbooted)));
        if needs_nobody {
            self.note_that_nobody_is_needed(id);
        }
    }
}
