//! The days, the start and the length of a window, as people type them.

use std::fmt;
use std::str::FromStr;

use bincode::{Decode, Encode};

use crate::time::{DAY_MS, milliseconds_in};
use crate::{Millis, ParseError};

const WEEKDAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
const EVERY_WEEK: [Day; 7] = [Day::Mon, Day::Tue, Day::Wed, Day::Thu, Day::Fri, Day::Sat, Day::Sun];

/// The spellings of each week of a month. The first is the one that is printed.
const WEEKS: [(Week, [&str; 2]); 5] = [
    (Week::First, ["1st", "first"]),
    (Week::Second, ["2nd", "second"]),
    (Week::Third, ["3rd", "third"]),
    (Week::Fourth, ["4th", "fourth"]),
    (Week::Last, ["last", "last"]),
];

/// A day on which a window opens. It prints as `tue`, `2nd-tue` or `last-tue`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[expect(missing_docs, reason = "days are known")]
pub enum Day {
    Mon,
    Tue,
    Wed,
    Thu,
    Fri,
    Sat,
    Sun,
    /// One such weekday in each month. Monday is 0. Since feature level 10.
    OfMonth {
        week: Week,
        weekday: u8,
    },
}

/// Which of the equal weekdays in a month.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[expect(missing_docs, reason = "they are what their names say")]
pub enum Week {
    First,
    Second,
    Third,
    Fourth,
    Last,
}

/// A list such as `sat, sun`, `mon-fri` or `2nd tuesday`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Days(pub Vec<Day>);

/// A time of day, in minutes after midnight. It prints as `03:00`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StartTime(pub u32);

/// A duration that may have fractions and spelled units, such as `1.5h` or `180 min`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Length(pub Millis);

impl Day {
    /// Whether it is one day of a month, and not of each week.
    #[must_use]
    pub fn is_monthly(self) -> bool {
        matches!(self, Self::OfMonth { .. })
    }

    /// Monday is 0.
    fn weekday(self) -> usize {
        match self {
            Self::OfMonth { weekday, .. } => usize::from(weekday) % WEEKDAYS.len(),
            weekly => EVERY_WEEK.iter().position(|day| *day == weekly).unwrap_or_default(),
        }
    }

    /// Whether it is that date. Monday is 0, and the first day of a month is 1.
    #[must_use]
    pub fn falls_on(self, weekday: u8, day_of_month: u8, days_in_month: u8) -> bool {
        self.weekday() == usize::from(weekday)
            && match self {
                Self::OfMonth { week: Week::Last, .. } => day_of_month + 7 > days_in_month,
                Self::OfMonth { week, .. } => day_of_month.div_ceil(7) == week as u8 + 1,
                _ => true,
            }
    }

    /// The shortest time between two openings on these weekdays, in whichever weeks. No days stand for every day.
    pub fn shortest_gap<'a>(days: impl IntoIterator<Item = &'a Self>) -> Millis {
        let weekdays = Vec::from_iter(std::collections::BTreeSet::from_iter(days.into_iter().map(|day| day.weekday())));
        let next_ones = weekdays.iter().skip(1).copied().chain(weekdays.first().map(|first| first + WEEKDAYS.len()));
        let gaps = weekdays.iter().zip(next_ones).map(|(day, next)| (next - day) as u64);
        Millis(gaps.min().unwrap_or(1) * DAY_MS)
    }
}

impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Self::OfMonth { week, .. } = self {
            write!(f, "{}-", WEEKS[*week as usize].1[0])?;
        }
        f.write_str(&WEEKDAYS[self.weekday()][..3])
    }
}

fn not_a_day(text: &str) -> ParseError {
    ParseError::new(
        "day",
        text,
        "expected mon, tue, wed, thu, fri, sat or sun, a range like mon-fri, or 1st-tue to 4th-tue or last-tue",
    )
}

/// Takes the first two or more letters of a weekday, and its plural.
fn weekday_named(word: &str) -> Option<usize> {
    let is_named = |name: &&str| word.len() >= 2 && (name.starts_with(word) || word.strip_suffix('s') == Some(name));
    WEEKDAYS.iter().position(is_named)
}

/// The days between two commas.
fn days_in(part: &str) -> Option<Vec<Day>> {
    let is_dash = |character| matches!(character, '-' | '–');
    let part = part.replace("..", "-");
    let words: Vec<&str> =
        part.split(|it: char| it.is_whitespace() || is_dash(it)).filter(|word| !word.is_empty()).collect();
    let week_named = |word: &str| WEEKS.iter().find(|(_, names)| names.contains(&word)).map(|(week, _)| *week);
    match words[..] {
        [week, weekday] if week_named(week).is_some() => {
            Some(vec![Day::OfMonth { week: week_named(week)?, weekday: weekday_named(weekday)?.try_into().ok()? }])
        }
        [first, last] if part.contains(is_dash) => {
            let (first, last) = (weekday_named(first)?, weekday_named(last)?);
            Some(EVERY_WEEK.into_iter().cycle().skip(first).take((last + 7 - first) % 7 + 1).collect())
        }
        _ if part.contains(is_dash) => None,
        _ => words.iter().map(|word| Some(EVERY_WEEK[weekday_named(word)?])).collect(),
    }
}

impl FromStr for Days {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let mut days = Vec::new();
        for part in text.split(',') {
            days.extend(days_in(&part.to_lowercase()).ok_or_else(|| not_a_day(part.trim()))?);
        }
        // No days would mean every day.
        if days.is_empty() { Err(not_a_day(text)) } else { Ok(Self(days)) }
    }
}

impl FromStr for Day {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        match text.parse::<Days>()?.0[..] {
            [day] => Ok(day),
            _ => Err(not_a_day(text)),
        }
    }
}

impl fmt::Display for StartTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:02}:{:02}", self.0 / 60, self.0 % 60)
    }
}

impl FromStr for StartTime {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let expected = "whole minutes from 00:00 to 23:59, like 03:00, 3:30 or 3am";
        minute_of_day(&text.trim().to_lowercase())
            .map(Self)
            .ok_or_else(|| ParseError::new("time of day", text, expected))
    }
}

fn minute_of_day(text: &str) -> Option<u32> {
    let half_of_day = [("am", 0), ("a.m.", 0), ("pm", 12), ("p.m.", 12)]
        .into_iter()
        .find_map(|(suffix, first_hour)| Some((text.strip_suffix(suffix)?.trim_end(), first_hour)));
    let number = |digits: &str, widths: &[usize]| {
        let is_number = widths.contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_digit());
        digits.parse::<u32>().ok().filter(|_| is_number)
    };
    let parts: Vec<&str> = half_of_day.map_or(text, |(clock, _)| clock).split(':').collect();
    let minute = match parts[1..] {
        // A bare number could be in the morning or in the afternoon.
        [] if half_of_day.is_some() => 0,
        [minute] | [minute, "00"] => number(minute, &[2])?,
        _ => return None,
    };
    let hour = match (number(parts[0], &[1, 2])?, half_of_day) {
        (hour @ 1..=12, Some((_, first_hour))) => hour % 12 + first_hour,
        (hour @ 0..24, None) => hour,
        _ => return None,
    };
    (minute < 60).then_some(hour * 60 + minute)
}

impl FromStr for Length {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let expected = "numbers with a unit, like 2h, 1.5h, 90min or 1h30m";
        let total_ms = milliseconds_in(&text.trim().to_lowercase());
        total_ms.map(|total| Self(Millis(total))).ok_or_else(|| ParseError::new("duration", text, expected))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn days_are_read_as_people_type_them() {
        for (typed, read) in [
            ("Sat", "sat"),
            ("saturday", "sat"),
            ("sat, sun", "sat,sun"),
            ("Sat Sun,", "sat,sun"),
            ("mon-fri", "mon,tue,wed,thu,fri"),
            ("Fri – Mon", "fri,sat,sun,mon"),
            ("Tues..Thurs", "tue,wed,thu"),
            ("Second Tuesday, last-sun", "2nd-tue,last-sun"),
        ] {
            let days = typed.parse::<Days>().unwrap().0;
            assert_eq!(Vec::from_iter(days.iter().map(Day::to_string)).join(","), read);
        }
        for bad in ["", ",", "s", "sunny", "mon-", "mon-wed-fri", "5th-tue", "last", "2nd-tue-wed", "1"] {
            assert!(bad.parse::<Days>().is_err(), "{bad}");
        }
    }

    #[test]
    fn start_is_read_as_people_type_it() {
        for (typed, read) in [
            ("3:00", "03:00"),
            ("03:00:00", "03:00"),
            ("3am", "03:00"),
            (" 3:30 PM", "15:30"),
            ("12am", "00:00"),
            ("12pm", "12:00"),
        ] {
            assert_eq!(typed.parse::<StartTime>().unwrap().to_string(), read);
        }
        for bad in ["", "3", "24:00", "12:60", "1230", "+1:30", "3:0", "03:00:30", "13pm", "0am", "am"] {
            assert!(bad.parse::<StartTime>().is_err(), "{bad}");
        }
    }

    #[test]
    fn length_is_read_as_people_type_it() {
        for (typed, read) in [("1.5h", "1h30m"), ("180min", "3h"), ("2 Hours 30 min", "2h30m"), (".5d", "12h")] {
            assert_eq!(typed.parse::<Length>().unwrap().0.to_string(), read);
        }
        for bad in ["", "3", "h", ".h", "1.2.3h", "1m1h", "-1h", "1,5h", "1month", "99999999999999999999h", "1é"] {
            assert!(bad.parse::<Length>().is_err(), "{bad}");
        }
    }

    proptest! {
        #[test]
        fn length_takes_every_duration_as_it_is_printed(ms: u64) {
            prop_assert_eq!(Millis(ms).to_string().parse::<Length>().unwrap(), Length(Millis(ms)));
        }

        #[test]
        fn no_text_panics(text in "[0-9a-zé:.,– -]{0,12}") {
            let _ = (text.parse::<Days>(), text.parse::<StartTime>(), text.parse::<Length>());
        }
    }
}
