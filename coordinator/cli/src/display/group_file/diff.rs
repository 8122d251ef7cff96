//! Compares two declarations of a group, using the keys of the group file.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::Serialize;
use toml::{Table, Value};

use super::to_file;
use crate::display::view::GroupView;

/// BOUND: the printed width of a value. An inventory may have 10,000 names.
const MAX_WIDTH: usize = 200;

/// A key whose value differs. The values are TOML; `None` means that the key is not set.
#[derive(Debug, Serialize)]
pub struct Change {
    pub key: String,
    from: Option<String>,
    to: Option<String>,
}

/// Lists the keys that differ, in alphabetical order.
pub fn changes(before: &GroupView, after: &GroupView) -> Vec<Change> {
    let (before, after) = (values(before), values(after));
    let keys: BTreeSet<_> =
        before.keys().chain(after.keys()).filter(|key| before.get(*key) != after.get(*key)).collect();
    keys.into_iter()
        .map(|key| Change { key: key.clone(), from: before.get(key).cloned(), to: after.get(key).cloned() })
        .collect()
}

fn values(group: &GroupView) -> BTreeMap<String, String> {
    let file = to_file(group);
    // If a value does not survive as TOML, compare the files as a whole.
    let table = file.parse().unwrap_or_else(|_| Table::from_iter([("file".to_owned(), file.into())]));
    let mut values = BTreeMap::new();
    flatten("", table, &mut values);
    values
}

fn flatten(prefix: &str, table: Table, values: &mut BTreeMap<String, String>) {
    for (key, value) in table {
        match value {
            Value::Table(inner) => flatten(&format!("{prefix}{key}."), inner, values),
            value => {
                values.insert(format!("{prefix}{key}"), value.to_string());
            }
        }
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The config may hold passwords, and this text often ends up in CI logs.
        if self.key.starts_with("config.") {
            let verb = match (&self.from, &self.to) {
                (None, _) => "added",
                (_, None) => "removed",
                _ => "changed",
            };
            return write!(f, "{}: {verb}", self.key);
        }
        let [from, to] = [&self.from, &self.to]
            .map(|value| console::truncate_str(value.as_deref().unwrap_or("(not set)"), MAX_WIDTH, "…"));
        write!(f, "{}: {from} -> {to}", self.key)
    }
}
