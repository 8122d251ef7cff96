//! Applies the reports on fetching a release, and keeps the index of the fetched copies.

use rollcall_ident::{Feature, GroupName, NodeId, ReleaseIdent, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Rejection, WaitingOn};
use crate::model::history::Event;
use crate::model::log::{DownloadReport, PrefetchReport};
use crate::model::state::{FetchFacts, PauseCause, Prefetch, Service};
use crate::rules::gates::fetched::copy_of;
use crate::rules::gates::package_plans::indexed_plan;

impl Transition<'_> {
    fn member_service(&self, node: NodeId, group: &GroupName) -> Result<&Service, Rejection> {
        let service = self.state.nodes.get(&node).and_then(|node| node.services.get(group));
        service.ok_or_else(|| Rejection::NotAMember { node, group: group.clone() })
    }

    pub(in crate::apply) fn apply_prefetch(
        &mut self,
        id: NodeId,
        report: &PrefetchReport,
        reboots: bool,
        facts: &FetchFacts,
    ) -> Result<(), Rejection> {
        let (group, release) = (report.group.clone(), report.release.clone());
        let outcome = report.outcome.clone().map(drop).map_err(|(reason, detail)| format!("{reason}: {detail}"));
        let prefetch = Some(Prefetch { release: release.clone(), outcome, rollback: report.rollback });
        let known = self.member_service(id, &group)?;
        if (&known.prefetch, &known.fetched) != (&prefetch, facts) {
            let service = self.service_mut(id, &group);
            (service.prefetch, service.fetched) = (prefetch, facts.clone());
            self.touch_member(&group, id);
            if !report.rollback {
                self.note_one_way(id, &group, &release);
            }
            let name = self.state.name_of(id);
            self.emit(match report.outcome.clone() {
                Ok(_) => Event::ReleasePrefetched { node: id, name, group, release },
                Err((reason, detail)) => Event::PrefetchFailed { node: id, name, group, release, reason, detail },
            });
        }
        if reboots {
            self.note_reboots(&report.release);
        }
        Ok(())
    }

    /// Counts arriving bytes as progress of the rollout that waits for them.
    pub(in crate::apply) fn apply_download(&mut self, id: NodeId, report: &DownloadReport) -> Result<(), Rejection> {
        self.member_service(id, &report.group)?;
        let active = self.state.active_update(&report.group).filter(|it| it.id == report.rollout);
        if active.is_some_and(|rollout| rollout.unfetched.contains_key(&id)) {
            self.rollout_mut(report.rollout).progress_at = self.now;
            let (rollout, download) = (Some(report.rollout), report.progress.clone());
            let service = self.service_mut(id, &report.group);
            (service.prefetch, service.fetched) = (None, FetchFacts { rollout, download, ..FetchFacts::default() });
            self.touch(&report.group);
            if self.state.has(Feature::PackagePlans) {
                self.touch_step(&report.group, id);
            }
        }
        Ok(())
    }

    /// Records that the active rollout's release forbids a rollback. That does not bind a change of configuration.
    fn note_one_way(&mut self, node: NodeId, group: &GroupName, release: &ReleaseIdent) {
        let Some(rollout) = self.state.active_rollout(group).filter(|rollout| rollout.target == *release) else {
            return;
        };
        let is_same_release = |other: &ReleaseIdent| other.bare() == release.bare();
        let changes_only_config = self.state.has(Feature::DowngradeGuard)
            && rollout.previous.as_ref().is_some_and(|previous| previous != release && is_same_release(previous))
            && rollout.steps.get(&node).and_then(|step| step.origin.as_ref()).is_none_or(is_same_release);
        self.rollout_mut(rollout.id).is_one_way |= !changes_only_config;
        if self.state.active_update(group).is_some() {
            self.note_release(group, release, |known| known.is_one_way = true);
        }
    }

    /// Updates the rollout's index of copies after a change to one step or its node.
    pub(in crate::apply) fn index_copy(&mut self, id: RolloutId, node: NodeId) {
        let Some(rollout) = self.state.rollouts.get(&id).filter(|rollout| rollout.is_active()) else { return };
        let copy = if self.is_in_flight(id, node) { (None, false) } else { copy_of(self.state, rollout, node) };
        if copy != rollout.copies.of(node) {
            self.rollout_mut(id).copies.put(node, copy);
        }
    }

    /// Does the same for its index of package plans.
    pub(in crate::apply) fn index_plan(&mut self, id: RolloutId, node: NodeId) {
        let Some(rollout) = self.state.rollouts.get(&id) else { return };
        let plan = indexed_plan(self.state, rollout, node);
        if plan != rollout.plans.of(node) {
            self.rollout_mut(id).plans.put(node, plan);
        }
    }

    /// Makes the copy of a node that is granted its step the one that all later members must have. Runs before the
    /// rollout counts as begun.
    pub(in crate::apply) fn pin_contents(&mut self, id: RolloutId, node: NodeId) {
        if !self.state.rollouts[&id].begun {
            self.state.pin_digest(id);
        }
        let rollout = &self.state.rollouts[&id];
        let Some(pinned) = rollout.copies.of(node).0.map(|contents| (rollout.target.bare(), contents)) else { return };
        if self.state.groups[&rollout.group].contents.as_ref() != Some(&pinned)
            && let Some(group) = self.state.groups.get_mut(&rollout.group)
        {
            group.contents = Some(pinned);
        }
    }

    /// Pauses a rollout that needs an operator's go-ahead. `rollout resume` gives it.
    pub(in crate::apply) fn pause_without_way_back(&mut self, id: RolloutId) {
        let rollout = self.state.rollouts.get(&id).filter(|rollout| !rollout.ends_by_itself());
        let waiting = rollout.and_then(|rollout| rollout.waiting.as_ref());
        if waiting.is_some_and(|waiting| matches!(waiting.on, WaitingOn::NoWayBack { .. })) {
            self.add_pause_cause(id, PauseCause::NoWayBack);
        }
    }
}
