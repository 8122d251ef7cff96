//! Cuts the result of a scan down to what the cluster stores.

use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use rollcall_packages::{Pending, Update, UpdateStatus, Urgency};
use rollcall_steps::PendingUpdates;

use crate::duties::roster::Services;
use crate::tools::package_worker::pins_of;

/// BOUND: the units that a summary names.
const MAX_UNITS: usize = 20;

/// The packages that each group's running release names, if it names any.
pub(super) fn packages_of_groups(services: &Services) -> BTreeMap<String, Vec<String>> {
    let provisioned = services.managed.iter().filter(|(_, service)| service.state().current.is_some());
    let owners = provisioned.filter_map(|(group, service)| {
        let names: Vec<String> =
            pins_of(&service.current_release().ok()?).into_iter().flat_map(|it| it.names).collect();
        (!names.is_empty()).then(|| (group.to_string(), names))
    });
    owners.collect()
}

/// The group that owns the package, or one that is built with it.
pub(super) fn owner_of<'a>(
    pending: &Pending,
    groups: &'a BTreeMap<String, Vec<String>>,
    name: &str,
) -> Option<&'a String> {
    let source = pending.sources.get(name)?;
    let owner = groups.iter().find(|(_, names)| names.iter().any(|own| pending.sources.get(own) == Some(source)));
    owner.map(|(group, _)| group)
}

/// The units that a patch would restart come first.
pub(super) fn summarize(found: &Result<Pending, String>, groups: &BTreeMap<String, Vec<String>>) -> PendingUpdates {
    let package_groups = groups.keys().cloned().collect();
    let pending = match found {
        Ok(pending) => pending,
        Err(problem) => {
            return PendingUpdates { problem: problem.clone(), package_groups, ..PendingUpdates::default() };
        }
    };
    let newer = || pending.updates.iter().filter(|update| !matches!(update.status, UpdateStatus::OldRunning(_)));
    let count =
        |counts: &dyn Fn(&Update) -> bool| newer().filter(|it| counts(it)).count().try_into().unwrap_or(u32::MAX);
    let with_status = |status: UpdateStatus| count(&|update| update.status == status);
    let of_urgency = |urgency: Urgency, is_installable: bool| {
        count(&|update| update.urgency == urgency && (update.status == UpdateStatus::Pending) == is_installable)
    };
    // A group also owns the packages that are built with its own.
    let has_update = |name: &String| {
        pending.sources.get(name).is_some_and(|own| newer().any(|it| pending.sources.get(&it.name) == Some(own)))
    };
    let outdated = groups.iter().filter(|(_, names)| names.iter().any(has_update));
    let mut units = pending.stale_units.iter().chain(&pending.listed_units).cloned();
    let refreshed = pending.basis.refreshed_at.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    PendingUpdates {
        update_count: with_status(UpdateStatus::Pending),
        security_count: of_urgency(Urgency::Security, true),
        unclassified_count: of_urgency(Urgency::Unclassified, true),
        held_count: with_status(UpdateStatus::Held),
        phased_count: with_status(UpdateStatus::Phased),
        blocked_count: with_status(UpdateStatus::Blocked),
        left_out_security_count: of_urgency(Urgency::Security, false),
        left_out_unclassified_count: of_urgency(Urgency::Unclassified, false),
        package_groups,
        groups_with_updates: outdated.map(|(group, _)| group.clone()).collect(),
        has_dead_source: pending.has_dead_source,
        lacks_security_source: pending.coverage.lacks_security_source,
        unoffered_system_package: pending.coverage.unoffered_system_package.clone().unwrap_or_default(),
        support_ends_on: pending.coverage.support_ends_on.clone().unwrap_or_default(),
        stale_units: units.by_ref().take(MAX_UNITS).collect(),
        more_stale_count: units.count().try_into().unwrap_or(u32::MAX),
        reboot: pending.reboot.as_ref().map(ToString::to_string).unwrap_or_default(),
        lists_refreshed_at: refreshed.and_then(|since| since.as_secs().try_into().ok()),
        other_updaters: pending.other_updaters.iter().map(|updater| updater.name().to_owned()).collect(),
        problem: String::new(),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub fn machine() -> Pending {
        let update = |name: &str, urgency, status| Update {
            name: name.to_owned(),
            installed: "1".to_owned(),
            offered: "2".to_owned(),
            urgency,
            status,
        };
        let sources = [
            ("bash", "bash"),
            ("libssl3", "openssl"),
            ("nginx", "nginx"),
            ("nginx-common", "nginx"),
            ("vendor", "vendor"),
        ];
        Pending {
            updates: vec![
                update("libssl3", Urgency::Security, UpdateStatus::Held),
                update("nginx-common", Urgency::Other, UpdateStatus::Pending),
                update("vendor", Urgency::Unclassified, UpdateStatus::Blocked),
                update("libssl3", Urgency::Unclassified, UpdateStatus::OldRunning(["ssh.service".to_owned()].into())),
            ],
            sources: sources.map(|(name, source)| (name.to_owned(), source.to_owned())).into(),
            ..Pending::default()
        }
    }

    #[test]
    fn updates_that_cannot_be_installed_count_apart_and_groups_learn_of_their_own() {
        let groups =
            [("web", "nginx"), ("shell", "bash")].map(|(group, name)| (group.to_owned(), vec![name.to_owned()]));
        let expected = PendingUpdates {
            update_count: 1,
            held_count: 1,
            blocked_count: 1,
            left_out_security_count: 1,
            left_out_unclassified_count: 1,
            package_groups: vec!["shell".to_owned(), "web".to_owned()],
            groups_with_updates: vec!["web".to_owned()],
            ..PendingUpdates::default()
        };
        assert_eq!(summarize(&Ok(machine()), &groups.into()), expected);
    }

    #[test]
    fn a_long_list_of_units_is_cut() {
        let units = |name: &str| (0..15).map(|number| format!("{name}{number}")).collect();
        let pending = Pending { stale_units: units("stale"), listed_units: units("listed"), ..Pending::default() };
        let summary = summarize(&Ok(pending), &BTreeMap::new());
        assert_eq!((summary.stale_units.last().unwrap().as_str(), summary.more_stale_count), ("listed4", 10));
    }
}
