//! The outcome of a whole run, and its exit code.

use serde::Serialize;

use crate::conditions::Conditions;
use crate::row::{Row, Verdict};

/// The exit code if a guard is broken.
const GUARD_BROKEN: u8 = 1;

/// The exit code if the run is incomplete. It takes precedence, because the missing rows may break guards too.
pub const NOT_MEASURED: u8 = 3;

/// The ids of the rows, by their outcome.
#[derive(Debug, Default, Serialize)]
pub struct Summary<'a> {
    held: Vec<&'a str>,
    broken: Vec<&'a str>,
    not_judged: Vec<&'a str>,
    /// Part of `not_judged`.
    within_noise: Vec<&'a str>,
    /// Part of `not_judged`.
    outside_advisory: Vec<&'a str>,
    missed_goals: Vec<&'a str>,
}

impl<'a> Summary<'a> {
    /// Judges the rows of a run.
    pub fn of(rows: &'a [Row], conditions: Conditions) -> Self {
        let mut summary = Self::default();
        for row in rows {
            let id = row.figure.id.as_str();
            match row.verdict(conditions) {
                Verdict::Held => summary.held.push(id),
                Verdict::Broken => summary.broken.push(id),
                Verdict::NotJudged => summary.not_judged.push(id),
                Verdict::WithinNoise => {
                    summary.not_judged.push(id);
                    summary.within_noise.push(id);
                }
                Verdict::OutsideAdvisory => {
                    summary.not_judged.push(id);
                    summary.outside_advisory.push(id);
                }
            }
            if row.figure.met == Some(false) {
                summary.missed_goals.push(id);
            }
        }
        summary
    }

    /// Whether any guard is broken.
    pub fn has_broken_guard(&self) -> bool {
        !self.broken.is_empty()
    }

    /// The exit code of a run in which the parts in `failed` gave no rows. Goals don't count.
    pub fn exit_code(&self, failed: &[String]) -> u8 {
        if !failed.is_empty() {
            NOT_MEASURED
        } else if self.has_broken_guard() {
            GUARD_BROKEN
        } else {
            0
        }
    }

    /// One line that counts the verdicts, and names the figures that are outside a limit or miss a goal.
    pub fn line(&self) -> String {
        let named = |ids: &[&str]| if ids.is_empty() { String::new() } else { format!(" ({})", ids.join(", ")) };
        let listed = |title: &str, ids: &[&str]| {
            if ids.is_empty() { String::new() } else { format!(" {title}: {}.", ids.join(", ")) }
        };
        let noisy = listed("Outside the guard, but within the noise", &self.within_noise);
        let advisory = listed("Outside an advisory limit", &self.outside_advisory);
        format!(
            "Guards: {} held, {} broken{}, {} not judged.{noisy}{advisory} Goals: {} missed{}.",
            self.held.len(),
            self.broken.len(),
            named(&self.broken),
            self.not_judged.len(),
            self.missed_goals.len(),
            named(&self.missed_goals),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::comparison::{Baseline, Comparison, Ratio};
    use crate::limit::Limit::AtMost;
    use crate::row::Figure;

    const STANDARD: Conditions = Conditions { quick: false, release: true };
    const QUICK: Conditions = Conditions { quick: true, release: true };

    fn row(id: &str, value: f64) -> Row {
        let comparison = Comparison::new(Baseline::Etcd, Ratio::AtMost(2.0), &[value], &[10.0]);
        Figure::new(id, "something", value, "ms").beside(10.0).goal(AtMost(10.0)).guard(comparison)
    }

    #[test]
    fn noise_and_advisory_limits_are_named_and_do_not_fail_the_run() {
        let noisy = Comparison::new(Baseline::Etcd, Ratio::AtMost(2.0), &[25.0, 15.0, 25.0], &[10.0; 3]);
        let rows = [
            Figure::new("noisy", "something", 25.0, "ms").beside(10.0).guard(noisy),
            Figure::new("large", "something", 99.0, "MiB").advise(AtMost(1.0)),
        ];
        let summary = Summary::of(&rows, STANDARD);
        assert_eq!(summary.exit_code(&[]), 0);
        assert_eq!(
            summary.line(),
            "Guards: 0 held, 0 broken, 2 not judged. Outside the guard, but within the noise: noisy. \
             Outside an advisory limit: large. Goals: 0 missed."
        );
    }

    #[test]
    fn missed_goal_is_named_and_does_not_fail_the_run() {
        let rows = [row("fast", 5.0), row("slow", 15.0)];
        let summary = Summary::of(&rows, STANDARD);
        assert_eq!(summary.exit_code(&[]), 0);
        assert_eq!(summary.line(), "Guards: 2 held, 0 broken, 0 not judged. Goals: 1 missed (slow).");
    }

    #[test]
    fn one_broken_guard_fails_the_run() {
        let rows = [row("fast", 5.0), row("slower", 25.0)];
        let summary = Summary::of(&rows, STANDARD);
        assert_eq!(summary.exit_code(&[]), 1);
        assert_eq!(summary.line(), "Guards: 1 held, 1 broken (slower), 0 not judged. Goals: 1 missed (slower).");
    }

    #[test]
    fn guards_that_are_not_judged_neither_hold_nor_fail_the_run() {
        let rows = [row("fast", 5.0), row("slower", 25.0)];
        let summary = Summary::of(&rows, QUICK);
        assert_eq!(summary.exit_code(&[]), 0);
        assert!(summary.line().starts_with("Guards: 0 held, 0 broken, 2 not judged."), "{}", summary.line());
    }

    #[test]
    fn failed_part_decides_the_exit_code() {
        for rows in [vec![], vec![row("fast", 5.0)], vec![row("slower", 25.0)]] {
            assert_eq!(Summary::of(&rows, STANDARD).exit_code(&["P2: no leader".to_owned()]), 3);
        }
    }
}
