//! Formats views as text, one file per kind.

mod access;
mod alertmanager;
mod audit;
mod channel;
mod cluster;
mod cve;
mod doctor;
mod event;
mod explain;
mod freeze;
mod group;
mod log;
mod node;
pub mod out;
mod package;
pub mod patch;
mod plan;
mod quarantine;
mod receiver;
mod rollout;
pub mod schedule;
mod snapshot;
mod status;
mod step;
mod store;
pub mod task;
mod token;
mod updates;
mod waves;
mod window;

use std::borrow::Borrow;

use crate::display::output::Page;

pub use cluster::security_text;
pub use rollout::{paused_by_line, rollout_header};
pub use step::{phase_text, step_note};

/// The placeholder for a missing value.
const NONE: &str = "-";

/// What to do in a cluster without groups.
pub const FIRST_GROUP: &str =
    "`rollcall adopt` takes over a service that runs, and `rollcall deploy` rolls out your own program";

/// What to do in a cluster without rollouts.
pub const NO_ROLLOUTS: &str = "no rollouts yet; `rollcall upgrade` or `rollcall deploy` starts one, and `rollcall adopt` makes a group of a service";

fn or_none(text: Option<&str>) -> &str {
    text.unwrap_or(NONE)
}

/// BOUND: the items of a list in text.
const MAX_LISTED: usize = 20;

/// Joins the items. Only `-o wide` shows all of a long list.
pub fn some_of<T: Borrow<str>>(page: &Page, items: &[T], separator: &str) -> String {
    match items.len().saturating_sub(MAX_LISTED) {
        more if more > 0 && !page.is_wide => {
            format!("{}{separator}and {more} more", items[..MAX_LISTED].join(separator))
        }
        _ => items.join(separator),
    }
}

/// The same with commas.
pub fn some_names(page: &Page, names: &[&str]) -> String {
    some_of(page, names, ", ")
}

/// `1 update`, `2 updates`.
pub fn counted(count: usize, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}

/// Collects the names that have equal values, in the order of their first appearance.
fn folded<'a, T: PartialEq>(items: impl Iterator<Item = (&'a str, T)>) -> Vec<(Vec<String>, T)> {
    let mut folds: Vec<(Vec<String>, T)> = Vec::new();
    for (name, value) in items {
        match folds.iter_mut().find(|(_, known)| *known == value) {
            Some((names, _)) => names.push(name.to_owned()),
            None => folds.push((vec![name.to_owned()], value)),
        }
    }
    folds
}

/// `2026-11-30 14:04:12` of an RFC 3339 time.
fn short_time(time: Option<&str>) -> String {
    time_up_to(time, "2026-11-30T14:04:12".len())
}

/// `2026-11-30 14:04` of an RFC 3339 time, where a table has no room for the seconds.
fn short_minute(time: Option<&str>) -> String {
    time_up_to(time, "2026-11-30T14:04".len())
}

/// `2026-11-30 14:04 UTC` of an RFC 3339 time, in text.
fn minute_utc(time: &str) -> String {
    format!("{} UTC", short_minute(Some(time)))
}

/// `by ops@bastion since 2026-11-30 14:04 UTC: why`.
fn attribution(by: &str, since: Option<&str>, reason: Option<&str>) -> String {
    let since = since.map(|since| format!(" since {}", minute_utc(since))).unwrap_or_default();
    let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
    format!("by {by}{since}{reason}")
}

fn time_up_to(time: Option<&str>, end: usize) -> String {
    time.map_or_else(|| NONE.to_owned(), |time| time.get(..end).unwrap_or(time).replace('T', " "))
}

/// A release, with the groups for which its promotion or quarantine counts unless those are all.
fn with_groups(ident: &str, groups: &[String]) -> String {
    if groups.is_empty() { ident.to_owned() } else { format!("{ident} for {}", groups.join(",")) }
}
