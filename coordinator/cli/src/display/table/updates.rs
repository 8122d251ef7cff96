//! The pending updates by name, and what the steps have installed.

use std::collections::BTreeMap;

use rollcall_ident::StableSort as _;
use rollcall_page::{MachineUpdates, update_status};

use super::patch::age;
use super::{NONE, or_none, short_minute, some_names, some_of};
use crate::display::output::{Page, Tone, View, cell, table, table_with_optional};
use crate::display::view::{InstalledView, LastPatchView, UpdatesView};

impl View for UpdatesView<'_> {
    fn to_table(&self, page: &Page) -> String {
        let named_count = self.report.machines().iter().filter(|machine| machine.is_named()).count();
        let machines = super::counted(named_count, "machine");
        let summary = match self.packages.len() {
            _ if self.machines.is_empty() => "no node has joined".to_owned(),
            _ if self.is_by_machine || named_count == 0 => return by_machine(self, page),
            0 if self.complete && !self.is_filtered => format!("no update is pending on {machines}"),
            0 if self.complete => format!("no such update is pending on {machines}"),
            0 if !self.is_filtered => format!("unknown: {machines} named no update, but the answers are incomplete"),
            0 => format!("unknown: {machines} named no such update, but the answers are incomplete"),
            _ => return by_package(self, page),
        };
        if self.without_update.is_empty() { summary } else { format!("{}\n\n{summary}", by_package(self, page)) }
    }
}

fn by_package(view: &UpdatesView<'_>, page: &Page) -> String {
    let rows = view.packages.iter().map(|row| {
        let status = update_status(row.status, row.barred);
        let units = if row.units.is_empty() { String::new() } else { format!(": {}", row.units.join(" ")) };
        [
            cell(row.name, Tone::Plain),
            cell(row.installed, Tone::Plain),
            cell(or_none(row.offered), Tone::Plain),
            cell(row.offered_since.as_deref().and_then(short_age).unwrap_or_default(), Tone::Plain),
            cell(row.class, if row.class == "security" { Tone::Warning } else { Tone::Plain }),
            cell(status, if status == "pending" { Tone::Plain } else { Tone::Warning }),
            cell(some_names(page, &row.nodes) + &units, Tone::Plain),
        ]
    });
    let others = view.without_update.iter().map(|row| {
        [row.name, row.installed, "", "", "", "", &some_names(page, &row.nodes)].map(|text| cell(text, Tone::Plain))
    });
    let header = ["PACKAGE", "INSTALLED", "OFFERED", "AGE", "CLASS", "STATUS", "MACHINES"];
    let drop_first = if view.without_update.is_empty() { ["INSTALLED", "OFFERED"] } else { ["OFFERED", "INSTALLED"] };
    table_with_optional(page, header, &header[2..6], &drop_first, rows.chain(others))
}

/// The time since then, in its largest unit.
fn short_age(at: &str) -> Option<String> {
    age(at)?.split_inclusive(char::is_alphabetic).next().map(str::to_owned)
}

fn by_machine(view: &UpdatesView<'_>, page: &Page) -> String {
    let packages = |machine: &MachineUpdates| {
        let names = view.report.updates_of(machine).map(|update| match update_status(&update.status, &update.barred) {
            "pending" => update.name.clone(),
            status => format!("{} ({})", update.name, status.replace('_', " ")),
        });
        some_of(page, &names.collect::<Vec<String>>(), ", ")
    };
    let rows = view.report.machines().iter().zip(&view.machines).map(|(machine, shown)| {
        let parts = match packages(machine) {
            names if !view.is_filtered || machine.gap().is_some() => [machine.in_words(), names],
            names if names.is_empty() => {
                ["no such update".to_owned(), some_of(page, &view.report.installed_on(machine), ", ")]
            }
            names => [names, String::new()],
        };
        [
            cell(shown.node_name, Tone::Plain),
            cell(shown.last_patch.as_ref().map_or(NONE.to_owned(), last_patch_text), Tone::Plain),
            cell(parts.join(if parts[1].is_empty() { "" } else { ": " }), Tone::Plain),
        ]
    });
    table(page, ["NODE", "LAST PATCH", "PENDING"], &[], rows)
}

pub(super) fn last_patch_text(patch: &LastPatchView) -> String {
    format!("{} UTC ({})", short_minute(patch.at.as_deref()), patch.rollout_id)
}

impl View for InstalledView {
    /// By package, the machines that one rollout has changed in the same way share a row, with the time of the first.
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no such installation is recorded".to_owned();
        }
        let (mut rows, mut places) = (Vec::new(), BTreeMap::new());
        for (item, change) in self.items.iter().flat_map(|item| item.changes.iter().map(move |change| (item, change))) {
            let versions = (&change.name, &change.from, &change.to);
            let key = (&item.rollout_id, item.failed, versions, self.is_by_machine.then_some(&item.node_name));
            let place = *places.entry(key).or_insert(rows.len());
            if place == rows.len() {
                rows.push((item, change, Vec::new()));
            }
            rows[place].2.push(item.node_name.as_str());
        }
        if self.is_by_machine {
            rows.stable_sort_by_key(|(item, ..)| rollcall_ident::natural_key(&item.node_name));
        }
        let rows = rows.into_iter().map(|(item, change, nodes)| {
            [
                cell(short_minute(item.at.as_deref()), Tone::Plain),
                cell(or_none(item.rollout_id.as_deref()), Tone::Plain),
                cell(&change.name, Tone::Plain),
                cell(or_none(change.from.as_deref()), Tone::Plain),
                cell(or_none(change.to.as_deref()), Tone::Plain),
                cell(if item.failed { "failed" } else { "" }, Tone::Bad),
                cell(some_names(page, &nodes), Tone::Plain),
            ]
        });
        let header = ["TIME (UTC)", "ROLLOUT", "PACKAGE", "FROM", "TO", "RUN", "MACHINES"];
        table_with_optional(page, header, &["RUN"], &["ROLLOUT", "FROM"], rows)
    }
}
