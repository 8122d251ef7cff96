//! What enters the log: an entry, its command, and the reports of agents.

mod accepting;
mod command;
mod entry;
mod report;

pub use command::{Command, RolloutVerb};
pub use entry::{Actor, LogEntry, Proposal, Stamp};
pub use report::{
    CheckedStatus, DownloadReport, FetchedReport, Hello, NodeReport, PrefetchReport, Report, SequenceReport,
    ServiceStatus, StepEvent, StepReport,
};
