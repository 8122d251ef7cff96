//! The commands for logins, people, keys, invitations and the CA.

pub mod authority;
pub mod context;
pub mod invite;
pub mod key;
pub mod login;
pub mod secret_output;
pub mod user;

use clap::ValueEnum;
use rollcall_ident::Millis;
use rollcall_proto::v1;

use crate::display::view::Changed;
use crate::input::failure::{Exit, Outcome};
use crate::remote::app::App;

/// What a person may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Role {
    /// Reads.
    Viewer,
    /// Changes groups, rollouts, channels, holds, windows and freezes.
    Operator,
    /// Uploads and removes releases, whose hooks run as root.
    Publisher,
    /// Approves rollouts.
    Approver,
    /// With operator: also patches machines that have a peer or no group.
    Patcher,
    /// Manages peers, people, keys, invitations and snapshots.
    Admin,
}

/// Returns `None` if neither roles nor groups are given.
pub fn grant(roles: &[Role], groups: Vec<String>) -> Option<v1::Grant> {
    let roles: Vec<_> = roles.iter().filter_map(|role| Some(role.to_possible_value()?.get_name().to_owned())).collect();
    (!roles.is_empty() || !groups.is_empty()).then_some(v1::Grant { roles, groups })
}

/// Parses one item of a list of patterns. An unset shell variable must not lift the limit.
pub fn pattern(text: &str) -> Result<String, &'static str> {
    Some(text.trim().to_owned()).filter(|text| !text.is_empty()).ok_or("a pattern can't be empty; '*' matches all")
}

/// Parses a lifetime. On the wire, zero selects the default.
fn lifetime(text: &str) -> Result<Millis, String> {
    let lifetime = text.parse::<Millis>().map_err(|error| error.to_string())?;
    if lifetime.0 == 0 { Err("expected a duration above zero, like 1h".to_owned()) } else { Ok(lifetime) }
}

/// Prints what a write did, with its revision.
pub fn show_changed(v1::AccessChanged { revision, .. }: v1::AccessChanged, done: &str, app: &App) -> Outcome {
    app.output.show_change(&Changed { revision }, &format!("{done} at revision {revision}"))?;
    Ok(Exit::Done)
}
