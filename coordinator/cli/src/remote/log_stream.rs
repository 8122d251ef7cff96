//! Reads the logs of members and the output of tasks.

use rollcall_proto::v1;
use rollcall_proto::v1::log_selection::Source;
use tonic::Streaming;

use crate::display::output::{Output, View as _};
use crate::display::view::{LogEntryView, LogKind};
use crate::input::args::Format;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{logs, refusal_of_stream};

pub const BROKEN: &str = "the connection broke before the end of the logs";

/// BOUND: the lines that `run` reads of a command that has ended. All that a node keeps can take minutes.
pub const LAST_OUTPUT_LINES: u32 = 2_000;

/// Selects the last lines of a task's output.
pub fn last_output_of(rollout_id: &str) -> v1::LogSelection {
    v1::LogSelection { lines: Some(LAST_OUTPUT_LINES), ..output_of(rollout_id) }
}

/// Says that a node has more output than was shown.
pub fn more_output_text(rollout_id: &str, node: &str) -> String {
    format!("{node}: lines are left out; `rollcall logs {rollout_id} {node}` shows all that the node has kept")
}

/// Selects all output of a task.
pub fn output_of(rollout_id: &str) -> v1::LogSelection {
    v1::LogSelection { source: Some(Source::Task(rollout_id.to_owned())), ..Default::default() }
}

/// Opens the logs of one node, or of all if `node` is empty.
pub async fn open(
    selection: v1::LogSelection,
    node: &str,
    app: &App,
) -> Result<Streaming<v1::ReadLogsResponse>, Failure> {
    let request = v1::ReadLogsRequest { selection: Some(selection), node: node.to_owned(), local_only: false };
    app.client.call(request, async |channel, request| logs(channel).read(request).await).await
}

/// Reads one node's logs to their end.
pub async fn read_all(selection: v1::LogSelection, node: &str, app: &App) -> Result<Vec<LogEntryView>, Failure> {
    let mut stream = open(selection, node, app).await?;
    let mut entries = Vec::new();
    loop {
        match stream.message().await {
            Ok(Some(response)) => entries.extend(LogEntryView::all_of(response)),
            Ok(None) => return Ok(entries),
            Err(status) => return refusal_of_stream(status).and(Err(Failure::Unreachable(BROKEN.to_owned()))),
        }
    }
}

/// Prints an entry of a task's output. A node has only one file of it, so tables leave out its name.
pub fn print_output(entry: LogEntryView, output: &Output) -> Result<(), Failure> {
    let source = entry.source.filter(|_| output.format() != Format::Table);
    print(&LogEntryView { source, ..entry }, output)
}

/// In a table, stdout gets only the lines.
pub fn print(entry: &LogEntryView, output: &Output) -> Result<(), Failure> {
    if entry.kind == LogKind::Line || output.format() != Format::Table {
        return output.show_next(entry);
    }
    output.note(&entry.to_table(output.page()));
    Ok(())
}
