//! The `[[window]]` tables.

use rollcall_ident::{Days, Length, StartTime};
use rollcall_proto::v1;
use rollcall_toml::TomlSource;
use serde::Deserialize;
use toml::Spanned;

use crate::input::config::FromText;
use crate::input::failure::Failure;
use crate::input::maintenance::Window;

/// A table `[[window]]` of a group file is a recurring period in which steps may start. A group without one is always open.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WindowTable {
    /// The days on which the window opens, such as `sat`, `Saturday` or `mon-fri`. `1st-tue` to `4th-tue` and `last-tue` are
    /// one Tuesday in each month. Default: every day.
    days: Option<Spanned<Vec<FromText<Days>>>>,
    /// The time at which it opens, such as `"03:00"`, `"3:00"` or `"3am"`. Required.
    start_time: FromText<StartTime>,
    /// How long it stays open, such as `"2h"`, `"1.5h"` or `"180min"`. Required.
    length: Spanned<FromText<Length>>,
    /// An IANA zone name, such as `"Europe/Berlin"`. Default: `"UTC"`.
    time_zone: Option<Spanned<String>>,
}

/// Validates and converts the windows of a group.
pub fn into_wire(windows: Vec<Spanned<WindowTable>>, source: &TomlSource<'_>) -> Result<v1::WindowList, Failure> {
    let values = windows.into_iter().map(|window| one_into_wire(window, source)).collect::<Result<_, _>>()?;
    Ok(v1::WindowList { values })
}

fn one_into_wire(table: Spanned<WindowTable>, source: &TomlSource<'_>) -> Result<v1::Window, Failure> {
    let whole = table.span();
    let table = table.into_inner();
    let days_at = table.days.as_ref().map(Spanned::span);
    let (length_at, zone_at) = (table.length.span(), table.time_zone.as_ref().map(Spanned::span));
    let days = table.days.map(Spanned::into_inner).unwrap_or_default();
    let window = Window {
        days: days.into_iter().flat_map(|days| days.0.0).collect(),
        start_time: table.start_time.0,
        length: table.length.into_inner().0.0,
        time_zone: table.time_zone.map(Spanned::into_inner),
    };
    window.check().map_err(|(key, problem)| {
        let at = match key {
            "days" => days_at,
            "time_zone" => zone_at,
            _ => Some(length_at),
        };
        Failure::from(source.error_at(&at.unwrap_or(whole), &problem))
    })?;
    Ok(window.into_wire())
}
