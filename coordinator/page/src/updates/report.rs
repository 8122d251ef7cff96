//! Collects the answers of `ViewService.Updates`. Machines mostly lack the same updates, so each is stored once.

use std::collections::{BTreeSet, HashMap};
use std::num::NonZeroU32;
use std::sync::Arc;

use prost_types::Timestamp;
use rollcall_ident::{StableSort as _, natural_key};
use rollcall_proto::v1;

use super::{Doubt, csv_line, pending_in_words};
use crate::parts::words::{counted, duration, in_utc};

const CSV_HEADER: [&str; 11] = [
    "node",
    "package",
    "source",
    "installed",
    "offered",
    "class",
    "status",
    "units",
    "note",
    "offered_since",
    "lists_refreshed_at",
];

/// The pending updates of many machines.
#[derive(Debug, Default)]
pub struct UpdateReport {
    machines: Vec<MachineUpdates>,
    places: HashMap<Arc<v1::PackageUpdate>, u32>,
    updates: Vec<Arc<v1::PackageUpdate>>,
    matched_patterns: BTreeSet<String>,
}

/// One machine of an [`UpdateReport`].
#[derive(Debug)]
pub struct MachineUpdates {
    /// Its answer, without the list.
    pub answer: v1::NodeUpdates,
    /// Of the whole machine, if its agent has ever reported any.
    pub counts: Option<v1::PendingUpdates>,
    /// Why it may have more.
    pub doubt: Option<Doubt>,
    /// The packages that its list leaves out.
    pub more_count: u32,
    /// The age of its package lists in seconds, if it has any.
    pub lists_age: Option<u64>,
    /// Why the refresh that was asked for has failed.
    pub refresh_problems: Vec<String>,
    /// The answer to a query for a CVE.
    pub cve: Option<v1::CveAnswer>,
    /// The places of its updates in the report.
    places: Box<[DatedPlace]>,
    /// Those of the matching packages that have no such update.
    installed_places: Box<[u32]>,
}

/// One update, with the machines that lack it.
#[derive(Debug)]
pub struct PackageRow<'a> {
    /// The update.
    pub update: &'a v1::PackageUpdate,
    /// The names of the machines.
    pub nodes: Vec<&'a str>,
    /// When the first of them was offered it.
    pub offered_since: Option<Timestamp>,
}

/// The place of an update in the report, with the second since 1970 of its first offer. Each machine has one for each update.
type DatedPlace = (u32, Option<NonZeroU32>);

fn timestamp(seconds: NonZeroU32) -> Timestamp {
    Timestamp { seconds: seconds.get().into(), nanos: 0 }
}

fn csv_time(at: Option<Timestamp>) -> String {
    in_utc(at, "%FT%T%.3fZ")
}

/// An update's status for people. A version that the cluster bars is not pending.
#[must_use]
pub fn update_status<'a>(status: &'a str, barred: &'a str) -> &'a str {
    if barred.is_empty() { status } else { barred }
}

impl MachineUpdates {
    /// Its counts, or why they are unknown.
    #[must_use]
    pub fn in_words(&self) -> String {
        let counts = self.counts.as_ref().map(|counts| pending_in_words(counts, self.doubt));
        let counts = counts.unwrap_or_else(|| format!("unknown, because {}", self.gap().unwrap_or_default()));
        std::iter::once(counts).chain(self.owed()).collect::<Vec<_>>().join("; ")
    }

    /// What keeps installed updates from taking effect on it.
    #[must_use]
    pub fn owed(&self) -> Option<String> {
        let counts = self.counts.as_ref()?;
        let stale_count =
            u32::try_from(counts.stale_units.len()).unwrap_or(u32::MAX).saturating_add(counts.more_stale_units);
        let reboot = (!counts.reboot.is_empty()).then(|| "a reboot is due".to_owned());
        reboot.or_else(|| (stale_count > 0).then(|| format!("{} to restart", counted(stale_count, "unit"))))
    }

    /// Why the report may lack updates of this machine.
    #[must_use]
    pub fn gap(&self) -> Option<String> {
        match self.answer.answer.as_str() {
            "silent" => Some("its agent does not report on system packages".to_owned()),
            "counted" => Some("the names need the rights to patch it".to_owned()),
            "named" if !self.refresh_problems.is_empty() => {
                Some(format!("its refresh has failed: {}", self.refresh_problems.join("; ")))
            }
            "named" if self.more_count > 0 => {
                Some(format!("{} more packages don't fit into its answer", self.more_count))
            }
            "named" => self.doubt.map(|doubt| doubt.to_string()),
            _ => Some(self.answer.problem.clone()),
        }
    }

    /// Whether it has answered with the names.
    #[must_use]
    pub fn is_named(&self) -> bool {
        self.answer.answer == "named"
    }
}

impl UpdateReport {
    /// Adds an answer. `now` is in seconds since 1970.
    pub fn add(&mut self, mut answer: v1::NodeUpdates, now: i64) {
        let v1::UpdateList {
            counts,
            mut packages,
            more_packages,
            matched_patterns,
            mut without_update,
            refresh_problems,
            cve,
            ..
        } = answer.list.take().unwrap_or_default();
        self.matched_patterns.extend(matched_patterns);
        let dated_place = |mut update: v1::PackageUpdate| {
            // Each machine has its own date.
            let since = update.offered_since.take().and_then(|at| NonZeroU32::new(at.seconds.try_into().ok()?));
            (self.place_of(update), since)
        };
        // With `into_iter`, the places would reuse the answer's far larger allocation, and keep it.
        let places = packages.drain(..).map(dated_place).collect();
        let installed_places = without_update.drain(..).map(|package| self.place_of(package)).collect();
        let refreshed_at = counts.as_ref().and_then(|counts| counts.lists_refreshed_at);
        let lists_age = refreshed_at.map(|at| u64::try_from(now.saturating_sub(at.seconds)).unwrap_or(0));
        let doubt = counts.as_ref().and_then(|counts| Doubt::about(counts, answer.away, now));
        let doubt = doubt.or((answer.answer == "unanswered").then_some(Doubt::NoAnswer));
        self.machines.push(MachineUpdates {
            answer,
            counts,
            doubt,
            more_count: more_packages,
            lists_age,
            refresh_problems,
            cve,
            places,
            installed_places,
        });
    }

    fn place_of(&mut self, update: v1::PackageUpdate) -> u32 {
        self.places.get(&update).copied().unwrap_or_else(|| {
            let (place, update) = (u32::try_from(self.updates.len()).expect("memory ends sooner"), Arc::new(update));
            self.places.insert(Arc::clone(&update), place);
            self.updates.push(update);
            place
        })
    }

    /// Puts the machines into the order of their names. Call it after the last answer.
    pub fn sort(&mut self) {
        self.machines.stable_sort_by_key(|machine| natural_key(&machine.answer.node_name));
    }

    /// The machines.
    #[must_use]
    pub fn machines(&self) -> &[MachineUpdates] {
        &self.machines
    }

    /// The updates of one of them.
    pub fn updates_of<'a>(&'a self, machine: &'a MachineUpdates) -> impl Iterator<Item = &'a v1::PackageUpdate> {
        machine.places.iter().map(|(place, _)| &*self.updates[*place as usize])
    }

    /// Its packages that the query's patterns match, and that have no such update, as `NAME VERSION`.
    #[must_use]
    pub fn installed_on(&self, machine: &MachineUpdates) -> Vec<String> {
        let packages = machine.installed_places.iter().map(|place| &self.updates[*place as usize]);
        packages.map(|package| format!("{} {}", package.name, package.installed)).collect()
    }

    /// Such as `the package lists are 3h to 9h20m old`. `None` if no machine has named its packages by any lists.
    #[must_use]
    pub fn lists_age_in_words(&self) -> Option<String> {
        let ages = || self.machines.iter().filter(|machine| machine.is_named()).filter_map(|machine| machine.lists_age);
        let in_words = |seconds: u64| match seconds / 60 {
            0 => "less than 1m".to_owned(),
            minutes => duration(minutes.saturating_mul(60_000)),
        };
        let mut range = vec![in_words(ages().min()?), in_words(ages().max()?)];
        range.dedup();
        Some(format!("the package lists are {} old", range.join(" to ")))
    }

    /// The security updates first, and then by name.
    #[must_use]
    pub fn by_package(&self) -> Vec<PackageRow<'_>> {
        self.rows(|machine| machine.places.clone())
    }

    /// The packages that the query's patterns match, with the machines on which they have no such update.
    #[must_use]
    pub fn without_update(&self) -> Vec<PackageRow<'_>> {
        self.rows(|machine| machine.installed_places.iter().map(|place| (*place, None)).collect())
    }

    fn rows(&self, places_of: impl Fn(&MachineUpdates) -> Box<[DatedPlace]>) -> Vec<PackageRow<'_>> {
        let mut rows: Vec<_> =
            self.updates.iter().map(|update| PackageRow { update, nodes: Vec::new(), offered_since: None }).collect();
        for machine in &self.machines {
            for (place, since) in places_of(machine) {
                let row = &mut rows[place as usize];
                row.nodes.push(&machine.answer.node_name);
                row.offered_since =
                    row.offered_since.into_iter().chain(since.map(timestamp)).min_by_key(|at| at.seconds);
            }
        }
        rows.retain(|row| !row.nodes.is_empty());
        rows.stable_sort_by_key(|PackageRow { update, .. }| {
            let update = *update;
            (
                update.class != "security",
                &update.name,
                &update.installed,
                &update.offered,
                &update.status,
                &update.barred,
                &update.units,
            )
        });
        rows
    }

    /// Each reason why the report may lack updates, with the names of its machines.
    #[must_use]
    pub fn gaps(&self) -> Vec<(String, Vec<&str>)> {
        let mut gaps = std::collections::BTreeMap::<String, Vec<&str>>::new();
        for machine in &self.machines {
            machine.gap().into_iter().for_each(|gap| gaps.entry(gap).or_default().push(&machine.answer.node_name));
        }
        gaps.into_iter().collect()
    }

    /// Those of the query's patterns that no answer has found installed. A mistyped name must not read as "patched".
    #[must_use]
    pub fn unmatched<'a>(&self, patterns: &'a [String]) -> Vec<&'a str> {
        let has_names = self.machines.iter().any(MachineUpdates::is_named);
        patterns.iter().filter(|it| has_names && !self.matched_patterns.contains(*it)).map(String::as_str).collect()
    }

    /// The header, and then the lines of each machine. One without updates has a line that says whether that is known.
    pub fn csv(&self) -> impl Iterator<Item = String> {
        std::iter::once(csv_line(CSV_HEADER)).chain(self.machines.iter().map(|machine| self.csv_of(machine)))
    }

    fn csv_of(&self, machine: &MachineUpdates) -> String {
        let (node, gap) = (machine.answer.node_name.as_str(), machine.gap());
        let refreshed_at = csv_time(machine.counts.as_ref().and_then(|counts| counts.lists_refreshed_at));
        if machine.places.is_empty() {
            let counts = machine.counts.as_ref().filter(|_| !machine.is_named());
            let counts = counts.map(|counts| pending_in_words(counts, machine.doubt));
            let counts = counts.filter(|words| !words.starts_with("unknown, because"));
            let status = if gap.is_some() { "unknown" } else { "none" };
            let installed = Some(self.installed_on(machine)).filter(|packages| !packages.is_empty());
            let installed = installed.map(|packages| format!("installed: {}", packages.join(", ")));
            let note =
                gap.into_iter().chain(counts).chain(machine.owed()).chain(installed).collect::<Vec<_>>().join("; ");
            return csv_line([node, "", "", "", "", "", status, "", &note, "", &refreshed_at]);
        }
        let line = |(place, since): &DatedPlace| {
            let v1::PackageUpdate { name, source, installed, offered, class, status, units, barred, .. } =
                &*self.updates[*place as usize];
            let notes = gap.as_deref().into_iter().chain([barred.as_str()]).filter(|note| !note.is_empty());
            let note = Vec::from_iter(notes).join("; ");
            let units = units.join(" ");
            let since = csv_time(since.map(timestamp));
            csv_line([node, name, source, installed, offered, class, status, &units, &note, &since, &refreshed_at])
        };
        machine.places.iter().map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_updates_of_a_thousand_machines_are_stored_once() {
        let update = |number| v1::PackageUpdate { name: format!("lib{number}"), ..Default::default() };
        let list = Some(v1::UpdateList { packages: (0..50).map(update).collect(), ..Default::default() });
        let mut report = UpdateReport::default();
        for number in (0..1_000).rev() {
            report
                .add(v1::NodeUpdates { node_name: format!("m{number}"), list: list.clone(), ..Default::default() }, 0);
        }
        report.sort();
        assert_eq!(report.updates.len(), 50);
        assert!(report.by_package().iter().all(|row| row.nodes.len() == 1_000 && row.nodes[10] == "m10"));
    }
}
