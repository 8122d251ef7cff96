//! Maintenance windows and change freezes.

use rollcall_ident::{Days, Millis, ParseError, StartTime, WallTime};
use rollcall_proto::v1;
use rollcall_rollout::{Closed, Freeze, Group, State, Window, openness};

use super::moment::timestamp;
use super::{FieldError, masked_reason};

/// BOUND: the entries of `days`. A month has no more.
const MAX_DAYS: usize = 31;

/// Parses a window. The coordinator assigns the id.
///
/// # Errors
/// Names the first invalid key, spelled as in the group file. `apply` validates the window as a whole.
pub fn window(window: v1::Window) -> Result<Window, FieldError> {
    let v1::Window { window_id: _, days, start_time, length_ms, time_zone } = window;
    if days.len() > MAX_DAYS {
        return Err(FieldError::new("window.days", format!("names {} days; at most {MAX_DAYS}", days.len())));
    }
    let days =
        days.iter().map(|text| text.parse::<Days>().map_err(|error| FieldError::new("window.days", error.to_string())));
    let start: StartTime =
        start_time.parse().map_err(|error: ParseError| FieldError::new("window.start_time", error.to_string()))?;
    Ok(Window {
        days: days.collect::<Result<Vec<_>, _>>()?.into_iter().flat_map(|days| days.0).collect(),
        start_minute: start.0,
        length: Millis(length_ms),
        time_zone: if time_zone.is_empty() { "UTC".to_owned() } else { time_zone },
    })
}

/// The windows of a group, oldest first.
pub fn windows(group: &Group) -> Vec<v1::Window> {
    group.windows.iter().map(|(id, window)| v1::Window { window_id: id.to_string(), ..calendar(window) }).collect()
}

/// A window without an id.
pub(super) fn calendar(window: &Window) -> v1::Window {
    v1::Window {
        window_id: String::new(),
        days: window.days.iter().map(ToString::to_string).collect(),
        start_time: StartTime(window.start_minute).to_string(),
        length_ms: window.length.0,
        time_zone: window.time_zone.clone(),
    }
}

/// The windows of a group, whether it is open at `now`, and when that changes.
pub fn group_windows(state: &State, group: &Group, now: WallTime) -> v1::GroupWindows {
    let freezes: Vec<&Freeze> = state.freezes().values().filter(|freeze| freeze.covers(&group.name)).collect();
    let (open, changes_at) = outlook(group, &freezes, now);
    v1::GroupWindows {
        group: group.name.to_string(),
        windows: windows(group),
        open,
        changes_at: changes_at.map(timestamp),
    }
}

/// Whether the group is open, and when that changes.
fn outlook(group: &Group, freezes: &[&Freeze], now: WallTime) -> (bool, Option<WallTime>) {
    let at = |now| openness(group.windows.values(), freezes.iter().copied(), now);
    let first = at(now);
    let mut closed = match first.closed {
        None => return (true, first.closes_at),
        Some(closed) => closed,
    };
    // BOUND: each iteration skips one closed period. A freeze ends only once, and at most one wait for a window follows
    // it.
    for _ in 0..=2 * freezes.len() + 1 {
        let ends_at = match closed {
            Closed::OutsideWindow { opens_at } => opens_at,
            Closed::Frozen { until, .. } => until,
        };
        let Some(ends_at) = ends_at else { return (false, None) };
        match at(ends_at).closed {
            None => return (false, Some(ends_at)),
            Some(next) => closed = next,
        }
    }
    (false, None)
}

/// A change freeze.
pub fn freeze(freeze: &Freeze) -> v1::Freeze {
    v1::Freeze {
        freeze_id: freeze.id.to_string(),
        groups: freeze.groups.iter().map(ToString::to_string).collect(),
        from: Some(timestamp(freeze.from)),
        until: freeze.until.map(timestamp),
        by: freeze.by.0.clone(),
        reason: masked_reason(freeze.reason.as_deref()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_window_is_refused_by_key() {
        let good = v1::Window {
            days: vec!["mon".into()],
            start_time: "02:30".into(),
            length_ms: 3_600_000,
            ..v1::Window::default()
        };
        let parsed = window(good.clone()).unwrap();
        assert_eq!((parsed.start_minute, parsed.time_zone.as_str()), (150, "UTC"));
        for start_time in ["", "24:00", "02:60", "0230", "+2:30", "02:30:01"] {
            let error = window(v1::Window { start_time: start_time.into(), ..good.clone() }).unwrap_err();
            assert_eq!(error.field, "window.start_time", "{start_time}");
        }
        let error = window(v1::Window { days: vec!["someday".into()], ..good }).unwrap_err();
        assert_eq!(error.field, "window.days");
    }
}
