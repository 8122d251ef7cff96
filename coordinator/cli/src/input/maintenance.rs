//! Maintenance windows in group files and in `window add`.
//!
//! The coordinator validates time zones, because it has the zone database.

use rollcall_ident::{Day, Millis, StartTime};
use rollcall_proto::v1;

/// A window that opens every week or every month.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Window {
    /// The days on which it opens. Empty means every day.
    pub days: Vec<Day>,
    pub start_time: StartTime,
    pub length: Millis,
    /// IANA; none: UTC.
    pub time_zone: Option<String>,
}

impl Window {
    /// Validates the window. The error has the group file's key and the problem.
    pub fn check(&self) -> Result<(), (&'static str, String)> {
        let mut days = self.days.clone();
        days.sort_unstable();
        if let Some(pair) = days.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(("days", format!("names {} twice", pair[0])));
        }
        if self.time_zone.as_ref().is_some_and(String::is_empty) {
            return Err(("time_zone", "expected the name of a zone, like Europe/Berlin or UTC".to_owned()));
        }
        let gap = Day::shortest_gap(&days);
        if self.length.0 == 0 {
            Err(("length", "0s is no window: expected a duration like 2h".to_owned()))
        } else if self.length > gap && days.iter().any(|day| day.is_monthly()) {
            Err(("length", format!("{} is too long: the limit for these weekdays is {gap}, in any week", self.length)))
        } else if self.length > gap {
            Err(("length", format!("{} is too long: the window opens again after {gap}", self.length)))
        } else {
            Ok(())
        }
    }

    /// Converts the window. The coordinator assigns the id.
    pub fn into_wire(self) -> v1::Window {
        v1::Window {
            window_id: String::new(),
            days: self.days.iter().map(ToString::to_string).collect(),
            start_time: self.start_time.to_string(),
            length_ms: self.length.0,
            time_zone: self.time_zone.unwrap_or_default(),
        }
    }
}

/// Warns about a valid zone name that usually does not mean what its user thinks.
pub fn time_zone_warning(zone: &str) -> Option<String> {
    let fixed = "is a fixed offset without daylight saving time, so the window opens an hour late in summer";
    let (problem, place) = match zone.to_ascii_uppercase().as_str() {
        "EST" => (fixed, "America/New_York"),
        "MST" => (fixed, "America/Denver"),
        "GMT" => (fixed, "Europe/London"),
        name if name.starts_with("ETC/GMT+") || name.starts_with("ETC/GMT-") => {
            ("has an inverted sign (Etc/GMT+5 is UTC-5) and no daylight saving time", "America/New_York")
        }
        _ => return None,
    };
    Some(format!("warning: time zone {zone:?} {problem}; for local time, name a place, like {place:?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn window(days: &str, length: &str) -> Window {
        Window {
            days: days.split_terminator(',').map(|day| day.parse().unwrap()).collect(),
            start_time: "02:30".parse().unwrap(),
            length: length.parse().unwrap(),
            time_zone: None,
        }
    }

    #[test]
    fn windows_print_as_they_are_declared() {
        let wire = window("mon,thu", "2h").into_wire();
        assert_eq!((wire.days, wire.start_time.as_str()), (vec!["mon".to_owned(), "thu".to_owned()], "02:30"));
    }

    #[test]
    fn window_must_not_overlap_itself() {
        for (days, longest, too_long) in
            [("", "1d", "1d1s"), ("mon", "7d", "7d1s"), ("sun,mon", "1d", "1d1s"), ("mon,thu", "3d", "3d1s")]
        {
            assert_eq!(window(days, longest).check(), Ok(()), "{days} {longest}");
            assert_eq!(window(days, too_long).check().unwrap_err().0, "length", "{days} {too_long}");
        }
        assert_eq!(window("mon", "0s").check().unwrap_err().0, "length");
        assert_eq!(window("mon,mon", "1h").check().unwrap_err().0, "days");
    }
}
