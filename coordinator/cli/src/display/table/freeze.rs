//! Change freezes.

use crate::display::output::{Page, Tone, View, cell, table};
use crate::display::table::{or_none, short_minute};
use crate::display::view::{At, FreezeCreatedView, FreezeView, List};

impl View for List<FreezeView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no freezes: `rollcall freeze create` makes one".to_owned();
        }
        let rows = self.items.iter().map(|freeze| {
            let groups = if freeze.groups.is_empty() { "all".to_owned() } else { freeze.groups.join(",") };
            let until = freeze.until_at.as_deref().map_or("lifted".to_owned(), |until| short_minute(Some(until)));
            let attribution = [freeze.by.as_deref(), freeze.reason.as_deref()];
            let attribution: Vec<_> = attribution.into_iter().flatten().collect();
            [
                cell(&freeze.freeze_id, Tone::Plain),
                cell(groups, Tone::Plain),
                cell(short_minute(freeze.from_at.as_deref()), Tone::Plain),
                cell(until, Tone::Plain),
                cell(
                    or_none(Some(attribution.join(": ").as_str()).filter(|attribution| !attribution.is_empty())),
                    Tone::Plain,
                ),
            ]
        });
        table(page, ["FREEZE", "GROUPS", "FROM (UTC)", "UNTIL (UTC)", "BY"], &["FROM (UTC)"], rows)
    }
}

impl View for At<FreezeCreatedView> {
    fn to_table(&self, _: &Page) -> String {
        let id = &self.item.freeze_id;
        format!("freeze {id} made at revision {}; `rollcall freeze lift {id}` ends it", self.revision)
    }
}
