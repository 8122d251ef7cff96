//! `rollcall logs`: prints the logs of a group's members, or the output of a task, as they arrive.

use clap::Args;
use rollcall_proto::v1;
use rollcall_proto::v1::log_selection::Source;

use crate::display::view::{LogEntryView, LogKind};
use crate::input::args::RolloutSubject;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::when::Past;
use crate::remote::app::App;
use crate::remote::client::{RECONNECT_AFTER, WATCH_GRACE, refusal_of_stream};
use crate::remote::log_stream::{BROKEN, open, print, print_output};

/// The lines of each log without `--lines` and `--since`.
const DEFAULT_LINES: u32 = 50;

/// The lines that are shown again after a change of peer.
const RESUMED_LINES: u32 = 10;

/// Show the logs of a group's service or hooks, or the output of a run or a patch
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall logs redis
  rollcall logs redis redis-3 --follow
  rollcall logs redis --since 10m -o json
  rollcall logs redis redis-3 --hook install
  rollcall logs r42 db-1

It needs the role operator for the group. For a systemd unit it shows the journal, and otherwise the
output of the `run` hook. It adds the log file that the release names. `--hook install` also shows
the package manager's output.

It reads back at most 16 MiB of a file, and cuts each line at 4 KiB. --since understands RFC 3339
and the timestamps of Redis, PostgreSQL, nginx and Go. --follow takes up to 64 members, and goes on
when a file is rotated.")]
pub struct LogsArgs {
    /// A group, or the id of a run or a patch
    #[arg(value_name = "ID|GROUP")]
    pub subject: RolloutSubject,

    /// Only this node, by name or id
    #[arg(value_name = "NODE")]
    pub node: Option<String>,

    /// Keep printing new lines
    #[arg(long, short)]
    pub follow: bool,

    /// Start a duration ago (10m), or at a time (2026-12-01T02:00:00Z; UTC without an offset)
    #[arg(long, value_name = "TIME")]
    pub since: Option<Past>,

    /// Print only the last N lines of each log [default: 50; no limit with --since or an id]
    #[arg(long, short = 'n', value_name = "N")]
    pub lines: Option<u32>,

    /// Show the output of this hook, such as health-check; install includes the package manager's
    #[arg(long, value_name = "NAME")]
    pub hook: Option<String>,
}

/// Runs the command. It exits with 1 if a log can't be read.
pub async fn run(args: LogsArgs, app: &App) -> Outcome {
    let is_task = matches!(args.subject, RolloutSubject::Id(_));
    let source = match (&args.subject, args.hook.clone()) {
        (RolloutSubject::Id(id), None) => Source::Task(id.to_string()),
        (RolloutSubject::Id(id), Some(_)) => return Err(Failure::Usage(format!("--hook needs a group, not {id}"))),
        (RolloutSubject::Group(_), hook) => hook.map_or(Source::Service(v1::ServiceLog {}), Source::Hook),
    };
    let selection = v1::LogSelection {
        group: args.subject.to_wire().1,
        source: Some(source),
        lines: args.lines.or((args.since.is_none() && !is_task).then_some(DEFAULT_LINES)),
        since: args.since.map(Past::into_wire),
        follow: args.follow,
    };
    let mut printer =
        Printer { app, node: args.node.clone().unwrap_or_default(), is_task, has_line: false, has_problem: false };
    match app.config.watch_timeout.filter(|_| args.follow) {
        // The user asked for the lines of this period, so reaching its end is a success.
        Some(limit) => tokio::time::timeout(limit + WATCH_GRACE, printer.print(selection)).await.unwrap_or(Ok(()))?,
        None => printer.print(selection).await?,
    }
    if printer.has_problem {
        return Ok(Exit::ProblemFound);
    }
    if !printer.has_line {
        let hint = if args.hook.is_none() && !is_task { "; --hook NAME shows the output of a hook" } else { "" };
        app.output.note(&format!("no lines{hint}"));
    }
    Ok(Exit::Done)
}

struct Printer<'a> {
    app: &'a App,
    node: String,
    is_task: bool,
    has_line: bool,
    has_problem: bool,
}

impl Printer<'_> {
    /// If the stream breaks, a follower goes on at another peer.
    async fn print(&mut self, mut selection: v1::LogSelection) -> Result<(), Failure> {
        while let Some(status) = self.print_from_one_peer(selection.clone()).await? {
            refusal_of_stream(status)?;
            if !selection.follow {
                return Err(Failure::Unreachable(BROKEN.to_owned()));
            }
            self.app.output.note("the connection broke; lines may be missing or repeated");
            selection.lines = Some(RESUMED_LINES);
            self.app.client.prefer_another();
            tokio::time::sleep(RECONNECT_AFTER).await;
        }
        Ok(())
    }

    /// Returns the status that has ended the stream early, if any.
    async fn print_from_one_peer(&mut self, selection: v1::LogSelection) -> Result<Option<tonic::Status>, Failure> {
        let mut stream = open(selection, &self.node, self.app).await?;
        loop {
            match stream.message().await {
                Ok(Some(response)) => LogEntryView::all_of(response).try_for_each(|entry| self.print_entry(entry))?,
                Ok(None) => return Ok(None),
                Err(status) => return Ok(Some(status)),
            }
        }
    }

    fn print_entry(&mut self, entry: LogEntryView) -> Result<(), Failure> {
        self.has_line |= entry.kind == LogKind::Line;
        self.has_problem |= entry.kind == LogKind::Problem;
        if self.is_task { print_output(entry, &self.app.output) } else { print(&entry, &self.app.output) }
    }
}
