//! The messages on the lock socket, one JSON value per line.
//!
//! A command may upgrade the agent, so the two sides can differ in version. The caller skips unknown notices.

use serde::{Deserialize, Serialize};

/// BOUND: the characters of a purpose.
pub(super) const MAX_PURPOSE_CHARS: usize = 200;

/// The caller's answer to [`Notice::Ready`]. It has locked the command file. After [`Notice::Run`], each
/// further line is a string that names the processes that the caller waits for, or is empty at the end.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Request {
    pub purpose: String,
    pub skips_drain: bool,
    /// The values of `--accept`.
    #[serde(default)]
    pub accepted: Vec<String>,
}

/// A message from the agent. If the connection ends before `Run` or `Refused`, the caller asks again.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Notice {
    /// The agent serves this caller now, and has created the command file.
    Ready,
    /// What the lock waits for.
    Waiting(String),
    /// The turn is not free.
    Blocked,
    /// No group's budget covers the node.
    Uncovered,
    /// The turn has come, and the services drain.
    Granted,
    /// Something stays unknown, and the command runs all the same.
    Warning(String),
    /// The services are not verified, or the machine has lost something. [`Notice::Dismissed`] follows with the details.
    Unhealthy,
    /// The command must not run.
    Refused(String),
    /// The command may run.
    Run { fence: u64 },
    /// The caller need not wait for the release of the lock, for this reason.
    Dismissed(String),
    /// The services are healthy, and the lock is released.
    Released,
}

pub(super) fn line(message: &impl Serialize) -> String {
    serde_json::to_string(message).expect("messages hold only strings and numbers") + "\n"
}
