//! Reads hand-written TOML files. An error names the file, the line and the key, and says what to write instead.
//!
//! It also checks a service's configuration against the types that its release declares.

mod advice;
mod config_types;
mod value_type;

use std::fmt;
use std::ops::Range;
use std::path::Path;

use serde::de::DeserializeOwned;
use toml::de::{DeTable, DeValue};

pub use self::config_types::{ConfigTypeError, ConfigTypes, variable_for};
pub use self::value_type::ValueType;

/// BOUND: the printed characters of a line.
const MAX_WIDTH: usize = 160;

/// A mistake in a TOML file. It is displayed with the wrong line and its correction below.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mistake {
    /// `FILE:LINE: KEY: `, as far as they are known.
    place: String,
    problem: String,
    found: Option<String>,
    correction: Option<String>,
}

impl Mistake {
    /// Passes each text that may quote the file through `hide`.
    #[must_use]
    pub fn hiding(self, hide: impl Fn(&str) -> String) -> Self {
        let (found, correction) = (self.found.as_deref().map(&hide), self.correction.as_deref().map(&hide));
        Self { place: self.place, problem: hide(&self.problem), found, correction }
    }

    /// The mistake and its correction in one line, for reports.
    #[must_use]
    pub fn to_line(&self) -> String {
        let advice = self.correction.as_deref().map(|line| format!("; write: {}", shorten(line)));
        format!("{}{}{}", self.place, self.problem, advice.unwrap_or_default())
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.place, self.problem)?;
        for (label, line) in [("found", &self.found), ("write", &self.correction)] {
            if let Some(line) = line {
                write!(f, "\n  {label}: {}", shorten(line))?;
            }
        }
        Ok(())
    }
}

impl std::error::Error for Mistake {}

fn shorten(line: &str) -> String {
    match line.chars().nth(MAX_WIDTH) {
        Some(_) => line.chars().take(MAX_WIDTH - 1).chain(['…']).collect(),
        None => line.to_owned(),
    }
}

/// A TOML text and where it came from.
pub struct TomlSource<'a> {
    path: &'a Path,
    text: &'a str,
}

impl<'a> TomlSource<'a> {
    /// `path` names the text in errors.
    #[must_use]
    pub fn new(path: &'a Path, text: &'a str) -> Self {
        Self { path, text }
    }

    /// Reads it as a `T`.
    ///
    /// # Errors
    /// The first [`Mistake`].
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T, Mistake> {
        toml::from_str(self.text).map_err(|error| {
            let Some(span) = error.span() else {
                let place = format!("{}: ", self.path.display());
                return Mistake { place, problem: error.message().to_owned(), found: None, correction: None };
            };
            let line = advice::line_at(self.text, span.start);
            let problem = advice::odd_space_in(self.text, &line);
            let problem = problem.unwrap_or_else(|| advice::in_plain_words(error.message()));
            Mistake {
                found: Some(self.text[line.clone()].trim().to_owned()).filter(|found| !found.is_empty()),
                correction: advice::correction_of::<T>(self.text, &line),
                ..self.error_at(&span, &problem)
            }
        })
    }

    /// Builds an error for the value at a span.
    #[must_use]
    pub fn error_at(&self, span: &Range<usize>, message: &str) -> Mistake {
        let line = self.text.bytes().take(span.start).filter(|byte| *byte == b'\n').count() + 1;
        let key = self.key_at(span).map(|key| format!("{key}: ")).unwrap_or_default();
        let place = format!("{}:{line}: {key}", self.path.display());
        Mistake { place, problem: message.trim().replace('\n', "; "), found: None, correction: None }
    }

    /// Returns the dotted key at a span, or `None` if the text is not valid TOML.
    fn key_at(&self, span: &Range<usize>) -> Option<String> {
        let table = DeTable::parse(self.text).ok()?;
        let mut path = Vec::new();
        find_key(table.get_ref(), span, &mut path);
        (!path.is_empty()).then(|| path.join("."))
    }
}

/// Finds the key or value at a span's start, and stores its keys in `path`.
fn find_key(table: &DeTable<'_>, span: &Range<usize>, path: &mut Vec<String>) -> bool {
    for (key, value) in table.iter() {
        path.push(key.get_ref().to_string());
        if key.span().contains(&span.start) || find_in_value(value.get_ref(), &value.span(), span, path) {
            return true;
        }
        path.pop();
    }
    false
}

fn find_in_value(value: &DeValue<'_>, at: &Range<usize>, span: &Range<usize>, path: &mut Vec<String>) -> bool {
    let found_inside = match value {
        DeValue::Table(table) => find_key(table, span, path),
        DeValue::Array(array) => array.iter().any(|item| match item.get_ref() {
            DeValue::Table(table) => find_key(table, span, path),
            _ => false,
        }),
        _ => false,
    };
    found_inside || at.contains(&span.start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, serde::Deserialize)]
    #[serde(deny_unknown_fields)]
    struct File {
        #[allow(dead_code)]
        policy: Policy,
    }

    #[derive(Debug, serde::Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Policy {
        #[allow(dead_code)]
        canary: Option<u32>,
    }

    fn error_of(text: &str) -> String {
        TomlSource::new(Path::new("x.toml"), text).parse::<File>().unwrap_err().to_string()
    }

    #[test]
    fn unknown_key_is_named_with_its_line() {
        assert_eq!(
            error_of("[policy]\n# why\ncanari = 1\n"),
            "x.toml:3: policy.canari: unknown field `canari`, expected `canary`\n  found: canari = 1"
        );
    }

    #[test]
    fn wrong_type_is_named_with_its_line() {
        assert_eq!(
            error_of("[policy]\ncanary = \"one\"\n"),
            "x.toml:2: policy.canary: expected a whole number from 0\n  found: canary = \"one\""
        );
    }

    #[test]
    fn quoted_number_is_corrected() {
        assert!(error_of("[policy]\ncanary = \"1\"\n").ends_with("\n  write: canary = 1"));
    }

    #[test]
    fn invisible_character_is_named_wherever_it_is() {
        for line in ["canary_= 1", "canary =_1", "_canary = 1", "canary = 1_", "canary = 1_# why"] {
            for (odd, name) in [("\u{a0}", "a no-break space (U+00A0)"), ("\u{200b}", "(U+200B)")] {
                let error = error_of(&format!("[policy]\n{}\n", line.replace('_', odd)));
                assert!(error.starts_with("x.toml:2: ") && error.contains(name), "{error}");
                assert!(error.contains("write: canary = 1"), "{error}");
            }
        }
        assert!(error_of("[policy]\n\u{a0}\n").contains("no-break space"));
        assert!(!error_of("[policy]\ncanary = = 1 # a\u{a0}b\n").contains("no-break space"));
    }

    #[test]
    fn syntax_error_is_named_with_its_line() {
        assert!(error_of("[policy]\ncanary = = 1\n").starts_with("x.toml:2: "));
    }
}
