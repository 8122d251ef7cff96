//! The releases that the peers store.

use rollcall_release::format_size;

use super::{NONE, short_minute};
use crate::display::output::{Page, Tone, View, cell, table};
use crate::display::view::{List, StoreLimitsView, StoredView};

impl View for List<StoredView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no stored releases; `rollcall package upload FOLDER` stores one".to_owned();
        }
        let rows = self.items.iter().map(|release| {
            [
                cell(&release.ident, Tone::Plain),
                cell(format_size(release.size_bytes), Tone::Plain),
                cell(short_minute(release.uploaded_at.as_deref()), Tone::Plain),
                cell(&release.uploader, Tone::Plain),
                cell(release.needed_by.join(", "), Tone::Plain),
            ]
        });
        table(page, ["RELEASE", "SIZE", "UPLOADED", "BY", "NEEDED BY"], &["BY", "UPLOADED"], rows)
    }
}

impl View for StoreLimitsView {
    fn to_table(&self, _: &Page) -> String {
        let size = |bytes: Option<u64>| bytes.map_or_else(|| NONE.to_owned(), format_size);
        let keep = self.keep_count.map_or_else(|| NONE.to_owned(), |count| count.to_string());
        format!(
            "max release  {}\nquota        {} ({} used)\nkeep         {keep} of each package that nothing needs\ndownloads    {}",
            size(self.max_release_bytes),
            size(self.quota_bytes),
            format_size(self.used_bytes),
            self.downloads
        )
    }
}
