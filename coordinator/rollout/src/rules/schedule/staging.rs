//! Whether a staging is well, which machines it has, and what its follower's work may install.
//!
//! INVARIANT I-95: a follower's turn installs only the versions that its night has passed, and only while staging has been
//! well since then. Only the repair of a broken machine skips staging.

use rollcall_ident::{Feature, GroupName, RolloutId, ScheduleName, WallTime};

use crate::model::answer::Cause;
use crate::model::disruption::Stage;
use crate::model::log::Stamp;
use crate::model::schedule::{Offer, OfferKey, SHORTEST_OUTAGE, Schedule, ScheduleSpec, StagingRecord, StagingTrouble};
use crate::model::state::{DeadlineKey, Group, Node, PackageChange, PackagePlan, RolloutStatus, SkipCause, State};
use crate::model::task::{JobKind, PatchWait, StagedVersions};

/// Why the machine proves no version now. `--follow`, `--like` and `upgrade_from` all ask here. `node out` excuses it, and a
/// turn excuses what it takes down.
#[must_use]
pub fn trouble_of_machine(state: &State, node: &Node) -> Option<StagingTrouble> {
    if node.out.is_some() {
        return None;
    }
    let name = || node.name.clone();
    let mut losses = node.losses.iter().flat_map(|losses| losses.iter());
    if let Some((unit, patch)) = losses.find_map(|loss| loss.names.first().cloned().zip(loss.patch)) {
        return Some(StagingTrouble::FailedUnit { node: name(), unit, patch });
    }
    if is_in_turn(state, node) {
        return None;
    }
    if node.session().is_none() {
        return Some(StagingTrouble::Away(name()));
    }
    let broken = state.groups_of(node).find(|(group, _)| node.is_broken(&group.name, group.policy.on_warning));
    let unhealthy = broken.map(|(group, service)| StagingTrouble::Unhealthy {
        node: name(),
        group: group.name.clone(),
        health: node.health_of(service),
    });
    unhealthy.or_else(|| paused_work_on(state, node).map(|rollout| StagingTrouble::Paused { node: name(), rollout }))
}

/// A reboot may take longer than `lost_after`.
fn is_in_turn(state: &State, node: &Node) -> bool {
    let awaits_boot = |work| state.deadline(&DeadlineKey::RebootTimeout(work, node.id)).is_some();
    let is_open = state.disruptions.get(&node.id).is_some_and(|open| open.stage != Stage::Ended);
    is_open && (state.has_running_turn(node.id) || state.work_of(node.id).is_some_and(awaits_boot))
}

/// The paused patch or rollout that has changed the machine.
fn paused_work_on(state: &State, node: &Node) -> Option<RolloutId> {
    let patches = state.open_tasks().filter(|task| task.kind == JobKind::Patch).map(|task| task.id);
    let rollouts = state.groups_of(node).filter_map(|(group, _)| group.active_rollout);
    patches.chain(rollouts).find(|id| {
        state.status_of(*id) == Some(RolloutStatus::Paused)
            && state.step_in(*id, node.id).is_some_and(|step| step.is_disturbed)
    })
}

/// The same for the machine of a followed schedule. An older agent would not tell of a failed unit.
pub(crate) fn trouble_in_staging(state: &State, node: &Node) -> Option<StagingTrouble> {
    let is_old = node.ignores_staging() && !is_in_turn(state, node);
    trouble_of_machine(state, node).or_else(|| is_old.then(|| StagingTrouble::OldAgent(node.name.clone())))
}

/// The gate of a follower's grants and commit points. `--no-follow` opens it for the versions that have passed.
pub(crate) fn staging_is_well(state: &State, staged: &StagedVersions) -> Result<(), PatchWait> {
    if !state.followers_of(&staged.staging).any(|(name, _)| *name == staged.follower) {
        return Ok(());
    }
    let record = state.schedules.get(&staged.staging).and_then(|staging| staging.as_staging.as_ref());
    let trouble = match record.filter(|record| !record.machines.is_empty()) {
        None => Some(StagingTrouble::Empty),
        Some(record) => {
            let has_had_outage = record.outage_ended_at.is_some_and(|(revision, _)| revision > staged.chosen_at);
            let present = record.unwell.keys().find_map(|id| trouble_in_staging(state, state.nodes.get(id)?));
            present.or(has_had_outage.then_some(StagingTrouble::RecentOutage))
        }
    };
    trouble.map_or(Ok(()), |trouble| Err(PatchWait::StagingUnwell { staging: staged.staging.clone(), trouble }))
}

impl ScheduleSpec {
    /// The schedule that it follows, the one that this follows, and so on. `apply` refuses a cycle.
    pub(crate) fn stagings<'a>(&self, state: &'a State) -> impl Iterator<Item = &'a Schedule> + use<'a> {
        let staging_of = |spec: &Self| state.schedules.get(&spec.follows.as_ref()?.staging);
        std::iter::successors(staging_of(self), move |staging| staging_of(&staging.spec))
    }

    /// Whether one of those may patch the machine.
    pub(crate) fn leaves_to_staging(&self, state: &State, node: &Node) -> bool {
        self.stagings(state).any(|staging| staging.spec.matches(node) && staging.may_patch(state, node))
    }

    /// Whether the machine is one of its own.
    pub(crate) fn selects(&self, state: &State, node: &Node) -> bool {
        self.matches(node) && !self.leaves_to_staging(state, node)
    }

    /// Whether its upgrade of a group may take this member. A group with members in staging is upgraded whole.
    pub(crate) fn may_upgrade_member(&self, state: &State, node: &Node) -> bool {
        self.matches(node) || self.leaves_to_staging(state, node)
    }

    /// Whether the group's versions wait for staging. One with `upgrade_from` follows that group instead.
    #[must_use]
    pub fn stages(&self, group: &Group) -> bool {
        self.follows.is_some() && group.policy.upgrade_from.is_empty()
    }

    /// Whether the group has members in staging, which therefore can't try its versions.
    #[must_use]
    pub fn shares_with_staging(&self, state: &State, group: &Group) -> bool {
        state.members(group).any(|(node, _)| self.leaves_to_staging(state, node))
    }
}

impl Schedule {
    /// Whether the machine tries versions for this schedule's followers, or would if it were not out.
    pub(crate) fn stages_on(&self, state: &State, node: &Node) -> bool {
        self.spec.selects(state, node)
            && self.may_patch(state, node)
            && state.inability_of(node) != Some(SkipCause::Unmanaged)
    }

    /// Those machines. It scans the nodes.
    pub fn staging_machines<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a Node> {
        state.nodes_by_name(None).filter(|node| self.stages_on(state, node))
    }

    /// Why it passes nothing on to its followers now. It scans the nodes.
    #[must_use]
    pub fn trouble_as_staging(&self, state: &State) -> Option<StagingTrouble> {
        let mut in_service = self.staging_machines(state).filter(|node| node.out.is_none()).peekable();
        if in_service.peek().is_none() {
            return Some(StagingTrouble::Empty);
        }
        in_service.find_map(|node| trouble_in_staging(state, node))
    }

    /// Whether its night should not choose its versions yet, because staging's own night runs, or a machine there may be well
    /// again in a moment.
    #[must_use]
    pub fn awaits_staging(&self, state: &State, now: Stamp) -> bool {
        self.staging(state).is_some_and(|(staging, record)| {
            let has_outage = record.unwell.values().any(|since| now.cluster_time.since(*since) >= SHORTEST_OUTAGE);
            let is_at_work = staging.running.as_ref().is_some_and(|running| running.obstacle.is_none());
            self.has_time_for_staging(now.wall_time) && !has_outage && (is_at_work || !record.unwell.is_empty())
        })
    }

    /// It keeps the second half of its window for its own machines.
    #[must_use]
    pub fn has_time_for_staging(&self, now: WallTime) -> bool {
        self.running.as_ref().is_some_and(|running| now.0 < running.opens_at.0.midpoint(running.until.0))
    }

    /// The schedule that it follows, with the record of its machines.
    #[must_use]
    pub fn staging<'a>(&self, state: &'a State) -> Option<(&'a Self, &'a StagingRecord)> {
        let staging = self.spec.stagings(state).next()?;
        Some((staging, staging.as_staging.as_ref()?))
    }

    /// What its last night has decided about the update of a package on this machine.
    #[must_use]
    pub fn offer_on(&self, node: &Node, name: &str, group: Option<&GroupName>) -> Option<&Offer> {
        let platform = node.task_support.as_ref().filter(|_| !self.offers.is_empty())?.platform.clone();
        self.offers.get(&OfferKey { platform, name: name.to_owned(), group: group.cloned() })
    }

    /// Whether its last night has passed this version for any of its machines of that platform.
    fn has_passed(&self, platform: &str, name: &str, version: &str) -> bool {
        let first = OfferKey { platform: platform.to_owned(), name: name.to_owned(), group: None };
        let offers = self.offers.range(first..).take_while(|(key, _)| key.platform == platform && key.name == name);
        offers.filter_map(|(_, offer)| offer.passed.as_deref()).any(|passed| is_same_version(passed, version))
    }

    /// Names the first change in a member's plan that must still wait for staging.
    #[must_use]
    pub fn objection_of_staging(&self, state: &State, node: &Node, plan: &PackagePlan) -> Option<Cause> {
        let min_age = self.spec.follows.as_ref()?.min_age;
        let platform = node.task_support.as_ref().map_or("", |support| &support.platform);
        let record = self.staging(state).map(|(_, record)| record);
        let is_passed = |change: &PackageChange| {
            change.to.as_ref().is_some_and(|version| self.has_passed(platform, &change.name, version))
        };
        let unstaged = plan.changes.iter().find(|change| {
            let (Some(version), Some(record)) = (&change.to, record) else { return change.to.is_some() };
            let in_staging = record.versions_of(platform, &change.name);
            let runs = |holds: &dyn Fn(&str) -> bool| {
                let aged =
                    in_staging.iter().filter_map(|(theirs, since)| Some((*theirs, record.aged_at((*since)?, min_age))));
                aged.into_iter().any(|(theirs, aged_at)| aged_at <= state.now.wall_time && holds(theirs))
            };
            // A new series may move a part of the service into a new package.
            let is_split_off = || plan.changes.iter().any(|other| other.to == change.to && is_passed(other));
            let may_be_new =
                || in_staging.is_empty() || runs(&|theirs| is_same_version(theirs, version)) || is_split_off();
            !(change.from == change.to || is_passed(change) || (change.from.is_none() && may_be_new()))
        })?;
        Some(Cause::NotStaged { name: unstaged.name.clone(), version: unstaged.to.clone()? })
    }
}

/// The inventory of a group's member lacks dnf's epochs.
#[must_use]
pub fn is_same_version(left: &str, right: &str) -> bool {
    fn without_epoch(version: &str) -> Option<&str> {
        Some(version.split_once(':')?.1)
    }
    left == right || without_epoch(left) == Some(right) || without_epoch(right) == Some(left)
}

impl Node {
    /// Whether its agent would install new packages that a follower's patch does not list.
    #[must_use]
    pub fn ignores_staging(&self) -> bool {
        !self.knows(Feature::Staging)
    }
}

impl State {
    /// The schedules that follow this one directly.
    pub fn followers_of<'a>(
        &'a self,
        name: &'a ScheduleName,
    ) -> impl Iterator<Item = (&'a ScheduleName, &'a Schedule)> {
        self.schedules
            .iter()
            .filter(move |(_, other)| other.spec.follows.as_ref().is_some_and(|own| own.staging == *name))
    }

    /// The follower that upgrades a group with members in staging.
    pub(crate) fn follower_upgrading(&self, group: &GroupName) -> Option<&ScheduleName> {
        let group = self.groups.get(group)?;
        let upgrades = |schedule: &Schedule| schedule.spec.follows.is_some() && schedule.upgrades(self, group);
        self.schedules.iter().find(|(_, schedule)| upgrades(schedule)).map(|(name, _)| name)
    }
}
