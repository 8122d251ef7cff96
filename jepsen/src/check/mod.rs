//! The checks of a run, one per module. Each is a pure function of outside observations, and has a test that makes it
//! fail.

use std::fmt;

pub mod accepted_release;
pub mod access;
pub mod available;
pub mod budgets;
pub mod catch_up;
pub mod control;
pub mod coverage;
pub mod fences;
pub mod grants;
pub mod hook_journal;
pub mod installs;
pub mod linearizable;
pub mod lost_writes;
pub mod no_repeat;
pub mod no_skip;
pub mod one_outcome;
pub mod one_plan;
pub mod one_token;
pub mod order;
pub mod redis_clients;
pub mod registers;
pub mod releases;
pub mod rollback;
pub mod runs;
pub mod same_log;
pub mod serial;
pub mod soak;
pub mod stranded;
pub mod undrained;
pub mod unhealthy_stops;
pub mod untouched;
pub mod vetoes;
pub mod watches;
pub mod width;

/// The outcome of a check. `Unknown` is not a pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// The promise held.
    Held,
    /// There is not enough evidence for either.
    Unknown,
    /// The promise was broken.
    Violated,
}

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Verdict {
    /// The promise, as the report shows it.
    pub promise: String,
    /// The outcome.
    pub outcome: Outcome,
    /// The evidence in one line: numbers, or the first violation.
    pub evidence: String,
}

impl Verdict {
    /// The promise held.
    pub fn held(promise: &str, evidence: impl fmt::Display) -> Self {
        Self { promise: promise.to_owned(), outcome: Outcome::Held, evidence: evidence.to_string() }
    }

    /// The promise was broken.
    pub fn violated(promise: &str, evidence: impl fmt::Display) -> Self {
        Self { promise: promise.to_owned(), outcome: Outcome::Violated, evidence: evidence.to_string() }
    }

    /// There is not enough evidence.
    pub fn unknown(promise: &str, evidence: impl fmt::Display) -> Self {
        Self { promise: promise.to_owned(), outcome: Outcome::Unknown, evidence: evidence.to_string() }
    }

    /// Reports the first violation, or that the promise held if there is none.
    pub fn from_violations(promise: &str, evidence: impl fmt::Display, violations: &[String]) -> Self {
        match violations {
            [] => Self::held(promise, evidence),
            [only] => Self::violated(promise, only),
            [first, rest @ ..] => Self::violated(promise, format!("{first} (and {} more)", rest.len())),
        }
    }
}

/// The worst outcome among `verdicts`.
pub fn overall(verdicts: &[Verdict]) -> Outcome {
    verdicts.iter().map(|verdict| verdict.outcome).max().unwrap_or(Outcome::Unknown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_is_not_a_pass() {
        assert_eq!(overall(&[]), Outcome::Unknown);
        let (good, open) = (Verdict::held("a", ""), Verdict::unknown("b", ""));
        assert_eq!(overall(&[good.clone(), open.clone()]), Outcome::Unknown);
        assert_eq!(overall(&[good, open, Verdict::violated("c", "")]), Outcome::Violated);
    }
}
