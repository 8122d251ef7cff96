//! One result, with its baseline and goal.

use serde::Serialize;

/// One measured result.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Row {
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

impl Row {
    /// Creates a row without a baseline or goal.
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
        self.ratio = (other > 0.0).then(|| self.value / other);
        self
    }

    /// Sets an upper limit for the value.
    pub fn at_most(mut self, goal: f64) -> Self {
        self.goal = format!("≤ {} {}", number(goal), self.unit);
        self.met = Some(self.value <= goal);
        self
    }

    /// Sets a lower limit for the value.
    pub fn at_least(mut self, goal: f64) -> Self {
        self.goal = format!("≥ {} {}", number(goal), self.unit);
        self.met = Some(self.value >= goal);
        self
    }

    /// Sets a lower and an upper limit for the value.
    pub fn between(mut self, least: f64, most: f64) -> Self {
        self.goal = format!("{} to {} {}", number(least), number(most), self.unit);
        self.met = Some((least..=most).contains(&self.value));
        self
    }

    /// Sets an upper limit for the ratio. Without a baseline the goal is missed.
    pub fn at_most_times(mut self, goal: f64) -> Self {
        self.goal = format!("≤ {} ×", number(goal));
        self.met = Some(self.ratio.is_some_and(|ratio| ratio <= goal));
        self
    }

    /// Sets a lower limit for the ratio. Without a baseline the goal is missed.
    pub fn at_least_times(mut self, goal: f64) -> Self {
        self.goal = format!("≥ {} ×", number(goal));
        self.met = Some(self.ratio.is_some_and(|ratio| ratio >= goal));
        self
    }

    /// Sets the note.
    pub fn note(mut self, note: impl Into<String>) -> Self {
        self.note = note.into();
        self
    }

    /// Whether the goal was met. True if there is no goal.
    pub fn meets_goal(&self) -> bool {
        self.met.unwrap_or(true)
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
    use super::*;

    fn row(value: f64) -> Row {
        Row::new("P0", "something", value, "/s")
    }

    #[test]
    fn goal_is_met_or_missed() {
        assert_eq!(row(2.0).at_most(2.0).met, Some(true));
        assert_eq!(row(2.1).at_most(2.0).met, Some(false));
        assert_eq!(row(1.9).at_least(2.0).met, Some(false));
        assert_eq!([0.0, 1.0, 5.0, 6.0].map(|it| row(it).between(1.0, 5.0).meets_goal()), [false, true, true, false]);
        assert_eq!(row(30.0).beside(10.0).at_least_times(3.0).met, Some(true));
        assert_eq!(row(29.0).beside(10.0).at_least_times(3.0).met, Some(false));
        assert_eq!(row(6.0).beside(10.0).at_most_times(0.5).met, Some(false));
        assert!(row(6.0).beside(10.0).meets_goal(), "the row has no goal");
    }

    #[test]
    fn ratio_goal_without_a_baseline_is_missed() {
        assert_eq!(row(1.0).beside(0.0).at_least_times(1.0).met, Some(false));
        assert_eq!(row(1.0).at_most_times(1.0).met, Some(false));
    }

    #[test]
    fn larger_numbers_have_fewer_decimals() {
        assert_eq!([1234.5, 50.0, 12.34, 0.5, 0.0].map(number), ["1234", "50", "12.3", "0.5", "0"]);
    }
}
