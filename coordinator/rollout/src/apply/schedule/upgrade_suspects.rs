//! Makes the dependencies of a schedule's failed upgrade suspect. The patch beside it would otherwise install them again after
//! the rollback. The service's own packages need no record, because the group's history keeps them out.

use std::collections::BTreeSet;

use rollcall_ident::{NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Cause, Reason};
use crate::model::state::{Phase, Rollout, RolloutStatus};
use crate::model::task::PatchedVersion;
use crate::rules::gates::waiting::bad_members;
use crate::rules::releases::hops::system_package_of;
use crate::rules::work::candidate::Candidate;

/// BOUND: the versions that one upgrade remembers. Its members' plans are mostly equal.
const MAX_DEPENDENCIES: usize = 1_000;

impl Transition<'_> {
    fn scheduled_upgrade(&self, id: RolloutId) -> Option<&Rollout> {
        self.state
            .rollouts
            .get(&id)
            .filter(|rollout| rollout.upgrade_terms.is_some() && rollout.is_active() && rollout.going_back.is_none())
    }

    /// Runs at commit point B.
    pub(in crate::apply) fn note_dependencies(&mut self, id: RolloutId, node: NodeId) {
        let member = self.scheduled_upgrade(id).and_then(|rollout| Candidate::new(self.state, rollout, node));
        let Some((member, plan)) = member.and_then(|member| Some((member, member.plan()?))) else { return };
        let package = system_package_of(self.state, member.group);
        let own = plan.changes.iter().find(|change| Some(&change.name) == package);
        let platform = member.node.task_support.as_ref().map(|support| support.platform.clone()).unwrap_or_default();
        // The packages of one source share their versions.
        let others = plan
            .changes
            .iter()
            .filter(|change| own.is_none_or(|own| (&own.from, &own.to) != (&change.from, &change.to)));
        let versions = others.filter_map(|change| {
            Some(PatchedVersion { name: change.name.clone(), version: change.to.clone()?, platform: platform.clone() })
        });
        let versions: Vec<PatchedVersion> = versions.collect();
        let known = &mut self.terms_mut(id).dependencies;
        known.extend(versions.into_iter().take(MAX_DEPENDENCIES.saturating_sub(known.len())));
    }

    /// Runs before the `failure_action`. An alert names no member, so it counts for the first that was upgraded.
    pub(in crate::apply) fn suspect_dependencies(&mut self, id: RolloutId, why: &Reason) {
        let Some(rollout) = self.scheduled_upgrade(id) else { return };
        let mut broken: BTreeSet<NodeId> =
            rollout.failed.keys().chain(bad_members(self.state, id).keys()).copied().collect();
        if broken.is_empty() {
            broken.extend(rollout.steps.values().find(|step| step.is_disturbed).map(|step| step.node));
        }
        let versions = Vec::from_iter(self.terms_mut(id).dependencies.clone());
        broken.into_iter().for_each(|node| self.add_suspects(id, node, versions.clone(), why));
    }

    /// Frees them if the upgrade goes on, and the broken members are well on its target.
    pub(in crate::apply) fn free_dependencies_after_repair(&mut self, id: RolloutId) {
        let Some(suspects) = self.undecided_suspects(id) else { return };
        let Some(rollout) = self.scheduled_upgrade(id).filter(|rollout| rollout.is_moving()) else { return };
        let is_well = |node: &NodeId| {
            rollout.steps.get(node).is_some_and(|step| step.phase == Phase::Succeeded)
                && !self.state.groups[&rollout.group].unavailable.contains_key(node)
        };
        if suspects.broken_nodes.iter().all(is_well) {
            self.free_suspects(id, |_| true, Cause::MachinesRecovered.into());
            self.touch_last_members(id);
        }
    }

    /// Runs when the upgrade has ended.
    pub(in crate::apply) fn settle_dependencies(&mut self, id: RolloutId) {
        self.keep_suspects(id);
        let installed = std::mem::take(&mut self.terms_mut(id).dependencies);
        if self.state.rollouts[&id].status == RolloutStatus::Succeeded && !self.state.suspects.contains_key(&id) {
            self.free_replaced_suspects(id, &installed);
        }
    }
}
