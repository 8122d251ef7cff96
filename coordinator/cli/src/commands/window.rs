//! `rollcall window`: manages maintenance windows.

use clap::{Args, Subcommand};
use rollcall_ident::{Days, GroupName, Length, StartTime, WindowId};
use rollcall_proto::v1;

use crate::display::view::{At, Changed, GroupWindowsView, List, WindowAddedView};
use crate::input::args::{ListArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::maintenance::{Window, time_zone_warning};
use crate::remote::app::App;
use crate::remote::client::{read_options, windows};

/// The `window` subcommands.
#[derive(Debug, Subcommand)]
pub enum WindowCommand {
    /// Add a window; a group with windows is only updated inside them
    #[command(after_help = "\
Examples:
  rollcall window add redis.default --days mon,tue --start 02:00 --length 2h
  rollcall window add redis.default --start 23:30 --length 90m --time-zone Europe/Berlin")]
    Add {
        /// The group
        #[arg(value_name = "GROUP", value_parser = crate::input::args::parse_group)]
        group: GroupName,
        #[command(flatten)]
        window: WindowArgs,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Show windows, whether groups are open now, and when that changes
    #[command(after_help = "Example:\n  rollcall window list redis.default")]
    List {
        /// Show only this group [default: all groups with windows]
        #[arg(value_name = "GROUP", value_parser = crate::input::args::parse_group)]
        group: Option<GroupName>,
        #[command(flatten)]
        list: ListArgs,
    },
    /// Remove a window; a group without windows can be updated at any time
    #[command(after_help = "Example:\n  rollcall window remove redis.default w1")]
    Remove {
        /// The group
        #[arg(value_name = "GROUP", value_parser = crate::input::args::parse_group)]
        group: GroupName,
        /// The window's id, as `window list` shows it
        #[arg(value_name = "WINDOW-ID")]
        id: WindowId,
        #[command(flatten)]
        write: WriteArgs,
    },
}

/// One window.
#[derive(Debug, Args)]
pub struct WindowArgs {
    /// Days on which it opens, like sat,sun or mon-fri, or once a month, like 2nd-tue or last-sun [default: every day]
    #[arg(long, value_name = "DAY,…")]
    pub days: Vec<Days>,

    /// Start time in the window's time zone, like 03:00 or 3am
    #[arg(long, value_name = "HH:MM")]
    pub start: StartTime,

    /// Length, like 2h or 90min
    #[arg(long, value_name = "DURATION")]
    pub length: Length,

    /// Time zone of the days and start time, like Europe/Berlin [default: UTC]
    #[arg(long, value_name = "ZONE")]
    pub time_zone: Option<String>,
}

impl WindowArgs {
    pub fn into_window(self) -> Result<Window, Failure> {
        let Self { days, start, length, time_zone } = self;
        let days = days.into_iter().flat_map(|days| days.0).collect();
        let window = Window { days, start_time: start, length: length.0, time_zone };
        window.check().map_err(|(key, problem)| {
            Failure::Usage(format!("--{}: {problem}", key.trim_end_matches("_time").replace('_', "-")))
        })?;
        Ok(window)
    }
}

/// Runs a subcommand.
pub async fn run(command: WindowCommand, app: &App) -> Outcome {
    match command {
        WindowCommand::Add { group, window, write } => add(&group, window.into_window()?, write, app).await?,
        WindowCommand::List { group, list } => show_all(group.as_ref(), &list, app).await?,
        WindowCommand::Remove { group, id, write } => remove(&group, id, write, app).await?,
    }
    Ok(Exit::Done)
}

async fn add(group: &GroupName, window: Window, write: WriteArgs, app: &App) -> Result<(), Failure> {
    if let Some(warning) = window.time_zone.as_deref().and_then(time_zone_warning) {
        app.output.note(&warning);
    }
    let request = v1::AddWindowRequest {
        group: group.to_string(),
        window: Some(window.into_wire()),
        options: Some(write.into_wire()),
    };
    let response = app.client.call(request, async |channel, request| windows(channel).add(request).await).await?;
    let item = WindowAddedView { group: group.to_string(), window_id: response.window_id };
    app.output.show(&At { revision: response.revision, item })
}

async fn show_all(group: Option<&GroupName>, list: &ListArgs, app: &App) -> Result<(), Failure> {
    let group = group.map(ToString::to_string).unwrap_or_default();
    let request = v1::ListWindowsRequest { group, options: read_options(&list.read) };
    let response = app.client.call(request, async |channel, request| windows(channel).list(request).await).await?;
    let items = response.groups.into_iter().map(GroupWindowsView::from);
    let items = items.take(list.limit.unwrap_or(usize::MAX)).collect();
    app.output.show(&List { revision: response.revision, items })
}

async fn remove(group: &GroupName, id: WindowId, write: WriteArgs, app: &App) -> Result<(), Failure> {
    let request = v1::RemoveWindowRequest {
        group: group.to_string(),
        window_id: id.to_string(),
        options: Some(write.into_wire()),
    };
    let response = app.client.call(request, async |channel, request| windows(channel).remove(request).await).await?;
    let line = format!("window {id} removed from {group} at revision {}", response.revision);
    app.output.show_change(&Changed { revision: response.revision }, &line)
}
