//! Shell patterns of names.

use crate::error::{Error, Result};
use crate::patch::without_architecture;

#[derive(Debug, Default)]
pub(crate) struct Patterns(Vec<glob::Pattern>);

/// Matches a package by its own name or that of its source package, in any case.
#[derive(Debug, Default)]
pub(crate) struct PackagePatterns(Patterns);

impl PackagePatterns {
    pub fn new(patterns: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Self> {
        Patterns::new(patterns.into_iter().map(|pattern| pattern.as_ref().to_lowercase())).map(Self)
    }

    pub fn matches(&self, name: &str, source: &str) -> bool {
        [name, without_architecture(name), source].into_iter().any(|name| self.0.matches(&name.to_lowercase()))
    }
}

/// Checks shell patterns of packages or units.
///
/// # Errors
/// Names the first that is none.
pub fn check_patterns(patterns: &[String]) -> Result<()> {
    Patterns::new(patterns).map(drop)
}

impl Patterns {
    pub fn new(patterns: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Self> {
        let compile = |pattern: &str| {
            glob::Pattern::new(pattern)
                .map_err(|error| Error::Failed(format!("{pattern} is no pattern: {}", error.msg)))
        };
        patterns.into_iter().map(|pattern| compile(pattern.as_ref())).collect::<Result<_>>().map(Self)
    }

    pub fn matches(&self, name: &str) -> bool {
        self.0.iter().any(|pattern| pattern.matches(name))
    }
}
