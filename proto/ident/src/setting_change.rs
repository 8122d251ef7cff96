//! Compares the settings of two releases.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A setting whose value changes. An empty value is one that is not set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettingChange {
    /// The setting's name.
    pub key: String,
    /// Its present value.
    pub from: String,
    /// Its new value.
    pub to: String,
}

impl SettingChange {
    /// The differences, by name.
    #[must_use]
    pub fn between(old: &BTreeMap<String, String>, new: &BTreeMap<String, String>) -> Vec<Self> {
        let keys: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
        let compared = keys.into_iter().map(|key| Self {
            key: key.clone(),
            from: old.get(key).cloned().unwrap_or_default(),
            to: new.get(key).cloned().unwrap_or_default(),
        });
        compared.filter(|change| change.from != change.to).collect()
    }
}

impl fmt::Display for SettingChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = |value: &str| if value.is_empty() { "not set".to_owned() } else { format!("{value:?}") };
        write!(f, "{}: {} → {}", self.key, shown(&self.from), shown(&self.to))
    }
}
