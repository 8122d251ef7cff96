//! What `rollcall pack` prints.

use serde::Serialize;

use super::catalog::Pack;
use super::setting::Setting;
use crate::output::{Page, Tone, View, cell, key_values, table};

/// All packs.
#[derive(Serialize)]
pub struct PacksView {
    pub items: Vec<PackView>,
}

/// One pack with its settings.
#[derive(Serialize)]
pub struct PackView {
    name: &'static str,
    service: &'static str,
    settings: Vec<Setting<'static>>,
}

/// A release that was written.
#[derive(Serialize)]
pub struct WrittenView {
    pub ident: String,
    pub path: String,
}

impl PackView {
    pub fn of(pack: Pack) -> Self {
        Self { name: pack.name, service: pack.service(), settings: pack.settings() }
    }
}

impl View for PacksView {
    fn to_table(&self, page: &Page) -> String {
        let rows = self.items.iter().map(|pack| [cell(pack.name, Tone::Plain), cell(pack.service, Tone::Plain)]);
        table(page, ["PACK", "SERVICE"], &[], rows)
    }
}

impl View for PackView {
    fn to_table(&self, page: &Page) -> String {
        let pairs = self.settings.iter().map(|setting| match setting.default {
            "" => (setting.key, setting.meaning.to_owned()),
            default => (setting.key, format!("{} [default: {default}]", setting.meaning)),
        });
        key_values(page, pairs)
    }
}
