//! Exit codes and error messages.
//!
//! | code | meaning |
//! | --- | --- |
//! | 0 | done |
//! | 1 | refused, or failed |
//! | 2 | the call or an input file can't be used; nothing was sent |
//! | 3 | no peer can be reached, or there is no leader |
//! | 4 | timed out |

use std::fmt;
use std::io;

use rollcall_release::recipes::RecipeError;
use rollcall_upgrades::Refusal;

/// The result of a command.
pub type Outcome = Result<Exit, Failure>;

/// The exit code of a command that ran to completion.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// 0.
    Done,
    /// 1: the command found a problem and has printed it.
    ProblemFound,
    /// 3: it worked, and found the cluster without a leader.
    NoLeader,
    /// 10: a plan that would change something.
    Changes,
    /// 130: Ctrl-C ended a watch.
    Interrupted,
}

impl Exit {
    /// The process's exit code.
    pub fn code(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::ProblemFound => 1,
            Self::NoLeader => 3,
            Self::Changes => 10,
            Self::Interrupted => 130,
        }
    }
}

/// Why a command failed.
#[derive(Debug)]
pub enum Failure {
    /// The cluster refused the request.
    Refused {
        /// The enum's name, as `google.rpc.ErrorInfo` carries it; else the gRPC code's.
        reason: String,
        /// For people.
        message: String,
        /// What to do next.
        hint: Option<String>,
    },
    /// A local error, or an invalid response.
    Failed(String),
    /// A watched rollout has not reached its target, but all its nodes are back.
    RolledBack(String),
    /// The work can't be done yet, and nobody has to act. The command that can wait for it reports no failure.
    Postponed(String),
    /// The call or an input file can't be used. Nothing was sent.
    Usage(String),
    /// No peer can be reached, or none has a leader.
    Unreachable(String),
    /// No response arrived in time.
    TimedOut(String),
    /// The reader closed the pipe. This is not an error.
    OutputClosed,
}

impl From<rollcall_toml::Mistake> for Failure {
    fn from(mistake: rollcall_toml::Mistake) -> Self {
        Self::Usage(mistake.to_string())
    }
}

impl From<RecipeError> for Failure {
    fn from(error: RecipeError) -> Self {
        match error {
            RecipeError::Usage(text) => Self::Usage(text),
            RecipeError::Failed(text) => Self::Failed(text),
        }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::of_planner(refusal.name(), refusal.to_string())
    }
}

impl Failure {
    /// The process's exit code.
    pub fn code(&self) -> u8 {
        match self {
            Self::OutputClosed => 0,
            Self::Refused { .. } | Self::Failed(_) | Self::RolledBack(_) | Self::Postponed(_) => 1,
            Self::Usage(_) => 2,
            Self::Unreachable(_) => 3,
            Self::TimedOut(_) => 4,
        }
    }

    /// Whether the cluster refused the request for this reason.
    pub fn is_refusal(&self, expected: &str) -> bool {
        matches!(self, Self::Refused { reason, .. } if reason == expected)
    }

    /// A refusal by the planner reads the same, whether this command or a peer has hosted that.
    pub fn with_planner_wording(self) -> Self {
        match self {
            Self::Refused { reason, message, .. } if Refusal::has_name(&reason) => Self::of_planner(&reason, message),
            other => other,
        }
    }

    fn of_planner(reason: &str, message: String) -> Self {
        if reason == Refusal::NothingToTake(String::new()).name() {
            Self::Postponed(message)
        } else {
            Self::Failed(message)
        }
    }

    /// Wraps a local error with its causes.
    pub fn failed(error: impl Into<anyhow::Error>) -> Self {
        Self::Failed(format!("{:#}", error.into()))
    }

    /// A response lacks a required field.
    pub fn incomplete_answer(what: &str) -> Self {
        Self::Failed(format!(
            "the peer's answer lacks {what}; it may run another version than this command, see `rollcall cluster status`"
        ))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused { reason, message, hint } => {
                match reason.as_str() {
                    "refused" => write!(f, "refused: {message}")?,
                    _ => write!(f, "refused: {reason}: {}", message.trim_start_matches("already so: "))?,
                }
                hint.as_ref().map_or(Ok(()), |hint| write!(f, "\n  {hint}"))
            }
            Self::Failed(message) => write!(f, "failed: {message}"),
            Self::RolledBack(message) | Self::Postponed(message) => f.write_str(message),
            Self::Usage(message) => write!(f, "error: {message}"),
            Self::Unreachable(message) => write!(f, "unreachable: {message}"),
            Self::TimedOut(message) => write!(f, "timed out: {message}"),
            Self::OutputClosed => Ok(()),
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::BrokenPipe { Self::OutputClosed } else { Self::failed(error) }
    }
}

/// A key, a certificate or their folder can't be used.
impl From<rollcall_tls::Error> for Failure {
    fn from(error: rollcall_tls::Error) -> Self {
        Self::Usage(error.to_string())
    }
}
