//! What `rollcall pack` prints.

use rollcall_release::recipes::{Pack, Setting};
use serde::Serialize;

use crate::display::output::{Page, Tone, View, cell, key_values, table};

/// All packs.
#[derive(Serialize)]
pub struct PacksView<'a> {
    pub items: Vec<PackView<'a>>,
}

/// One pack with its settings.
#[derive(Serialize)]
pub struct PackView<'a> {
    name: &'a str,
    service: &'a str,
    settings: Vec<Setting<'a>>,
}

/// A release that was written.
#[derive(Serialize)]
pub struct WrittenView {
    pub ident: String,
    pub path: String,
}

impl<'a> PackView<'a> {
    pub fn of(pack: &'a Pack) -> Self {
        Self { name: &pack.name, service: pack.service(), settings: pack.settings() }
    }
}

impl View for PacksView<'_> {
    fn to_table(&self, page: &Page) -> String {
        let rows = self.items.iter().map(|pack| [cell(pack.name, Tone::Plain), cell(pack.service, Tone::Plain)]);
        table(page, ["PACK", "SERVICE"], &[], rows)
    }
}

impl View for PackView<'_> {
    fn to_table(&self, page: &Page) -> String {
        let pairs = self.settings.iter().map(|setting| match setting.default {
            "" => (setting.key, setting.meaning.to_owned()),
            default => (setting.key, format!("{} [default: {default}]", setting.meaning)),
        });
        key_values(page, pairs)
    }
}
