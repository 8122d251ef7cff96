//! Finds the time in a line of a log file.

use jiff::Timestamp;
use jiff::fmt::strtime::BrokenDownTime;
use jiff::tz::{Offset, TimeZone};

/// BOUND: the part of a line that is searched. The heading of a hook's run fits.
pub(super) const HEAD_BYTES: usize = 512;

/// The forms of RFC 3339, PostgreSQL, Go and nginx, Redis, and access logs.
const FORMATS: [&str; 5] = [
    "%Y-%m-%dT%H:%M:%S%.f",
    "%Y-%m-%d %H:%M:%S%.f",
    "%Y/%m/%d %H:%M:%S%.f",
    "%d %b %Y %H:%M:%S%.f",
    "%d/%b/%Y:%H:%M:%S",
];

/// BOUND: a later time is taken for a part of the message.
const LATEST_START: usize = 64;

/// The time of the line with which `text` begins. One without an offset is in `zone`.
pub(super) fn time_of_line(text: &[u8], zone: &TimeZone) -> Option<Timestamp> {
    let line = text[..text.len().min(HEAD_BYTES)].split(|byte| *byte == b'\n').next()?;
    let begins_number = |at: &usize| line[*at].is_ascii_digit() && (*at == 0 || !line[at - 1].is_ascii_alphanumeric());
    let starts = (0..line.len().min(LATEST_START)).filter(begins_number);
    let mut numbers = starts.take_while(|at| !is_message(&line[..*at])).map(|at| &line[at..]);
    time_of_heading(line).or_else(|| numbers.find_map(|text| time_at_start(text, zone)))
}

/// Whether the beginning of a line is indented, or has more words than a level or a user's name.
fn is_message(beginning: &[u8]) -> bool {
    let is_word = |part: &&[u8]| part.first().is_some_and(u8::is_ascii_alphabetic) && !part.contains(&b'=');
    beginning.first().is_some_and(u8::is_ascii_whitespace)
        || beginning.split(|byte| *byte == b' ').filter(is_word).count() > 1
}

/// The agent writes such a line before each run of a hook. Versions before 0.5 wrote seconds in place of a date.
fn time_of_heading(line: &[u8]) -> Option<Timestamp> {
    let heading = str::from_utf8(line).ok()?.strip_prefix("-- ")?;
    let (_, time) = heading.rsplit_once(" at ")?;
    match time.strip_suffix(" (seconds since 1970)") {
        Some(seconds) => Timestamp::from_second(seconds.parse().ok()?).ok(),
        None => time.parse().ok(),
    }
}

fn time_at_start(text: &[u8], zone: &TimeZone) -> Option<Timestamp> {
    let (time, length) = FORMATS.iter().find_map(|format| BrokenDownTime::parse_prefix(format, text).ok())?;
    let time = time.to_datetime().ok()?;
    let rest = text[length..].trim_ascii_start();
    let offset = match rest {
        [b'U', b'T', b'C', ..] => Some(Offset::UTC),
        _ if text[length..].starts_with(b"Z") => Some(Offset::UTC),
        _ => ["%:z", "%z"].iter().find_map(|format| BrokenDownTime::parse_prefix(format, rest).ok()?.0.offset()),
    };
    offset.map_or_else(|| zone.to_timestamp(time), |offset| offset.to_timestamp(time)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_forms_are_understood() {
        let zone = TimeZone::fixed(Offset::constant(2));
        let time = |line: &str| time_of_line(line.as_bytes(), &zone).map(|time| format!("{time:.0}"));
        for line in [
            "{\"level\":\"info\",\"ts\":\"2026-03-01T10:00:00.123456Z\"}",
            "2026-03-01T05:00:00-05:00 started",
            "2026-03-01 10:00:00.123 UTC [42] LOG:  ready",
            "2026-03-01 12:00:00,123 INFO: no action",
            "2026/03/01 12:00:00 [emerg] 7#7: bind() failed",
            "42:M 01 Mar 2026 12:00:00.123 # Failed listening",
            "10.0.0.1 - - [01/Mar/2026:11:00:00 +0100] \"GET /\"",
            "-- install of acme/app/1.0/20260101000000 at 2026-03-01T10:00:00Z",
            "-- install of acme/app/1.0/20260101000000 at 1772359200 (seconds since 1970)",
        ] {
            assert_eq!(time(line).as_deref(), Some("2026-03-01T10:00:00Z"), "{line}");
        }
        for line in
            ["at line 12\n2026-03-01T10:00:00Z", "it expired at 2026-03-01T10:00:00Z", "\t'2026-03-01 10:00:00',"]
        {
            assert_eq!(time(line), None, "{line}");
        }
    }
}
