//! What agents find out about their services and about the releases that they fetch.

use std::collections::BTreeSet;
use std::sync::Arc;

use rollcall_ident::{Digest, GroupName, Safeguards, SetNames, Starter, Verification};
use rollcall_proto::v1;
use rollcall_rollout::{
    Cause, DownloadReport, FetchFacts, FetchedReport, PackageChange, PackagePlan, PrefetchReport, Report, Service,
    ServiceFacts, SetReport,
};

use super::agent::{MAX_DETAIL_BYTES, MAX_NAME_BYTES, MAX_OUTPUT_BYTES, MAX_SERVICES, at_most, short};
use super::{FieldError, optional, required};
use crate::messages::field::{Keep, clipped, masked};

/// BOUND: the names of dependent units that the state keeps for display.
const MAX_DEPENDENTS: usize = 16;

/// BOUND: the packages and the units that the state keeps of one plan, and the stale units of one service.
pub(super) const MAX_PLAN_ITEMS: usize = 50;

/// BOUND: the sets of one member in an answer, so that a page of members stays small.
const MAX_SETS_SHOWN: usize = 8;

/// Parses the facts in a status.
pub(super) fn service_facts(facts: v1::ServiceFacts) -> Result<ServiceFacts, FieldError> {
    let v1::ServiceFacts {
        version,
        drift,
        sole_primary_of,
        voters,
        pack_revision,
        dependents,
        dependent_groups,
        sets,
        one_way,
        cannot_drain,
        stale_units,
        log_tail,
        failed_recheck,
        borrowed_hooks,
        pack,
        progress,
        outage,
        cannot_serve,
        forgets,
        degraded,
        verification,
        drains,
        can_finalize,
        switches_in_place,
        planned_stop_pid,
        left_to_pacemaker,
        differences,
        staying_versions,
        starter,
    } = facts;
    let name = |text| clipped(text, MAX_NAME_BYTES, Keep::Begin);
    at_most("dependent_groups", dependent_groups.len(), MAX_SERVICES)?;
    Ok(ServiceFacts {
        version: name(version),
        drift: masked(&drift, MAX_DETAIL_BYTES, Keep::Begin),
        sole_primary_of: name(sole_primary_of),
        voters,
        pack_revision,
        dependents: dependents.into_iter().take(MAX_DEPENDENTS).map(name).collect(),
        dependent_groups: dependent_groups
            .iter()
            .map(|it| required("dependent_groups", it))
            .collect::<Result<_, _>>()?,
        sets: sets.map_or(SetReport::Missing, set_report),
        is_one_way: one_way,
        cannot_drain: masked(&cannot_drain, MAX_DETAIL_BYTES, Keep::Begin),
        stale_units: first_units(stale_units),
        log_tail: masked(&log_tail, MAX_OUTPUT_BYTES, Keep::End),
        has_failed_recheck: failed_recheck,
        has_borrowed_hooks: borrowed_hooks,
        pack: name(pack),
        progress: masked(&progress, MAX_DETAIL_BYTES, Keep::Begin),
        outage: masked(&outage, MAX_DETAIL_BYTES, Keep::Begin),
        cannot_serve: masked(&cannot_serve, MAX_DETAIL_BYTES, Keep::Begin),
        safeguards: Verification::named(&verification).map(|verification| Safeguards { drains, verification }),
        forgets: masked(&forgets, MAX_DETAIL_BYTES, Keep::Begin),
        degraded: masked(&degraded, MAX_DETAIL_BYTES, Keep::Begin),
        can_finalize,
        switches_in_place,
        planned_stop_pid,
        is_left_to_pacemaker: left_to_pacemaker,
        differences: super::patch::sentences(&differences),
        staying_versions: super::patch::sentences(&staying_versions),
        starter: Starter::named(&starter),
    })
}

/// The number of items after the first `limit`.
pub(super) fn count_beyond<T>(items: &[T], limit: usize) -> u32 {
    u32::try_from(items.len().saturating_sub(limit)).unwrap_or(u32::MAX)
}

pub(super) fn first_units(units: Vec<String>) -> Vec<String> {
    units.into_iter().take(MAX_PLAN_ITEMS).map(|unit| clipped(unit, MAX_NAME_BYTES, Keep::Begin)).collect()
}

/// Parses a plan. What is only shown is cut, but no group is left out, because the groups decide the scope of a step.
pub fn package_plan(plan: v1::PackagePlan) -> Result<PackagePlan, FieldError> {
    let v1::PackagePlan { changes, more_changes, restarted_units, affected_groups, moved_groups, stale_units, held } =
        plan;
    let groups = |field, names: &[String]| -> Result<BTreeSet<GroupName>, FieldError> {
        at_most(field, names.len(), MAX_SERVICES)?;
        names.iter().map(|name| required(field, name)).collect()
    };
    let affected = groups("affected_groups", &affected_groups)?;
    let moved = groups("moved_groups", &moved_groups)?;
    let short = |text| clipped(text, MAX_NAME_BYTES, Keep::Begin);
    let version = |text: String| Some(short(text)).filter(|version| !version.is_empty());
    let cut_count = count_beyond(&changes, MAX_PLAN_ITEMS);
    let changes = changes.into_iter().take(MAX_PLAN_ITEMS).map(|change| PackageChange {
        name: short(change.name),
        from: version(change.from),
        to: version(change.to),
    });
    Ok(PackagePlan {
        changes: changes.collect(),
        more_change_count: more_changes.saturating_add(cut_count),
        restarted_units: first_units(restarted_units),
        affected_groups: affected.union(&moved).cloned().collect(),
        moved_groups: moved.into_iter().collect(),
        stale_units: first_units(stale_units),
        held: first_units(held),
    })
}

/// A list past a limit makes the sets unknown. The rest of the status still counts.
fn set_report(list: v1::SetList) -> SetReport {
    if !list.problem.is_empty() {
        return SetReport::Unreadable(masked(&list.problem, MAX_DETAIL_BYTES, Keep::Begin));
    }
    SetNames::new(list.names).map_or_else(|problem| SetReport::Unreadable(problem.to_string()), SetReport::Named)
}

/// The first few sets.
pub(super) fn set_list(sets: &SetNames) -> v1::SetList {
    let (names, more) = sets.as_slice().split_at(sets.as_slice().len().min(MAX_SETS_SHOWN));
    v1::SetList { names: names.to_vec(), more: u32::try_from(more.len()).unwrap_or(u32::MAX), problem: String::new() }
}

/// The facts of a member, if it has any.
pub(super) fn member_facts(service: &Service, sets: Option<&SetNames>) -> Option<v1::ServiceFacts> {
    let facts = &service.facts;
    let sets = match (sets.or(service.sets.as_ref()), &facts.sets) {
        (None, SetReport::Unreadable(problem)) => Some(v1::SetList { problem: problem.clone(), ..Default::default() }),
        (sets, _) => sets.map(set_list),
    };
    let without_shown_facts =
        ServiceFacts { safeguards: facts.safeguards, starter: facts.starter, ..ServiceFacts::default() };
    (*facts != without_shown_facts || sets.is_some()).then(|| v1::ServiceFacts {
        version: facts.version.clone(),
        drift: facts.drift.clone(),
        sole_primary_of: facts.sole_primary_of.clone(),
        voters: facts.voters,
        pack_revision: facts.pack_revision,
        dependents: facts.dependents.clone(),
        dependent_groups: facts.dependent_groups.iter().map(ToString::to_string).collect(),
        sets,
        one_way: facts.is_one_way,
        cannot_drain: facts.cannot_drain.clone(),
        stale_units: facts.stale_units.clone(),
        log_tail: String::new(),
        verification: String::new(),
        drains: false,
        starter: String::new(),
        failed_recheck: facts.has_failed_recheck,
        borrowed_hooks: facts.has_borrowed_hooks,
        pack: facts.pack.clone(),
        progress: facts.progress.clone(),
        outage: facts.outage.clone(),
        cannot_serve: facts.cannot_serve.clone(),
        forgets: facts.forgets.clone(),
        degraded: facts.degraded.clone(),
        can_finalize: facts.can_finalize,
        switches_in_place: facts.switches_in_place,
        planned_stop_pid: facts.planned_stop_pid,
        left_to_pacemaker: facts.is_left_to_pacemaker,
        differences: facts.differences.clone(),
        staying_versions: facts.staying_versions.clone(),
    })
}

/// Converts the outcome of a prefetch.
pub(super) fn prefetch_report(report: v1::PrefetchReport) -> Result<Report, FieldError> {
    let v1::PrefetchReport { group, release, failure, detail, digest, no_rollback, reboots, .. } = report;
    let outcome = if failure.is_empty() {
        Ok(required::<Digest>("digest", &digest)?)
    } else {
        Err((short("failure", &failure)?, masked(&detail, MAX_DETAIL_BYTES, Keep::Begin)))
    };
    let (group, release) = (required("group", &group)?, required("release", &release)?);
    let prefetch = PrefetchReport { group, release, outcome, rollback: !no_rollback };
    let facts = FetchFacts {
        rollout: optional("rollout_id", &report.rollout_id)?,
        contents: optional("contents", &report.contents)?,
        no_way_back: masked(&report.no_way_back, MAX_DETAIL_BYTES, Keep::Begin),
        is_before_approval: report.before_approval,
        is_swap: report.swaps_hooks,
        plan: report.plan.map(package_plan).transpose()?.map(Arc::new),
        ..FetchFacts::default()
    };
    Ok(if facts.rollout.is_some() {
        Report::Fetched(Box::new(FetchedReport { prefetch, reboots, facts }))
    } else if reboots {
        Report::FetchedToReboot(prefetch)
    } else {
        Report::Prefetch(prefetch)
    })
}

/// Parses the progress of a download.
pub(super) fn download_report(report: v1::DownloadReport) -> Result<Report, FieldError> {
    let v1::DownloadReport { group, rollout_id, received_bytes: bytes, total_bytes, behind } = report;
    let progress = match (optional("behind", &behind)?, total_bytes) {
        (Some(release), _) => Cause::BehindDownload { release },
        (None, Some(total)) => Cause::ReceivedOf { bytes, total },
        (None, None) => Cause::Received { bytes },
    };
    let (group, rollout) = (required("group", &group)?, required("rollout_id", &rollout_id)?);
    Ok(Report::Downloading(Box::new(DownloadReport { group, rollout, progress: progress.into() })))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(plan: v1::PackagePlan) -> Option<Arc<PackagePlan>> {
        let report = v1::PrefetchReport {
            group: "redis.default".to_owned(),
            release: "acme/redis/2/20260101000000".to_owned(),
            digest: "ab".repeat(32),
            rollout_id: "r7".to_owned(),
            plan: Some(plan),
            ..Default::default()
        };
        let Ok(Report::Fetched(fetched)) = prefetch_report(report) else { panic!("it is valid") };
        fetched.facts.plan
    }

    #[test]
    fn a_plan_has_its_first_held_packages() {
        let sent = v1::PackagePlan { held: vec!["redis-server".to_owned(); 60], ..Default::default() };
        assert_eq!(parsed(sent).unwrap().held, ["redis-server"; 50]);
    }

    #[test]
    fn a_plan_is_cut_and_keeps_all_its_groups() {
        let change = v1::PackageChange { name: "x".repeat(10_000), from: String::new(), to: "2".to_owned() };
        let sent = v1::PackagePlan {
            changes: vec![change; 60],
            more_changes: 5,
            affected_groups: vec!["web.main".to_owned()],
            moved_groups: vec!["redis.second".to_owned()],
            ..Default::default()
        };
        let plan = parsed(sent).unwrap();
        assert_eq!((plan.changes.len(), plan.more_change_count), (50, 15));
        assert!(plan.changes[0].name.len() <= MAX_NAME_BYTES && plan.changes[0].from.is_none());
        assert_eq!(Vec::from_iter(plan.affected_groups.iter().map(GroupName::as_str)), ["redis.second", "web.main"]);
    }
}
