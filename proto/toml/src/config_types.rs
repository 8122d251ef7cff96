//! The types that a release declares for the keys of its configuration.
//!
//! Hooks get each key as a variable, and several spellings of a key give the same one. So a type belongs to the variable.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use serde::Deserialize;

use crate::{Mistake, TomlSource, ValueType};

/// The declared types. A key without one may have any value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "BTreeMap<String, ValueType>")]
pub struct ConfigTypes {
    by_variable: BTreeMap<String, ValueType>,
}

impl ConfigTypes {
    /// The file beside a release's manifest, with lines like `port = "port"`.
    pub const FILE: &str = "rollcall-types.toml";

    /// Reads the text of [`Self::FILE`].
    ///
    /// # Errors
    /// The first [`Mistake`].
    pub fn parse(text: &str) -> Result<Self, Mistake> {
        TomlSource::new(Path::new(Self::FILE), text).parse()
    }

    /// The type of a key in any spelling.
    #[must_use]
    pub fn of(&self, key: &str) -> Option<ValueType> {
        self.by_variable.get(&variable_for(key)).copied()
    }

    /// Checks a configuration, and returns its `ROLLCALL_CONFIG_` variables.
    ///
    /// # Errors
    /// A value has the wrong type, or two spellings of a declared key have different values.
    pub fn variables_for(&self, config: &toml::Table) -> Result<BTreeMap<String, String>, ConfigTypeError> {
        let (mut variables, mut spellings, mut problems) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
        for (key, value) in config {
            let (variable, key) = (variable_for(key), key.escape_debug());
            let Some(expected) = self.by_variable.get(&variable) else {
                variables.insert(variable, value.as_str().map_or_else(|| value.to_string(), str::to_owned));
                continue;
            };
            let Some(text) = expected.text_of(value) else {
                problems.push(format!("{key} must be {expected}"));
                continue;
            };
            // Otherwise a group could override a node's own value with another spelling.
            if let Some(other) = spellings.insert(variable.clone(), key.clone())
                && variables.get(&variable) != Some(&text)
            {
                problems.push(format!("{other} and {key} both set {variable}: use one spelling"));
            }
            variables.insert(variable, text);
        }
        if problems.is_empty() { Ok(variables) } else { Err(ConfigTypeError { problems }) }
    }
}

impl TryFrom<BTreeMap<String, ValueType>> for ConfigTypes {
    type Error = String;

    fn try_from(by_key: BTreeMap<String, ValueType>) -> Result<Self, String> {
        let mut by_variable = BTreeMap::new();
        for (key, declared) in by_key {
            if by_variable.insert(variable_for(&key), declared).is_some() {
                return Err(format!("two keys declare the type of {}: remove one", variable_for(&key)));
            }
        }
        Ok(Self { by_variable })
    }
}

/// The variable in which hooks get a key of the configuration.
#[must_use]
pub fn variable_for(key: &str) -> String {
    let key: String =
        key.chars().map(|c| if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' }).collect();
    format!("ROLLCALL_CONFIG_{key}")
}

/// Names each wrong key and its type. It never repeats a value, which may be a misplaced password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigTypeError {
    problems: Vec<String>,
}

impl fmt::Display for ConfigTypeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.problems.join("; "))
    }
}

impl std::error::Error for ConfigTypeError {}
