//! What a machine has pending, and what a step has installed.

use rollcall_ident::{Feature, GroupName, WallTime};
use rollcall_proto::v1;
use rollcall_rollout::{
    Installation, InstalledOffer, LastPatch, Node, PackageChange, PendingUpdates, Report, State, day_of,
};

use super::agent::{MAX_DETAIL_BYTES, MAX_SERVICES, at_most};
use super::facts::{MAX_PLAN_ITEMS, count_beyond};
use super::patch::{MAX_PENDING_ITEMS, cut};
use super::{FieldError, optional, required, timestamp, wall_time};
use crate::messages::field::{Keep, masked};

pub(super) fn parse_pending(given: v1::PendingUpdates) -> Result<PendingUpdates, FieldError> {
    let first = |names: Vec<String>| names.into_iter().take(MAX_PENDING_ITEMS).map(cut).collect();
    let more_units = count_beyond(&given.stale_units, MAX_PENDING_ITEMS);
    let groups = |field: &str, names: &[String]| -> Result<Vec<GroupName>, FieldError> {
        at_most(field, names.len(), MAX_SERVICES)?;
        names.iter().map(|name| required(field, name)).collect()
    };
    let support_ends_at = given.support_ends_on.parse::<jiff::civil::Date>().ok().and_then(|date| {
        jiff::tz::Offset::UTC.to_timestamp(date.at(0, 0, 0, 0)).ok()?.as_millisecond().try_into().ok().map(WallTime)
    });
    Ok(PendingUpdates {
        update_count: given.updates,
        security_count: given.security,
        unclassified_count: given.unclassified,
        more_stale_unit_count: given.more_stale_units.saturating_add(more_units),
        stale_units: first(given.stale_units),
        reboot: cut(given.reboot),
        lists_refreshed_at: wall_time("lists_refreshed_at", given.lists_refreshed_at)?,
        other_updaters: first(given.other_updaters),
        problem: masked(&given.problem, MAX_DETAIL_BYTES, Keep::Begin),
        lacks_security_source: given.lacks_security_source,
        unoffered_system_package: Some(cut(given.unoffered_system_package)).filter(|name| !name.is_empty()),
        support_ends_at,
        has_dead_source: given.has_dead_source,
        held_count: given.held,
        phased_count: given.phased,
        blocked_count: given.blocked,
        left_out_security_count: given.left_out_security,
        left_out_unclassified_count: given.left_out_unclassified,
        package_groups: groups("package_groups", &given.package_groups)?,
        groups_with_updates: groups("groups_with_updates", &given.groups_with_updates)?,
    })
}

/// What an agent has last reported.
pub fn pending(state: &State, node: &Node) -> Option<v1::PendingUpdates> {
    let pending = node.pending.as_deref()?;
    let names = |groups: &[GroupName]| groups.iter().map(ToString::to_string).collect();
    Some(v1::PendingUpdates {
        omits_left_out: !node.knows(Feature::UpdateEvidence),
        is_unknown_to_schedule: state.is_unknown_to_schedule(node),
        updates: pending.update_count,
        security: pending.security_count,
        unclassified: pending.unclassified_count,
        stale_units: pending.stale_units.clone(),
        more_stale_units: pending.more_stale_unit_count,
        reboot: pending.reboot.clone(),
        lists_refreshed_at: pending.lists_refreshed_at.map(timestamp),
        other_updaters: pending.other_updaters.clone(),
        problem: pending.problem.clone(),
        has_dead_source: pending.has_dead_source,
        lacks_security_source: pending.lacks_security_source,
        unoffered_system_package: pending.unoffered_system_package.clone().unwrap_or_default(),
        support_ends_on: pending.support_ends_at.map(day_of).unwrap_or_default(),
        held: pending.held_count,
        phased: pending.phased_count,
        blocked: pending.blocked_count,
        left_out_security: pending.left_out_security_count,
        left_out_unclassified: pending.left_out_unclassified_count,
        package_groups: names(&pending.package_groups),
        groups_with_updates: names(&pending.groups_with_updates),
    })
}

pub(super) fn installation_report(given: v1::Installation) -> Result<Report, FieldError> {
    let offer = |change: &v1::PatchChange| {
        let since = wall_time("offered_since", given.offered_since.get(&change.name).copied()).ok()??;
        Some(InstalledOffer { name: cut(change.name.clone()), class: cut(change.class.clone()), since })
    };
    let offers: Vec<InstalledOffer> = given.changes.iter().filter_map(offer).collect();
    let installation = Box::new(parse_installation(given)?);
    Ok(if offers.is_empty() { Report::Installed(installation) } else { Report::InstalledOffers(installation, offers) })
}

/// Leaves out what a peer of the previous release can't read. An agent may report before it knows the cluster's level.
pub fn readable_by_all(report: Report, state: &State) -> Report {
    match report {
        Report::InstalledOffers(installation, _) if !state.has(Feature::UrgentFixes) => Report::Installed(installation),
        report => report,
    }
}

fn parse_installation(given: v1::Installation) -> Result<Installation, FieldError> {
    at_most("changes", given.changes.len(), MAX_PLAN_ITEMS)?;
    let version = |text: String| Some(cut(text)).filter(|version| !version.is_empty());
    let change = |it: v1::PatchChange| PackageChange { name: cut(it.name), from: version(it.from), to: version(it.to) };
    Ok(Installation {
        id: given.id,
        part: given.part,
        // A refusal would hold up all later records of the machine.
        rollout: given.rollout_id.parse().ok(),
        group: optional("group", &given.group)?,
        at: wall_time("at", given.at)?.unwrap_or_default(),
        has_failed: given.failed,
        changes: given.changes.into_iter().map(change).collect(),
    })
}

pub(super) fn installation(installation: &Installation, offers: &[InstalledOffer]) -> v1::Installation {
    let change = |PackageChange { name, from, to }| v1::PatchChange {
        class: offers.iter().find(|offer| offer.name == name).map(|offer| offer.class.clone()).unwrap_or_default(),
        name,
        from: from.unwrap_or_default(),
        to: to.unwrap_or_default(),
    };
    v1::Installation {
        id: installation.id,
        part: installation.part,
        rollout_id: installation.rollout.map(|id| id.to_string()).unwrap_or_default(),
        group: installation.group.as_ref().map(ToString::to_string).unwrap_or_default(),
        at: Some(timestamp(installation.at)),
        failed: installation.has_failed,
        changes: installation.changes.iter().cloned().map(change).collect(),
        offered_since: offers.iter().map(|offer| (offer.name.clone(), timestamp(offer.since))).collect(),
    }
}

/// Converts a node's last patch.
pub fn last_patch(patch: LastPatch) -> v1::LastPatch {
    v1::LastPatch { rollout_id: patch.rollout.to_string(), at: Some(timestamp(patch.at)) }
}
