//! Ties together the scheduled upgrades that bring one version of a package to several groups.
//!
//! As in a patch, one machine takes the version first, and a failure keeps it from the others.

use std::collections::BTreeMap;

use rollcall_ident::RolloutId;

use crate::model::schedule::SharedVersion;
use crate::model::state::{Phase, Rollout, RolloutStatus, State};
use crate::rules::gates::waiting::bad_members;
use crate::rules::releases::hops::system_package_of;

/// The active upgrades of running occurrences whose `shared_version` is outdated, with its new value.
pub(crate) fn changed_standings(state: &State) -> Vec<(RolloutId, Option<SharedVersion>)> {
    let occurrences = state.schedules.values().filter_map(|schedule| schedule.running.as_ref());
    let mut by_version = BTreeMap::<_, Vec<&Rollout>>::new();
    for upgrade in occurrences.flat_map(|running| running.upgrade_ids()).filter_map(|id| state.rollouts.get(&id)) {
        let package = state.groups.get(&upgrade.group).and_then(|group| system_package_of(state, group));
        by_version.entry((package, upgrade.target.version())).or_default().push(upgrade);
    }
    by_version.values().flat_map(|upgrades| changes_among(state, upgrades)).collect()
}

/// Whether a grant in this rollout may make other groups wait.
pub(crate) fn may_try_for_others(rollout: &Rollout) -> bool {
    rollout.upgrade_terms.is_some() && rollout.tally.of(Phase::Succeeded) == 0
}

fn changes_among(state: &State, upgrades: &[&Rollout]) -> Vec<(RolloutId, Option<SharedVersion>)> {
    let failed: Vec<_> = upgrades.iter().filter(|upgrade| has_failed(state, upgrade)).collect();
    let is_proven = upgrades.iter().any(|upgrade| upgrade.tally.of(Phase::Succeeded) > 0);
    let first_turn = upgrades.iter().find_map(|upgrade| Some((upgrade.id, *upgrade.in_flight.first()?.1)));
    let standing = |upgrade: &Rollout| {
        if let Some(other) = failed.iter().find(|other| other.id != upgrade.id) {
            return Some(SharedVersion::FailedIn(other.group.clone()));
        }
        let (first, node) = first_turn.filter(|_| !is_proven)?;
        let waits = |other: &&Rollout| other.id != first && other.is_moving() && !other.queue.is_empty();
        if first == upgrade.id {
            upgrades.iter().any(waits).then_some(SharedVersion::GoesFirst)
        } else {
            Some(SharedVersion::Awaits(node))
        }
    };
    let active = upgrades.iter().filter(|upgrade| upgrade.is_active());
    let change = |upgrade: &&Rollout| {
        let standing = standing(upgrade);
        (upgrade.upgrade_terms.as_ref()?.shared_version != standing).then_some((upgrade.id, standing))
    };
    active.filter_map(change).collect()
}

fn has_failed(state: &State, upgrade: &Rollout) -> bool {
    upgrade.going_back.is_some()
        || upgrade.status == RolloutStatus::RolledBack
        || upgrade.tally.of(Phase::Failed) > 0
        || (upgrade.is_active() && !bad_members(state, upgrade.id).is_empty())
}
