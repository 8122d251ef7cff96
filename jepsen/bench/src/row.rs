//! One result, with its baseline, its goal and its guard.
//!
//! A goal is what we want, and may be missed. A guard is what the product already achieves, with a margin for noise. A
//! report takes only rows, and only a guard turns a [`Figure`] into a [`Row`].

use serde::Serialize;

use crate::comparison::Comparison;
use crate::conditions::Conditions;
use crate::limit::Limit;

/// A figure with its guard.
#[derive(Debug, Clone, PartialEq)]
pub struct Row {
    pub figure: Figure,
    pub guard: Guard,
}

/// A limit on a figure. Its kind says in which runs it decides the exit code.
#[derive(Debug, Clone, PartialEq)]
pub enum Guard {
    /// Decides in every run, and has no margin.
    Correctness(Limit),
    /// Speed or size beside a baseline. Decides in a [standard](Conditions::is_standard) run.
    Relative(Comparison),
    /// Any other limit on speed or size. It depends on the machine, so it never decides.
    Advisory(Limit),
}

impl Guard {
    fn limit(&self) -> Limit {
        match self {
            Self::Correctness(limit) | Self::Advisory(limit) => *limit,
            Self::Relative(comparison) => comparison.limit(),
        }
    }
}

/// What a run says about a guard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    Held,
    Broken,
    /// The guard is advisory, or the run is not standard.
    NotJudged,
    /// The ratio is outside its limit, but too few of the rounds are.
    #[serde(rename = "not_judged")]
    WithinNoise,
    /// The figure of a standard run is outside an advisory limit.
    #[serde(rename = "not_judged")]
    OutsideAdvisory,
}

impl Row {
    /// Judges the guard. A figure that is missing or not finite breaks it in any run.
    pub fn verdict(&self, conditions: Conditions) -> Verdict {
        let Some(is_within) = self.is_within_limit() else { return Verdict::Broken };
        match &self.guard {
            Guard::Correctness(_) if is_within => Verdict::Held,
            Guard::Correctness(_) => Verdict::Broken,
            Guard::Relative(_) | Guard::Advisory(_) if !conditions.is_standard() => Verdict::NotJudged,
            Guard::Relative(_) if is_within => Verdict::Held,
            Guard::Relative(comparison) if comparison.is_beyond_noise() => Verdict::Broken,
            Guard::Relative(_) => Verdict::WithinNoise,
            Guard::Advisory(_) if is_within => Verdict::NotJudged,
            Guard::Advisory(_) => Verdict::OutsideAdvisory,
        }
    }

    /// Whether the figure is missing, or breaks a guard on correctness.
    pub fn is_broken_in_every_run(&self) -> bool {
        self.is_within_limit().is_none_or(|is_within| !is_within && matches!(self.guard, Guard::Correctness(_)))
    }

    fn is_within_limit(&self) -> Option<bool> {
        self.guard.limit().check(self.figure.value, self.figure.ratio)
    }

    /// The guard as text.
    pub fn describe_guard(&self) -> String {
        self.guard.limit().describe(self.figure.unit)
    }
}

/// One measured result.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[must_use]
pub struct Figure {
    /// A stable id, such as `P1.unary.64`.
    pub id: String,
    /// A readable description.
    pub what: String,
    /// The measured value, in `unit`.
    pub value: f64,
    /// The unit of `value` and `beside`.
    pub unit: &'static str,
    /// The baseline from the same run.
    pub beside: Option<f64>,
    /// `value` divided by `beside`.
    pub ratio: Option<f64>,
    /// The goal. Empty if there is none.
    pub goal: String,
    /// Whether the goal was met.
    pub met: Option<bool>,
    /// Context for reading the result.
    pub note: String,
}

impl Figure {
    /// Creates a figure without a baseline or goal.
    pub fn new(id: impl Into<String>, what: impl Into<String>, value: f64, unit: &'static str) -> Self {
        Self {
            id: id.into(),
            what: what.into(),
            value,
            unit,
            beside: None,
            ratio: None,
            goal: String::new(),
            met: None,
            note: String::new(),
        }
    }

    /// Sets the baseline.
    pub fn beside(mut self, other: f64) -> Self {
        self.beside = Some(other);
        self.ratio = (other > 0.0 && other.is_finite()).then(|| self.value / other);
        self
    }

    /// Sets the goal. A limit on the ratio is missed unless the baseline is set already.
    pub fn goal(mut self, goal: Limit) -> Self {
        self.goal = goal.describe(self.unit);
        self.met = Some(goal.check(self.value, self.ratio) == Some(true));
        self
    }

    /// Sets the note.
    pub fn note(mut self, note: impl Into<String>) -> Self {
        self.note = note.into();
        self
    }

    /// Adds a guard on speed or size. Only a [standard](Conditions::is_standard) run judges it.
    pub fn guard(self, comparison: Comparison) -> Row {
        Row { figure: self, guard: Guard::Relative(comparison) }
    }

    /// Adds a limit on speed or size that is only reported.
    pub fn advise(self, limit: Limit) -> Row {
        Row { figure: self, guard: Guard::Advisory(limit) }
    }

    /// Adds a guard on correctness, which has no margin. Every run judges it.
    pub fn guard_always(self, guard: Limit) -> Row {
        Row { figure: self, guard: Guard::Correctness(guard) }
    }

    /// Makes `limit` both the goal and a guard on correctness.
    pub fn require(self, limit: Limit) -> Row {
        self.goal(limit).guard_always(limit)
    }
}

/// Formats a number with up to two decimals, and fewer for larger values.
pub fn number(value: f64) -> String {
    match value.abs() {
        size if size >= 100.0 => format!("{value:.0}"),
        size if size >= 10.0 => trimmed(&format!("{value:.1}")),
        _ => trimmed(&format!("{value:.2}")),
    }
}

fn trimmed(text: &str) -> String {
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::Verdict::{Broken, Held, NotJudged, OutsideAdvisory, WithinNoise};
    use super::*;
    use crate::comparison::{Baseline, Ratio};
    use crate::limit::Limit::{AtLeast, AtLeastTimes, AtMost, AtMostTimes};
    use crate::times::median;

    fn figure(value: f64) -> Figure {
        Figure::new("P0", "something", value, "/s")
    }

    fn beside_etcd(ours: [f64; 3]) -> Row {
        let comparison = Comparison::new(Baseline::Etcd, Ratio::AtLeast(0.9), &ours, &[10.0; 3]);
        figure(median(ours.to_vec())).beside(10.0).guard(comparison)
    }

    /// The verdicts of a standard run, a quick one, and one with another profile.
    fn verdicts(row: &Row) -> [Verdict; 3] {
        [(false, true), (true, true), (false, false)].map(|(quick, release)| row.verdict(Conditions { quick, release }))
    }

    #[test]
    fn goal_is_met_or_missed() {
        assert_eq!(figure(30.0).beside(10.0).goal(AtLeastTimes(3.0)).met, Some(true));
        assert_eq!(figure(29.0).beside(10.0).goal(AtLeastTimes(3.0)).met, Some(false));
        assert_eq!(figure(6.0).beside(10.0).met, None);
    }

    #[test]
    fn only_a_standard_run_judges_speed() {
        assert_eq!(verdicts(&beside_etcd([9.0; 3])), [Held, NotJudged, NotJudged]);
        assert_eq!(verdicts(&beside_etcd([8.0; 3])), [Broken, NotJudged, NotJudged]);
    }

    #[test]
    fn ratio_within_the_noise_breaks_no_guard() {
        assert_eq!(verdicts(&beside_etcd([8.0, 10.0, 8.0])), [WithinNoise, NotJudged, NotJudged]);
    }

    #[test]
    fn no_run_judges_an_advisory_limit() {
        for limit in [AtMost(1.0), AtMostTimes(1.0)] {
            assert_eq!(verdicts(&figure(1.0).beside(1.0).advise(limit)), [NotJudged; 3]);
            assert_eq!(verdicts(&figure(99.0).beside(1.0).advise(limit)), [OutsideAdvisory, NotJudged, NotJudged]);
        }
    }

    #[test]
    fn every_run_judges_correctness() {
        let quick_and_light = Conditions { quick: true, release: false };
        assert_eq!(figure(2.0).require(AtMost(1.0)).verdict(quick_and_light), Broken);
        assert_eq!(verdicts(&figure(1.0).require(AtMost(1.0))), [Held; 3]);
        assert_eq!(verdicts(&figure(2.0).require(AtMost(1.0))), [Broken; 3]);
    }

    #[test]
    fn value_that_is_not_finite_never_passes() {
        for value in [f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
            assert_eq!(verdicts(&beside_etcd([value; 3])), [Broken; 3]);
            for limit in [AtMost(1.0), AtLeast(1.0), AtMostTimes(1.0), AtLeastTimes(1.0)] {
                let row = figure(value).beside(1.0).goal(limit).advise(limit);
                assert_eq!(verdicts(&row), [Broken; 3], "{row:?}");
                assert_eq!(row.figure.met, Some(false), "{row:?}");
            }
        }
    }

    #[test]
    fn ratio_without_a_baseline_never_passes() {
        let unusable = [0.0, f64::NAN, f64::INFINITY].map(|baseline| figure(1.0).beside(baseline));
        for figure in unusable.into_iter().chain([figure(1.0)]) {
            for limit in [AtMostTimes(1.0), AtLeastTimes(1.0)] {
                let row = figure.clone().goal(limit).advise(limit);
                assert_eq!(verdicts(&row), [Broken; 3], "{row:?}");
                assert_eq!(row.figure.met, Some(false), "{row:?}");
            }
        }
    }

    #[test]
    fn larger_numbers_have_fewer_decimals() {
        assert_eq!([1234.5, 50.0, 12.34, 0.5, 0.0].map(number), ["1234", "50", "12.3", "0.5", "0"]);
    }
}
