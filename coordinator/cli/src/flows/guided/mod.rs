//! What `adopt`, `upgrade`, `deploy` and the tasks share. They only compose the requests of other commands.
//!
//! Each reads what exists, shows what it would change, asks, and then makes the writes that are still missing. A
//! repeated command therefore changes nothing, and an interrupted one can be run again.

mod consent;
mod inspection;
mod members;
mod planner_host;
mod roll;
mod settings;

use crate::input::args::Format;
use crate::input::failure::{Exit, Outcome};
use crate::remote::app::App;
pub use consent::{ConsentArgs, confirm};
pub use inspection::{fold_answers, fold_stream, gather, inspect, refuse_problems, spinner, warn_of};
pub use members::{SelectorArgs, assign, await_first_checks, await_members, declare_group};
pub use planner_host::{pack_release_of, release_of, stored_releases};
pub use roll::{Roll, RollView, announce};
pub use settings::{SettingArgs, SettingChangeView, changes_text};

/// Ends a command with a line for people. The other formats print the command's document instead.
pub fn say(text: &str, app: &App) -> Outcome {
    if app.output.format() == Format::Table {
        app.output.line(text)?;
    }
    Ok(Exit::Done)
}
