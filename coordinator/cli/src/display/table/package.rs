//! The releases that groups can be moved to.

use crate::display::output::{Page, Tone, View, cell, table};
use crate::display::view::{List, ReleaseView};

impl View for List<ReleaseView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no releases found; connected agents look in the `source` of each declared group".to_owned();
        }
        let rows = self.items.iter().map(|release| {
            let fetchable = match (release.fetchable_by.len(), release.answered_count) {
                (_, 0) => cell("unknown", Tone::Dim),
                (have, asked) => {
                    cell(format!("{have}/{asked}"), if have == asked { Tone::Good } else { Tone::Warning })
                }
            };
            [
                cell(&release.ident, Tone::Plain),
                cell(&release.group, Tone::Plain),
                fetchable,
                cell(release.running_count, Tone::Plain),
                cell(release.channels.join(","), Tone::Plain),
                cell(if release.quarantined { "quarantined" } else { "" }, Tone::Bad),
            ]
        });
        table(page, ["RELEASE", "GROUP", "FETCHABLE", "RUNNING", "CHANNELS", "NOTE"], &["CHANNELS", "RUNNING"], rows)
    }
}
