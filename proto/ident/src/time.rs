//! Times and durations. Deadlines use cluster time; display and calendar rules use wall time.

use std::fmt;
use std::ops::Add;
use std::str::FromStr;

use bincode::{Decode, Encode};

use crate::ParseError;

/// Milliseconds of cluster time since the cluster was initialised. Stands still while there is no leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Encode, Decode)]
pub struct ClusterTime(pub u64);

/// Milliseconds since the Unix epoch by the leader's wall clock. Never used for deadlines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Encode, Decode)]
pub struct WallTime(pub u64);

/// A duration in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Encode, Decode)]
pub struct Millis(pub u64);

impl ClusterTime {
    /// The time since `earlier`, or zero if that is later.
    #[must_use]
    pub fn since(self, earlier: Self) -> Millis {
        Millis(self.0.saturating_sub(earlier.0))
    }
}

impl Add<Millis> for ClusterTime {
    type Output = Self;

    fn add(self, duration: Millis) -> Self {
        Self(self.0.saturating_add(duration.0))
    }
}

impl Millis {
    /// A duration of whole seconds.
    #[must_use]
    pub const fn from_secs(secs: u64) -> Self {
        Self(secs * 1000)
    }
}

pub(crate) const DAY_MS: u64 = 86_400_000;

/// The spellings of each unit, and its milliseconds. The first spelling is the one that is printed.
const UNITS: [(&[&str], u64); 5] = [
    (&["d", "day", "days"], DAY_MS),
    (&["h", "hr", "hrs", "hour", "hours"], 3_600_000),
    (&["m", "min", "mins", "minute", "minutes"], 60_000),
    (&["s", "sec", "secs", "second", "seconds"], 1_000),
    (&["ms"], 1),
];

impl fmt::Display for Millis {
    /// The shortest exact form: `90s` is `1m30s`, zero is `0s`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0 == 0 {
            return f.write_str("0s");
        }
        let mut rest = self.0;
        for (spellings, size) in UNITS {
            if rest >= size {
                write!(f, "{}{}", rest / size, spellings[0])?;
                rest %= size;
            }
        }
        Ok(())
    }
}

impl FromStr for Millis {
    type Err = ParseError;

    /// Whole numbers with a unit as it is printed, largest first: `250ms`, `10s`, `1m30s`, `2h`, `1d`.
    fn from_str(text: &str) -> Result<Self, ParseError> {
        let is_printed = |unit: &str| unit.is_empty() || UNITS.iter().any(|(spellings, _)| spellings[0] == unit);
        let is_plain = text.split(|character: char| character.is_ascii_digit()).all(is_printed);
        let total_ms = milliseconds_in(text).filter(|_| is_plain);
        total_ms
            .map(Self)
            .ok_or_else(|| ParseError::new("duration", text, "numbers with a unit, like 250ms, 10s, 1m30s, 2h"))
    }
}

/// Adds up numbers with a unit, largest first. It takes fractions, spaces and every spelling in lower case.
pub(crate) fn milliseconds_in(mut rest: &str) -> Option<u64> {
    let mut total: Option<u64> = None;
    let mut last_unit = u64::MAX;
    while !rest.is_empty() {
        let (number, after) = rest.split_at(rest.find(|next: char| !next.is_ascii_digit() && next != '.')?);
        let after = after.trim_start();
        let (name, after) = after.split_at(after.find(|next: char| !next.is_ascii_alphabetic()).unwrap_or(after.len()));
        let (_, unit) = UNITS.iter().find(|(names, unit)| names.contains(&name) && *unit < last_unit)?;
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let scale = 10_u64.checked_pow(fraction.len().try_into().ok()?)?;
        let amount = format!("{whole}{fraction}").parse::<u64>().ok()?.checked_mul(*unit)? / scale;
        total = Some(total.unwrap_or_default().checked_add(amount)?);
        last_unit = *unit;
        rest = after.trim_start();
    }
    total
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn durations_parse() {
        assert_eq!("1m30s".parse::<Millis>().unwrap(), Millis(90_000));
        assert_eq!("250ms".parse::<Millis>().unwrap(), Millis(250));
        assert_eq!("0s".parse::<Millis>().unwrap(), Millis(0));
        for bad in ["", "10", "s", "1s1m", "1s1s", "-1s", "1.5s", "1 s", "1min", "1S", "99999999999999999999s", "é"] {
            assert!(bad.parse::<Millis>().is_err(), "{bad}");
        }
    }

    proptest! {
        #[test]
        fn durations_print_as_they_parse(ms: u64) {
            prop_assert_eq!(Millis(ms).to_string().parse::<Millis>().unwrap(), Millis(ms));
        }
    }
}
