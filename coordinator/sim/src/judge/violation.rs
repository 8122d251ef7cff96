//! What the judge reports.

use std::fmt;

/// A broken rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The rule's id in `docs/internals/invariants.md`.
    pub rule: String,
    /// What broke it.
    pub detail: String,
}

impl Violation {
    /// A violation of `rule`.
    pub fn new(rule: &str, detail: impl fmt::Display) -> Self {
        Self { rule: rule.to_owned(), detail: detail.to_string() }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.rule, self.detail)
    }
}
