//! Keeps the record of each schedule that has a follower, and stores what a follower's night has decided.

use std::collections::BTreeSet;
use std::sync::Arc;

use rollcall_ident::{GroupName, NodeId, Revision, RolloutId, ScheduleName, WallTime};

use crate::apply::Transition;
use crate::model::answer::Cause;
use crate::model::disruption::Disruption;
use crate::model::map::Map;
use crate::model::schedule::{Offer, OfferKey, SHORTEST_OUTAGE, Schedule, ScheduleRejection, StagingRecord};
use crate::model::state::{Node, Rollout, RolloutStatus, State};
use crate::model::task::{Loss, PatchedVersion, StagedVersions, Task, VersionSets};
use crate::rules::schedule::offers::{dependency_wait, is_proven};
use crate::rules::schedule::staging::trouble_in_staging;

/// The tables that a staging's health depends on, before an entry.
pub(in crate::apply) struct StagingSources {
    nodes: Map<NodeId, Node>,
    disruptions: Map<NodeId, Disruption>,
    rollouts: Map<RolloutId, Rollout>,
    tasks: Map<RolloutId, Task>,
}

impl StagingSources {
    /// `None` while no schedule follows another.
    pub fn of(state: &State) -> Option<Self> {
        state.schedules.values().any(|schedule| schedule.as_staging.is_some()).then(|| Self {
            nodes: state.nodes.clone(),
            disruptions: state.disruptions.clone(),
            rollouts: state.rollouts().clone(),
            tasks: state.tasks.clone(),
        })
    }

    /// The machines that the entry has changed, and those of work whose pause has begun or ended.
    fn changes_in(&self, state: &State) -> BTreeSet<NodeId> {
        let is_paused = |status: Option<RolloutStatus>| status == Some(RolloutStatus::Paused);
        let mut changed = BTreeSet::from_iter(self.nodes.changes(&state.nodes).map(|(id, ..)| *id));
        changed.extend(self.disruptions.changes(&state.disruptions).map(|(id, ..)| *id));
        for (_, earlier, task) in self.tasks.changes(&state.tasks) {
            if is_paused(earlier.map(|task| task.status)) != is_paused(task.map(|task| task.status)) {
                changed.extend(task.or(earlier).into_iter().flat_map(|task| task.steps.keys()));
            }
        }
        for (_, earlier, rollout) in self.rollouts.changes(state.rollouts()) {
            if is_paused(earlier.map(|rollout| rollout.status)) != is_paused(rollout.map(|rollout| rollout.status)) {
                changed.extend(rollout.or(earlier).into_iter().flat_map(|rollout| rollout.steps.keys()));
            }
        }
        changed
    }
}

impl Transition<'_> {
    /// Follows the reconciliation of the tasks.
    pub(in crate::apply) fn follow_stagings(&mut self, before: Option<&StagingSources>) {
        let Some(before) = before else { return };
        let changed = before.changes_in(self.state);
        for (name, _) in self.state.schedules.clone().iter().filter(|(_, schedule)| schedule.as_staging.is_some()) {
            if self.check_staging_machines(name, &changed) {
                let revision = self.revision;
                self.staging_mut(name).changed_at = revision;
            }
        }
    }

    /// Gives each followed schedule a record, and drops the others. It reads every node.
    pub(super) fn index_stagings(&mut self) {
        for (name, schedule) in self.state.schedules.clone().iter() {
            let is_followed = self.state.followers_of(name).next().is_some();
            if is_followed || schedule.as_staging.is_some() {
                let record = schedule.as_staging.clone().unwrap_or_default();
                self.schedule_mut(name).as_staging =
                    is_followed.then_some(StagingRecord { changed_at: self.revision, ..record });
            }
            if is_followed {
                self.check_all_staging_machines(name);
            }
        }
    }

    fn check_all_staging_machines(&mut self, name: &ScheduleName) {
        self.check_staging_machines(name, &self.state.nodes.keys().copied().collect());
    }

    /// Returns whether any of these nodes is or was one of the staging's.
    fn check_staging_machines(&mut self, name: &ScheduleName, nodes: &BTreeSet<NodeId>) -> bool {
        let schedule = &self.state.schedules[name];
        let earlier = schedule.as_staging.clone().expect("the caller has seen the record");
        let mut record = earlier.clone();
        let mut is_affected = false;
        for id in nodes {
            let node =
                self.state.nodes.get(id).filter(|node| node.out.is_none() && schedule.stages_on(self.state, node));
            is_affected |= node.is_some() || earlier.machines.contains_key(id);
            record.machines.put(*id, node.map(drop));
            let since = earlier.unwell.get(id).copied();
            let is_unwell = node.is_some_and(|node| trouble_in_staging(self.state, node).is_some());
            record.unwell.put(*id, is_unwell.then(|| since.unwrap_or(self.clock())));
            // `node out` excuses a machine, and so its outage.
            if node.is_some() && !is_unwell && since.is_some_and(|since| self.clock().since(since) >= SHORTEST_OUTAGE) {
                record.outage_ended_at = Some((self.revision, self.now.wall_time));
            }
        }
        let is_well = |record: &StagingRecord| record.unwell.is_empty() && !record.machines.is_empty();
        let has_turned = is_well(&earlier) != is_well(&record);
        if record != earlier {
            *self.staging_mut(name) = record;
        }
        if has_turned {
            let nights = self.state.followers_of(name).filter_map(|(_, follower)| follower.running.as_ref());
            Vec::from_iter(nights.flat_map(|night| night.upgrade_ids()))
                .into_iter()
                .for_each(|id| self.touch_last_members(id));
            self.reconcile();
        }
        is_affected
    }

    /// Refuses a schedule that would follow nothing or itself, or that would leave a follower without machines.
    pub(super) fn check_following(&self, name: &ScheduleName, schedule: &Schedule) -> Result<(), ScheduleRejection> {
        let mut followed = schedule.spec.follows.as_ref();
        while let Some(staging) = followed.map(|follow| &follow.staging) {
            if staging == name {
                return Err(ScheduleRejection::FollowCycle(name.clone()));
            }
            let other = self.state.schedules.get(staging);
            followed = other.ok_or_else(|| ScheduleRejection::UnknownSchedule(staging.clone()))?.spec.follows.as_ref();
        }
        let mut after = self.state.clone();
        after.schedules.insert(name.clone(), schedule.clone());
        for (own, follower) in after.schedules.iter() {
            let Some(follow) = &follower.spec.follows else { continue };
            let had_machines = || self.state.schedules[own].machines_in(self.state).next().is_some();
            if follower.machines_in(&after).next().is_none()
                && after.nodes.values().any(|node| follower.spec.matches(node))
                && (own == name || had_machines())
            {
                return Err(ScheduleRejection::FollowerEmptied {
                    follower: own.clone(),
                    staging: follow.staging.clone(),
                });
            }
        }
        let is_too_old = |node: &&Node| {
            node.session().is_some()
                && node.out.is_none()
                && after.inability_of(node).is_none()
                && node.ignores_staging()
        };
        let too_old = schedule.spec.follows.as_ref().and_then(|_| schedule.machines_in(&after).find(is_too_old));
        too_old.map_or(Ok(()), |node| Err(ScheduleRejection::FollowerTooOld(node.name.clone())))
    }

    pub(super) fn expect_no_follower(&self, name: &ScheduleName) -> Result<(), ScheduleRejection> {
        self.state.followers_of(name).next().map_or(Ok(()), |(follower, _)| {
            Err(ScheduleRejection::ScheduleFollowed { follower: follower.clone(), staging: name.clone() })
        })
    }

    pub(super) fn note_versions(
        &mut self,
        name: &ScheduleName,
        present: &[(PatchedVersion, bool)],
        gone: &[PatchedVersion],
    ) {
        let now = self.now.wall_time;
        let Some(record) = &mut self.schedule_mut(name).as_staging else { return };
        gone.iter().for_each(|version| record.versions.put(version.clone(), None));
        for (version, is_in_use) in present {
            let since = record.versions.get(version).copied().flatten();
            record.versions.put(version.clone(), Some(is_in_use.then(|| since.unwrap_or(now))));
        }
    }

    pub(super) fn note_offers(
        &mut self,
        name: &ScheduleName,
        (occurrence, chosen_at): (Revision, Revision),
        offers: &[(OfferKey, Offer)],
        fixes: &VersionSets,
    ) -> Result<(), ScheduleRejection> {
        let schedule = &self.state.schedules[name];
        let follow =
            schedule.spec.follows.clone().filter(|_| schedule.undecided_occurrence(self.state) == Some(occurrence));
        let staging = follow.ok_or(ScheduleRejection::OccurrenceChanged)?.staging;
        if !offers.iter().all(|(key, offer)| is_proven(self.state, schedule, key, offer)) {
            return Err(ScheduleRejection::OccurrenceChanged);
        }
        // A change of the rights may have moved machines between the schedules.
        self.check_all_staging_machines(&staging);
        let now = self.now.wall_time;
        let schedule = self.schedule_mut(name);
        schedule.offers = offers.iter().cloned().collect();
        schedule.offers_noted_at = Some(now);
        let staged = StagedVersions { follower: name.clone(), staging, chosen_at, fixes: fixes.clone() };
        let running = self.running_mut(name);
        running.staged = Some(Arc::new(staged));
        running.problem.clear();
        Ok(())
    }

    pub(super) fn note_dependents(
        &mut self,
        name: &ScheduleName,
        occurrence: Revision,
        group: &GroupName,
    ) -> Result<(), ScheduleRejection> {
        let schedule = self.state.schedules[name].clone();
        let running = schedule.running.as_ref().filter(|running| running.revision == occurrence);
        let staged = running.and_then(|running| running.staged.as_ref()).ok_or(ScheduleRejection::OccurrenceChanged)?;
        for (key, offer) in
            schedule.offers.iter().filter(|(key, offer)| key.group.as_ref() == Some(group) && offer.passed.is_some())
        {
            let wait = Some(dependency_wait(&staged.staging, schedule.offers.iter(), key));
            self.schedule_mut(name).offers.insert(key.clone(), Offer { wait, ..offer.clone() });
        }
        Ok(())
    }

    /// A unit that fails in staging after its patch has ended makes the versions suspect that it has used.
    pub(in crate::apply) fn suspect_versions_of_losses(&mut self, id: NodeId, losses: &[Loss]) {
        let is_staging = |record: &StagingRecord| record.machines.contains_key(&id);
        if !self.state.schedules.values().filter_map(|schedule| schedule.as_staging.as_ref()).any(is_staging) {
            return;
        }
        let earlier = self.state.nodes[&id].losses.clone().unwrap_or_default();
        let is_new =
            |loss: &&Loss| !earlier.iter().any(|known| (&known.names, known.patch) == (&loss.names, loss.patch));
        for loss in losses.iter().filter(is_new) {
            // An active patch asks its finished machines itself, and pauses.
            let patch = loss.patch.and_then(|patch| self.state.tasks.get(&patch));
            let Some(patch) = patch.filter(|patch| !patch.is_active() && patch.target.rollback().is_none()) else {
                continue;
            };
            let received = patch.steps.get(&id).map(|step| patch.versions_received_by(step)).unwrap_or_default();
            let used = Vec::from_iter(received.iter().filter(|got| loss.packages.contains(&got.name)).cloned());
            let why = Cause::UnitFailedLater { unit: loss.names.join(", ") }.into();
            self.add_suspects(patch.id, id, if used.is_empty() { received } else { used }, &why);
        }
    }

    /// No version may seem to be older or younger than it is because the clock was ahead.
    pub(super) fn move_staging_times_back(&mut self, name: &ScheduleName, now: WallTime) {
        let Some(record) = &mut self.schedule_mut(name).as_staging else { return };
        record.outage_ended_at.iter_mut().for_each(|(_, at)| *at = now.min(*at));
        let versions =
            record.versions.iter().map(|(version, since)| (version.clone(), since.map(|since| since.min(now))));
        record.versions = versions.collect();
    }

    fn staging_mut(&mut self, name: &ScheduleName) -> &mut StagingRecord {
        self.schedule_mut(name).as_staging.as_mut().expect("the caller has seen the record")
    }
}
