//! The bound that a goal or a guard puts on a figure.

use crate::row::number;

/// An inclusive bound on a value, or on its ratio to the baseline.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Limit {
    AtMost(f64),
    AtLeast(f64),
    Between(f64, f64),
    AtMostTimes(f64),
    AtLeastTimes(f64),
    BetweenTimes(f64, f64),
}

impl Limit {
    /// Whether the figure is within the limit. `None` if the number to compare is missing or not finite.
    pub fn check(self, value: f64, ratio: Option<f64>) -> Option<bool> {
        let (compared, allowed) = match self {
            Self::AtMost(most) => (value, f64::MIN..=most),
            Self::AtLeast(least) => (value, least..=f64::MAX),
            Self::Between(least, most) => (value, least..=most),
            Self::AtMostTimes(most) => (ratio?, f64::MIN..=most),
            Self::AtLeastTimes(least) => (ratio?, least..=f64::MAX),
            Self::BetweenTimes(least, most) => (ratio?, least..=most),
        };
        compared.is_finite().then(|| allowed.contains(&compared))
    }

    /// The limit as text, for a value in `unit`.
    pub fn describe(self, unit: &str) -> String {
        match self {
            Self::AtMost(most) => format!("≤ {} {unit}", number(most)),
            Self::AtLeast(least) => format!("≥ {} {unit}", number(least)),
            Self::Between(least, most) => format!("{} to {} {unit}", number(least), number(most)),
            Self::AtMostTimes(most) => format!("≤ {} ×", number(most)),
            Self::AtLeastTimes(least) => format!("≥ {} ×", number(least)),
            Self::BetweenTimes(least, most) => format!("{} to {} ×", number(least), number(most)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Limit::{AtLeast, AtLeastTimes, AtMost, AtMostTimes, Between, BetweenTimes};

    #[test]
    fn limits_include_their_bounds() {
        for (of_value, of_ratio, expected) in [
            (AtMost(2.0), AtMostTimes(2.0), [true, true, false, false]),
            (AtLeast(2.0), AtLeastTimes(2.0), [false, true, true, true]),
            (Between(2.0, 3.0), BetweenTimes(2.0, 3.0), [false, true, true, false]),
        ] {
            let numbers = [1.9, 2.0, 3.0, 3.1];
            assert_eq!(numbers.map(|value| of_value.check(value, Some(9.0))), expected.map(Some), "{of_value:?}");
            assert_eq!(numbers.map(|ratio| of_ratio.check(9.0, Some(ratio))), expected.map(Some), "{of_ratio:?}");
        }
    }
}
