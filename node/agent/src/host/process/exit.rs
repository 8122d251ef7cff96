//! How a hook or another process ended.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Duration;

use rustix::process::Signal;

/// How a hook or another process ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exit {
    /// It exited with this code.
    Code(i32),
    /// This signal terminated it.
    Signal(i32),
    /// The hook timed out and its process group was killed. Also used when the hook was not started because a process
    /// of an earlier run is stuck in the kernel.
    TimedOut(Duration),
    /// The run was cancelled and its process group was killed.
    CutOff,
    /// It could not be started.
    NotStarted(String),
}

impl Exit {
    /// Whether a service that was sent `stop_signal` has ended in order. Shells and the JVM exit with 128 plus the signal.
    #[must_use]
    pub fn is_clean_stop(&self, stop_signal: i32) -> bool {
        let orderly = [Signal::HUP, Signal::INT, Signal::TERM, Signal::PIPE].map(Signal::as_raw);
        let is_orderly = |signal| signal == stop_signal || orderly.contains(&signal);
        match self {
            Self::Code(code) => *code == 0 || is_orderly(code - 128),
            Self::Signal(signal) => is_orderly(*signal),
            Self::TimedOut(_) | Self::CutOff | Self::NotStarted(_) => false,
        }
    }

    /// The exit code, if it exited normally.
    #[must_use]
    pub fn code(&self) -> Option<i32> {
        match self {
            Self::Code(code) => Some(*code),
            Self::Signal(_) | Self::TimedOut(_) | Self::CutOff | Self::NotStarted(_) => None,
        }
    }
}

impl std::fmt::Display for Exit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Code(code) => write!(f, "exited with {code}"),
            Self::Signal(signal) => write!(f, "was ended by signal {signal}"),
            Self::TimedOut(limit) => write!(f, "did not end within {limit:?} and was killed with its group"),
            Self::CutOff => write!(f, "was cancelled and killed with its group"),
            Self::NotStarted(why) => write!(f, "could not be started: {why}"),
        }
    }
}

impl From<ExitStatus> for Exit {
    fn from(status: ExitStatus) -> Self {
        match (status.code(), status.signal()) {
            (Some(code), _) => Self::Code(code),
            (None, signal) => Self::Signal(signal.unwrap_or_default()),
        }
    }
}
