//! Cuts the agents' scans down to what the log keeps of them at the end of an occurrence.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Feature, GroupName, NodeId, Risk, StableSort as _, TrialFailure};
use rollcall_proto::v1;
use rollcall_rollout::{
    LackedUpdate, MachineScan, MissingKernel, PutOff, RemainderKind, ScannedUpdate, Schedule, State, UpdateObstacle,
};

use super::agent::MAX_DETAIL_BYTES;
use super::patch::cut;
use crate::messages::field::{Keep, masked};

/// BOUND: the updates that are named for one machine, and for all. The state keeps them until the next occurrence.
const MAX_OF_MACHINE: usize = 500;
const MAX_OF_ALL: usize = 50_000;

/// BOUND: the units with old code that are named for one machine.
const MAX_UNITS: usize = 8;

/// BOUND: the risks of one machine, and the packages that wait for one.
const MAX_RISKS: usize = 4;
const MAX_PACKAGES_OF_RISK: usize = 32;

/// BOUND: each cause of a blocked update is a remainder of its own.
const MAX_CAUSES: usize = 4;

/// A machine whose scan has not ended has none.
pub fn of_machines(
    state: &State,
    schedule: &Schedule,
    answers: BTreeMap<NodeId, v1::Inventory>,
) -> impl Iterator<Item = (NodeId, MachineScan)> {
    let spec = &schedule.spec;
    let is_excluded = spec.exclusion_test();
    // An upgrade takes all packages of its group or none.
    let withheld = state.groups().values().filter(|group| spec.excluded_package_of(state, group).is_some());
    let withheld: BTreeSet<&str> = withheld.map(|group| group.name.as_str()).collect();
    let is_left_out = |row: &v1::PackageUpdate| {
        names_of(&row.name).into_iter().any(&is_excluded) || withheld.contains(row.group.as_str())
    };
    let of_machine = |(id, answer): (NodeId, v1::Inventory)| match answer.updates {
        Some(list) if list.is_scanning => None,
        Some(mut list) => {
            list.missing_kernel.take_if(|_| !state.has(Feature::KernelTrials));
            let waits = |row: &v1::PackageUpdate| {
                let offer = state
                    .nodes()
                    .get(&id)
                    .and_then(|node| schedule.offer_on(node, &row.name, row.group.parse().ok().as_ref()));
                row.status == "pending" && offer.is_some_and(|offer| offer.wait.is_some())
            };
            Some((id, scan_of(list, &is_left_out, &waits)))
        }
        None => Some((id, failed(&answer.problem))),
    };
    let scans: Vec<(NodeId, MachineScan)> = answers.into_iter().filter_map(of_machine).collect();
    let share = MAX_OF_ALL / scans.iter().filter(|(_, scan)| !scan.updates.is_empty()).count().max(1);
    scans.into_iter().map(move |(id, scan)| (id, cut_to(share.clamp(1, MAX_OF_MACHINE), scan)))
}

/// The name, and that without the architecture of a foreign package.
pub fn names_of(name: &str) -> [&str; 2] {
    let of_rpm = || [".i686", ".i386", ".s390", ".ppc"].iter().find_map(|suffix| name.strip_suffix(suffix));
    [name, name.split_once(':').map(|(short, _)| short).or_else(of_rpm).unwrap_or(name)]
}

fn failed(problem: &str) -> MachineScan {
    MachineScan { problem: Some(masked(problem, MAX_DETAIL_BYTES, Keep::Begin)), ..MachineScan::default() }
}

/// `waits` says whether an update waits for staging.
fn scan_of(
    mut list: v1::UpdateList,
    is_excluded: &dyn Fn(&v1::PackageUpdate) -> bool,
    waits: &dyn Fn(&v1::PackageUpdate) -> bool,
) -> MachineScan {
    if list.more_packages > 0 {
        return failed("it has more updates than an answer can name");
    }
    let report = list.counts.unwrap_or_default();
    let text = |text: String| Some(cut(text)).filter(|text| !text.is_empty());
    let mut causes = BTreeSet::new();
    let mut updates: Vec<ScannedUpdate> = Vec::new();
    let is_lacked = |row: &v1::PackageUpdate| match row.status.as_str() {
        "pending" | "held" | "blocked" if !is_excluded(row) => row.class != "other" || waits(row),
        "pending" | "held" | "blocked" | "phased" => row.class == "security",
        _ => false,
    };
    let excluded: BTreeSet<String> =
        list.packages.iter().filter(|row| is_excluded(row)).map(|row| row.name.clone()).collect();
    // An excluded update does not wait for a risk.
    let still_due = |mut risk: v1::MachineRisk| {
        risk.packages.retain(|name| !excluded.contains(name));
        (risk.reboot || !risk.units.is_empty() || !risk.packages.is_empty()).then_some(risk)
    };
    // If the list is cut, the updates that nothing explains must stay.
    list.packages.stable_sort_by_key(waits);
    for row in list.packages.into_iter().filter(is_lacked) {
        let is_excluded = is_excluded(&row);
        let cause = text(row.obstacle);
        let is_blocked = row.status == "blocked" || cause.is_some();
        let obstacle = match row.group.parse::<GroupName>() {
            _ if is_excluded => Some(UpdateObstacle::Excluded),
            group if row.class == "other" => Some(UpdateObstacle::Staging(group.ok())),
            _ if row.status == "phased" => Some(UpdateObstacle::Phased),
            _ if row.status == "held" => Some(UpdateObstacle::Held),
            Ok(group) => Some(UpdateObstacle::Adopted(group)),
            Err(_) if is_blocked => {
                causes.extend(cause.clone().filter(|_| causes.len() < MAX_CAUSES));
                Some(UpdateObstacle::Blocked(cause.filter(|cause| causes.contains(cause))))
            }
            Err(_) => None,
        };
        let update = LackedUpdate { name: cut(row.name), version: cut(row.offered) };
        updates.push(ScannedUpdate { update, is_security: row.class == "security", obstacle });
    }
    updates.stable_sort_by_key(ScannedUpdate::kind);
    MachineScan {
        problem: None,
        updates,
        more_security_count: 0,
        has_dead_source: report.has_dead_source,
        lacks_security_source: report.lacks_security_source,
        unoffered_system_package: text(report.unoffered_system_package),
        reboot: text(report.reboot),
        stale_units: report.stale_units.into_iter().take(MAX_UNITS).map(cut).collect(),
        put_off: list.put_off.into_iter().filter_map(still_due).take(MAX_RISKS).map(put_off).collect(),
        interrupted_jobs: list.interrupted_jobs.into_iter().take(MAX_UNITS).map(cut).collect(),
        missing_kernel: list.missing_kernel.map(|kernel| MissingKernel {
            release: cut(kernel.release),
            is_passed_over: kernel.is_passed_over,
            failure: TrialFailure::from_name(&kernel.failure),
        }),
    }
}

/// Bounds and masks what an agent says about a risk.
pub fn put_off(risk: v1::MachineRisk) -> PutOff {
    PutOff {
        ends_by_itself: risk.kind.parse() == Ok(Risk::RunningJob),
        risk: cut(risk.kind),
        subject: cut(risk.subject),
        cause: masked(&risk.cause, MAX_DETAIL_BYTES, Keep::Begin),
        remedy: masked(&risk.remedy, MAX_DETAIL_BYTES, Keep::Begin),
        is_reboot_due: risk.reboot,
        units: risk.units.into_iter().take(MAX_UNITS).map(cut).collect(),
        packages: risk.packages.into_iter().take(MAX_PACKAGES_OF_RISK).map(cut).collect(),
    }
}

fn cut_to(limit: usize, mut scan: MachineScan) -> MachineScan {
    let further = scan.updates.split_off(limit.min(scan.updates.len()));
    let security_count = further.iter().filter(|update| update.kind() == RemainderKind::SecurityUpdates).count();
    MachineScan { more_security_count: u32::try_from(security_count).unwrap_or(u32::MAX), ..scan }
}
