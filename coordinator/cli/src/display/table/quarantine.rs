//! Releases in quarantine, and suspect versions.

use rollcall_ident::escape_controls;

use crate::display::output::{Page, Tone, View, cell, key_values, table};
use crate::display::table::{or_none, short_minute, with_groups};
use crate::display::view::{QuarantineListView, SuspectsView};

impl View for QuarantineListView {
    fn to_table(&self, page: &Page) -> String {
        let suspects = self.suspects.iter().map(|suspects| suspects_block(page, suspects));
        let releases = (self.suspects.is_empty() || !self.items.is_empty()).then(|| self.release_table(page));
        releases.into_iter().chain(suspects).collect::<Vec<_>>().join("\n\n")
    }
}

fn suspects_block(page: &Page, suspects: &SuspectsView) -> String {
    let id = &suspects.rollout_id;
    let versions: Vec<String> =
        suspects.versions.iter().map(|entry| format!("{} {}", entry.name, entry.version)).collect();
    let rows = [
        ("rollout", with_groups(id, &suspects.groups)),
        ("suspect", versions.join(", ")),
        ("since (UTC)", short_minute(suspects.since_at.as_deref()).to_string()),
        ("why", format!("{} broke: {}", suspects.node_name, suspects.reason)),
        ("to free them", format!("rollcall quarantine remove {id}")),
    ];
    key_values(page, rows.map(|(key, value)| (key, escape_controls(&value).into_owned())))
}

impl QuarantineListView {
    fn release_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no release is in quarantine".to_owned();
        }
        let rows = self.items.iter().map(|release| {
            [
                cell(with_groups(&release.ident, &release.groups), Tone::Plain),
                cell(short_minute(release.since_at.as_deref()), Tone::Dim),
                cell(or_none(release.by.as_deref()), Tone::Plain),
                cell(or_none(release.reason.as_deref()), Tone::Plain),
            ]
        });
        table(page, ["RELEASE", "SINCE (UTC)", "BY", "WHY"], &["SINCE (UTC)", "BY"], rows)
    }
}
