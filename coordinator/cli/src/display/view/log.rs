//! The entries of a log.

use rollcall_proto::v1;
use rollcall_proto::v1::log_entry::Kind;
use serde::Serialize;

use super::common::{empty_as_none, time};

/// One line of a log, or a remark on it.
#[derive(Debug, Clone, Serialize)]
pub struct LogEntryView {
    pub node_id: String,
    pub node_name: String,
    /// `journal`, or the path of a file. A remark on the whole node has none.
    pub source: Option<String>,
    /// Only the journal's lines have one.
    pub at: Option<String>,
    pub kind: LogKind,
    pub text: String,
}

/// What an entry's text is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum LogKind {
    Line,
    /// A remark on the lines, such as a gap.
    Note,
    /// Why lines can't be read.
    Problem,
}

impl LogEntryView {
    /// Leaves out the kinds of later versions.
    pub fn all_of(response: v1::ReadLogsResponse) -> impl Iterator<Item = Self> {
        let v1::ReadLogsResponse { node_id, node_name, entries } = response;
        entries.into_iter().filter_map(move |entry| {
            let (kind, text) = match entry.kind? {
                Kind::Line(text) => (LogKind::Line, text),
                Kind::Note(text) => (LogKind::Note, text),
                Kind::Problem(text) => (LogKind::Problem, text),
            };
            Some(Self {
                node_id: node_id.clone(),
                node_name: node_name.clone(),
                source: empty_as_none(entry.source),
                at: time(entry.at.as_ref()),
                kind,
                text,
            })
        })
    }
}
