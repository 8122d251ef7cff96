//! Reads the logs of a service or a task, for a failed step and for `rollcall logs`.
//!
//! A child process reads each source: `journalctl`, or this program as a `reader` of one file. A full pipe stops that
//! process, and a file system that hangs blocks only it.
//!
//! # Invariants
//! - Only `service::logs` and `duties::task::output` turn a request into a path.
//! - A file that a hook has named is opened as the service's user.
//! - Every line is masked before it is cut, and before it leaves this module.

mod journal;
mod named_file;
mod reader;
mod reading;
mod sources;
mod start_mark;
mod tail;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

pub(crate) use journal::last_output;
pub(crate) use named_file::LogFile;
pub use named_file::NamedFile;
pub use reader::run_log_reader_if_called;
pub(crate) use reading::{Reading, read_sources, read_sources_until};
pub(crate) use sources::Source;
pub(crate) use start_mark::StartMark;
pub(crate) use tail::{tail_after, tail_of};

/// The lines to read from each source.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Extent {
    /// Only this many of the last lines.
    pub line_count: Option<u32>,
    /// Only lines from this time on.
    pub since: Option<Timestamp>,
    /// Only lines that were written after this mark.
    pub start: Option<StartMark>,
    /// Then wait for new lines.
    pub follows: bool,
}

/// What a source yields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Entry {
    /// A line without its line break. Only the journal knows its time.
    Line { text: String, at: Option<Timestamp> },
    /// The service itself has written to the source at this time.
    WrittenAt(Timestamp),
    /// A remark on the lines.
    Note(String),
    /// Why lines can't be read.
    Problem(String),
}
