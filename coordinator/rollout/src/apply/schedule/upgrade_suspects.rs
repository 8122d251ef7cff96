//! Makes the versions of a failed upgrade suspect, so that no patch takes them to a further machine.
//!
//! Below feature level 11, only a schedule's upgrade has any, and only those beside its service's own packages.

use std::collections::BTreeSet;

use rollcall_ident::{Feature, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Cause, Reason};
use crate::model::state::{Phase, Rollout, RolloutKind, RolloutStatus};
use crate::model::task::PatchedVersion;
use crate::rules::gates::waiting::bad_members;
use crate::rules::releases::hops::{package_version_of, system_package_of};
use crate::rules::work::candidate::Candidate;

/// BOUND: the versions that one upgrade remembers. Its members' plans are mostly equal.
const MAX_VERSIONS: usize = 1_000;

impl Transition<'_> {
    /// The rollout, if it moves forward and remembers its versions.
    fn recording_upgrade(&self, id: RolloutId) -> Option<&Rollout> {
        let is_recorded = |rollout: &Rollout| {
            rollout.upgrade_terms.is_some()
                || (self.state.has(Feature::OneWayBack) && rollout.kind == RolloutKind::Update)
        };
        self.state.rollouts.get(&id).filter(|it| is_recorded(it) && it.is_active() && it.going_back.is_none())
    }

    fn upgraded_versions(&self, id: RolloutId) -> BTreeSet<PatchedVersion> {
        let rollout = &self.state.rollouts[&id];
        rollout
            .upgrade_terms
            .iter()
            .flat_map(|terms| &terms.dependencies)
            .chain(&rollout.installed_versions)
            .cloned()
            .collect()
    }

    /// Runs at commit point B.
    pub(in crate::apply) fn note_upgraded_versions(&mut self, id: RolloutId, node: NodeId) {
        let member = self.recording_upgrade(id).and_then(|rollout| Candidate::new(self.state, rollout, node));
        let Some((member, plan)) = member.and_then(|member| Some((member, member.plan()?))) else { return };
        let package = system_package_of(self.state, member.group);
        let records_all = self.state.has(Feature::OneWayBack);
        let own = plan.changes.iter().find(|change| Some(&change.name) == package && !records_all);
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
        let known = if records_all {
            &mut self.rollout_mut(id).installed_versions
        } else {
            &mut self.terms_mut(id).dependencies
        };
        known.extend(versions.into_iter().take(MAX_VERSIONS.saturating_sub(known.len())));
    }

    /// Runs before the `failure_action`. An alert names no member, so it counts for the first that was upgraded.
    pub(in crate::apply) fn suspect_upgraded_versions(&mut self, id: RolloutId, why: &Reason) {
        let Some(rollout) = self.recording_upgrade(id) else { return };
        let mut broken: BTreeSet<NodeId> =
            rollout.failed.keys().chain(bad_members(self.state, id).keys()).copied().collect();
        if broken.is_empty() {
            broken.extend(rollout.steps.values().find(|step| step.is_disturbed).map(|step| step.node));
        }
        if self.state.has(Feature::OneWayBack) {
            broken.retain(|node| rollout.steps.get(node).is_none_or(|step| step.is_disturbed));
        }
        let versions = Vec::from_iter(self.upgraded_versions(id));
        broken.into_iter().for_each(|node| self.add_suspects(id, node, versions.clone(), why));
    }

    /// Frees them if the upgrade goes on, and the broken members are well on its target.
    pub(in crate::apply) fn free_upgraded_versions_after_repair(&mut self, id: RolloutId) {
        let Some(suspects) = self.undecided_suspects(id) else { return };
        let Some(rollout) = self.recording_upgrade(id).filter(|rollout| rollout.is_moving()) else { return };
        let is_well = |node: &NodeId| {
            rollout.steps.get(node).is_some_and(|step| step.phase == Phase::Succeeded)
                && !self.state.groups[&rollout.group].unavailable.contains_key(node)
        };
        if suspects.broken_nodes.iter().all(is_well) {
            self.free_proven_suspects(id, |_| true, Cause::MachinesRecovered.into());
            self.touch_last_members(id);
        }
    }

    /// Runs when a rollout has ended.
    pub(in crate::apply) fn settle_upgraded_versions(&mut self, id: RolloutId) {
        let rollout = &self.state.rollouts[&id];
        let (status, is_scheduled) = (rollout.status, rollout.upgrade_terms.is_some());
        let is_proof = status == RolloutStatus::Succeeded && !self.state.suspects.contains_key(&id);
        let installed = self.upgraded_versions(id);
        let rollout = self.rollout_mut(id);
        rollout.installed_versions.clear();
        rollout.upgrade_terms.iter_mut().for_each(|terms| terms.dependencies.clear());
        self.keep_suspects(id);
        if self.state.has(Feature::OneWayBack) && status == RolloutStatus::RolledBack {
            self.settle_versions_after_rollback(id);
        }
        if self.state.has(Feature::OneWayBack) && (status == RolloutStatus::RolledBack || !is_scheduled) {
            self.note_that_nobody_is_needed(id);
        }
        if is_proof && !self.state.suspects.is_empty() {
            self.free_versions_of_earlier_upgrades(id, &installed);
            self.free_replaced_suspects(id, &installed);
        }
    }

    /// Frees the versions with which all broken members are well again. What a person has taken back gets no retry.
    fn settle_versions_after_rollback(&mut self, id: RolloutId) {
        let before = self.state.clone();
        let Some(suspects) = before.suspects.get(&id) else { return };
        let upgrade = &before.rollouts[&id];
        let keeps = |node: &NodeId, version: &String| {
            let is_back = upgrade.steps.get(node).is_some_and(|step| step.phase == Phase::Succeeded);
            let service = before.nodes.get(node).and_then(|node| node.services.get(&upgrade.group));
            is_back && service.is_some_and(|service| service.facts.staying_versions.contains(version))
        };
        let has_stayed = |it: &PatchedVersion| {
            let version = format!("{}={}", it.name, it.version);
            suspects.broken_nodes.iter().all(|node| keeps(node, &version))
        };
        self.free_proven_suspects(id, has_stayed, Cause::RunsWellAfter { rollout: id }.into());
        if upgrade.end_request.is_some() {
            self.rule_out_retries(&Vec::from_iter(suspects.versions.iter().filter(|it| !has_stayed(it)).cloned()));
        }
    }

    /// An upgrade that has succeeded frees what it has installed or kept of the group's failed ones.
    fn free_versions_of_earlier_upgrades(&mut self, id: RolloutId, installed: &BTreeSet<PatchedVersion>) {
        let before = self.state.clone();
        let upgrade = &before.rollouts[&id];
        let Some(group) = before.groups.get(&upgrade.group).filter(|_| before.has(Feature::OneWayBack)) else { return };
        let version_of = |rollout: &'_ Rollout| package_version_of(&before, group, &rollout.target);
        for (other, suspects) in before.suspects.iter() {
            let Some(earlier) = before.rollouts.get(other).filter(|earlier| earlier.group == group.name) else {
                continue;
            };
            let runs_target = |node: &NodeId| match upgrade.steps.get(node) {
                Some(step) => step.phase == Phase::Succeeded,
                None => upgrade.unchanged.contains_key(node) || !group.members.contains_key(node),
            };
            if !upgrade.kind.is_restart() && suspects.broken_nodes.iter().all(runs_target) {
                let keeps_all = version_of(upgrade).is_some() && version_of(upgrade) == version_of(earlier);
                let is_proven = |version: &PatchedVersion| keeps_all || installed.contains(version);
                self.free_proven_suspects(*other, is_proven, Cause::RunsWellAfter { rollout: id }.into());
                self.note_that_nobody_is_needed(*other);
            }
        }
    }
}
