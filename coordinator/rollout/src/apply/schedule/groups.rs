//! Starts the upgrades of an occurrence, and records how each of its groups stands.

use rollcall_ident::{Feature, GroupName, Revision, RolloutId, ScheduleName};

use crate::apply::Transition;
use crate::model::answer::{Rejection, Reply};
use crate::model::schedule::{
    GroupOutcome, GroupPart, GroupVerdict, PlannedUpgrade, ScheduleChange, ScheduleRejection, SharedVersion,
    UpgradeTerms,
};
use crate::model::state::{AlarmKey, DeadlineKey, RolloutStatus};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::occurrence::groups::{halted_by, members_behind, outcome_of_upgrade};
use crate::rules::occurrence::shared_versions::changed_standings;
use crate::rules::releases::downgrade::is_target;
use crate::rules::work::patch_terms::patience_after;

impl Transition<'_> {
    /// Makes the groups that the schedule upgrades due for a plan, unless the occurrence has started their upgrades.
    pub(super) fn select_groups(&mut self, name: &ScheduleName) {
        let schedule = &self.state.schedules[name];
        let Some(running) = &schedule.running else { return };
        let selected = self.state.groups.values().filter(|group| schedule.upgrades(self.state, group));
        let due = selected.map(|group| GroupPart::new(group.name.clone(), self.revision));
        let started = running.groups.values().filter(|part| part.rollout.is_some()).cloned();
        self.running_mut(name).groups = due.chain(started).map(|part| (part.group.clone(), part)).collect();
    }

    /// INVARIANT I-77: an occurrence starts at most one upgrade of a group, and replaces only one that awaits a fix.
    fn expect_unplanned_group(
        &self,
        name: &ScheduleName,
        occurrence: Revision,
        group: &GroupName,
    ) -> Result<(), Rejection> {
        let schedule = &self.state.schedules[name];
        let is_unplanned = schedule.running.as_ref().is_some_and(|running| running.revision == occurrence)
            && schedule.unplanned_groups(self.state).any(|part| part.group == *group);
        if is_unplanned { Ok(()) } else { Err(ScheduleRejection::OccurrenceChanged.into()) }
    }

    pub(super) fn note_group(
        &mut self,
        name: &ScheduleName,
        occurrence: Revision,
        group: &GroupName,
        verdict: &GroupVerdict,
    ) -> Result<(), Rejection> {
        self.expect_unplanned_group(name, occurrence, group)?;
        let is_incomplete = verdict.outcome == GroupOutcome::UpToDate
            && self.state.groups.get(group).is_some_and(|group| members_behind(self.state, group).next().is_some());
        let unfixed = self.state.active_rollout(group).filter(|_| verdict.outcome != GroupOutcome::Planning);
        let unfixed = unfixed.map(|paused| paused.id);
        let part = self.part_mut(name, group);
        part.outcome = match unfixed {
            Some(_) => GroupOutcome::Left,
            None if is_incomplete => GroupOutcome::Incomplete,
            None => verdict.outcome,
        };
        part.other_rollout = unfixed.or(part.other_rollout);
        part.verdict = verdict.clone();
        let change = ScheduleChange::GroupChecked(part.clone());
        self.emit_schedule(name, change);
        Ok(())
    }

    pub(super) fn start_scheduled_upgrade(
        &mut self,
        name: &ScheduleName,
        planned: &PlannedUpgrade,
    ) -> Result<Reply, Rejection> {
        let PlannedUpgrade { occurrence, upgrade, versions, unplanned_nodes, verdict } = planned;
        self.expect_unplanned_group(name, *occurrence, &upgrade.group)?;
        let group = self.state.groups.get(&upgrade.group);
        let group = group.filter(|group| self.state.schedules[name].upgrades(self.state, group));
        let group = group.ok_or(ScheduleRejection::OccurrenceChanged)?;
        if upgrade.is_named || self.state.as_routine(upgrade).is_none() {
            return Err(ScheduleRejection::UpgradeNeedsPerson(group.name.clone()).into());
        }
        let keeps_target = is_target(group, &upgrade.target);
        if keeps_target && group.active_rollout.is_some() {
            return Err(ScheduleRejection::OccurrenceChanged.into());
        }
        let is_scheduled = !keeps_target || group.releases.get(&upgrade.target).is_some_and(|known| known.is_scheduled);
        let last_try = self.state.latest_rollout(&group.name).filter(|latest| latest.has_changed_nothing());
        let keeps_skips = keeps_target || last_try.is_some_and(|last| last.target.is_same_release(&upgrade.target));
        let id = self.free_id();
        let started = self.start_upgrade(upgrade)?;
        self.set_upgrade_terms(name, id);
        self.note_release(&upgrade.group, &upgrade.target, |known| known.is_scheduled = is_scheduled);
        // INVARIANT I-75: only the hops that the planner has checked may pass the state's guard.
        unplanned_nodes.iter().for_each(|node| self.group_mut(&upgrade.group).releases.chosen.put(*node, None));
        self.touch_all_members(&upgrade.group);
        if keeps_skips {
            self.skip_left_out(id);
        }
        let part = self.part_mut(name, &upgrade.group);
        part.outcome = GroupOutcome::Running;
        part.rollout = Some(id);
        part.verdict = verdict.clone();
        part.versions.clone_from(versions);
        Ok(started)
    }

    fn set_upgrade_terms(&mut self, name: &ScheduleName, id: RolloutId) {
        let spec = self.state.schedules[name].spec.clone();
        let setter_key = self.state.schedules[name].proof.key().filter(|_| self.state.has(Feature::PresentRights));
        let is_staged = spec.stages(&self.state.groups[&self.state.rollouts[&id].group]);
        let running = self.running_mut(name);
        let terms = UpgradeTerms {
            spec,
            until: running.until,
            requested_by: running.requested_by.clone(),
            is_over: false,
            left_count: 0,
            slow_turn_count: 0,
            slow_nodes: Default::default(),
            outlasts_occurrence: false,
            has_changed_nothing: false,
            dependencies: Default::default(),
            shared_version: None,
            setter_key,
            went_back_for: None,
            staged: running.staged.clone().filter(|_| is_staged),
        };
        let policy = self.policy_of(id);
        self.state.alarms.put(AlarmKey::UpgradeTime(id), (!is_planted(Planted::UntilIgnored)).then_some(terms.until));
        self.state
            .deadlines
            .set(DeadlineKey::Downloads(id), self.clock() + patience_after(policy.progress_deadline, 0));
        let revision = self.revision;
        let rollout = self.rollout_mut(id);
        if let Some(guards) = &mut rollout.guards {
            guards.add(&terms.spec.patch.rules.accepted_risks.iter().collect());
        }
        rollout.upgrade_terms = Some(Box::new(terms));
        rollout.queued_since = Some(revision);
        // An earlier occurrence has had the first batch. Otherwise each night would take one more without a promotion.
        let has_batches = rollout.batch.is_limited() || policy.batch_per_domain;
        if has_batches && !policy.auto_promote && !rollout.unchanged.is_empty() {
            rollout.batch.room = 0;
        }
    }

    /// Follows the reconciliation of the groups. The gates then read one field, and search no other groups.
    pub(in crate::apply) fn follow_shared_versions(&mut self) {
        loop {
            let changes = changed_standings(self.state);
            if changes.is_empty() {
                return;
            }
            for (id, standing) in changes {
                self.terms_mut(id).shared_version = standing;
                self.touch_last_members(id);
            }
            self.reconcile();
        }
    }

    /// Records the upgrades that have ended, and leaves a group without a plan at the end of the time, or for a pause.
    pub(super) fn follow_groups(&mut self, name: &ScheduleName) {
        let Some(running) = &self.state.schedules[name].running else { return };
        let is_over = running.is_over_at(self.now.wall_time);
        for part in running.groups.clone().values() {
            let outcome = match part.outcome {
                GroupOutcome::Planning => {
                    let other = self.state.active_rollout(&part.group);
                    let may_go_on = other.is_none_or(|other| other.status != RolloutStatus::Paused)
                        || self.state.upgrade_awaiting_fix(&part.group).is_some();
                    if !is_over && may_go_on {
                        continue;
                    }
                    self.part_mut(name, &part.group).other_rollout = other.map(|other| other.id);
                    GroupOutcome::Left
                }
                GroupOutcome::Running | GroupOutcome::Paused => outcome_of_upgrade(self.state, part),
                outcome => outcome,
            };
            if outcome != part.outcome {
                let upgrade = part.rollout.and_then(|id| self.state.rollouts.get(&id));
                let halted_by = upgrade.and_then(|upgrade| halted_by(self.state, upgrade));
                let changed = self.part_mut(name, &part.group);
                changed.outcome = outcome;
                changed.halted_by = halted_by;
                if !is_over && part.rollout.is_some() {
                    self.plan_followers_again(name, &part.group);
                }
            }
        }
    }

    /// A group that takes another one's versions without a delay gets them in the same occurrence.
    fn plan_followers_again(&mut self, name: &ScheduleName, followed: &GroupName) {
        for part in self.running_mut(name).groups.clone().values().filter(|part| part.rollout.is_none()) {
            let policy = self.state.groups.get(&part.group).map(|group| &group.policy);
            if policy.is_some_and(|policy| policy.upgrade_from == followed.as_str() && policy.upgrade_min_age.0 == 0) {
                *self.part_mut(name, &part.group) = GroupPart::new(part.group.clone(), self.revision);
            }
        }
    }

    /// Lets the upgrades that are still active announce their own ends. Runs before their occurrence ends or is removed.
    pub(super) fn detach_upgrades(&mut self, name: &ScheduleName) {
        let upgrades = self.state.schedules[name].running.iter().flat_map(|running| running.upgrade_ids());
        let active: Vec<RolloutId> =
            upgrades.filter(|id| self.state.status_of(*id).is_some_and(|status| status.is_active())).collect();
        for id in active {
            let terms = self.terms_mut(id);
            terms.outlasts_occurrence = true;
            // Nothing would end this wait any more.
            terms.shared_version.take_if(|standing| !matches!(standing, SharedVersion::FailedIn(_)));
        }
    }

    fn part_mut(&mut self, name: &ScheduleName, group: &GroupName) -> &mut GroupPart {
        self.running_mut(name).groups.get_mut(group).expect("the caller looked it up")
    }
}
