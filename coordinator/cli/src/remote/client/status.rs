//! Classifies a gRPC status as a final answer or as a reason to try another peer.

use std::error::Error;
use std::fmt;

use rollcall_ident::WallTime;
use rollcall_tls::TrustError;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use crate::input::failure::Failure;

/// The refusal reason for revisions that a peer no longer keeps.
pub const COMPACTED: &str = "compacted";

/// Why an attempt at one peer has no response.
pub enum AttemptFailure {
    /// The cluster's refusal, or another failure that no retry can change.
    Final(Failure),
    /// Another peer, or the same one later, may answer.
    Retry(AttemptError),
    /// The request id is too old by the leader's clock, which shows this time. The call had no effect.
    IdTooOld(WallTime, Failure),
}

/// Why there is no answer.
#[derive(Debug)]
pub enum AttemptError {
    /// Nothing was sent.
    Unreachable(String),
    /// The connection failed at once, for example because nothing listens or the host is unknown.
    ConnectFailed(String),
    /// The port answers, but does not speak gRPC.
    NotGrpc,
    /// The peer failed the check of its certificate. Nothing was sent.
    Untrusted(TrustError),
    /// The credentials are unusable, so no other peer is worth a try.
    Fatal(Failure),
    /// The request did not enter the log.
    NoLeader(String),
    /// The peer has not joined a cluster yet. Another peer may have.
    Blank(Failure),
    /// The peer is temporarily unavailable.
    Unavailable(String),
    /// The connection broke, or the peer does not know the outcome.
    OutcomeUnknown(String),
    /// The peer accepted the call but did not answer in time.
    Silent,
}

impl fmt::Display for AttemptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable(why) | Self::ConnectFailed(why) | Self::NoLeader(why) | Self::Unavailable(why) => {
                f.write_str(why)
            }
            Self::NotGrpc => f.write_str(
                "this looks like an HTTP port; use the peer's gRPC port (its --grpc option, 7400 by default)",
            ),
            Self::Untrusted(error) => error.fmt(f),
            Self::Blank(failure) | Self::Fatal(failure) => failure.fmt(f),
            Self::OutcomeUnknown(why) => write!(f, "outcome unknown: {why}"),
            Self::Silent => f.write_str("accepted the connection, but gave no answer in time"),
        }
    }
}

/// Classifies the status of a failed call.
pub fn classify(status: Status) -> AttemptFailure {
    if let Some(error) = TrustError::find(&status) {
        return AttemptFailure::Retry(AttemptError::Untrusted(error.clone()));
    }
    // Either side may report the deadline.
    if matches!(status.code(), Code::DeadlineExceeded | Code::Cancelled) {
        return AttemptFailure::Retry(AttemptError::Silent);
    }
    // tonic reports a plain HTTP/2 answer and an HTTP/1 answer only by these texts.
    if status.message().ends_with("HTTP status code 404") || root_cause(&status).contains("frame with invalid size") {
        return AttemptFailure::Retry(AttemptError::NotGrpc);
    }
    // Only a status that was created locally, from a connection error, has a source.
    if status.source().is_some() {
        return AttemptFailure::Retry(AttemptError::OutcomeUnknown(root_cause(&status)));
    }
    let reason = status.get_details_error_info().map(|info| info.reason).unwrap_or_default();
    match (status.code(), snake_case(&reason).as_str()) {
        (_, "unknown") => AttemptFailure::Retry(AttemptError::OutcomeUnknown(message_of(&status))),
        (_, "not_proposed" | "no_leader" | "not_confirmed") | (Code::Unavailable, "") => {
            AttemptFailure::Retry(AttemptError::NoLeader(message_of(&status)))
        }
        (Code::Unavailable, _) => AttemptFailure::Retry(AttemptError::Unavailable(message_of(&status))),
        (code, "not_initialized") => {
            AttemptFailure::Retry(AttemptError::Blank(refusal(code, reason, message_of(&status))))
        }
        (code, "request_too_old") if let Some(now) = leader_time(&status) => {
            AttemptFailure::IdTooOld(now, refusal(code, reason, message_of(&status)))
        }
        (_, COMPACTED) => AttemptFailure::Final(compacted(&status, reason)),
        (code, _) => AttemptFailure::Final(refusal(code, reason, message_of(&status))),
    }
}

fn leader_time(status: &Status) -> Option<WallTime> {
    status.get_details_error_info()?.metadata.get("leader_time_ms")?.parse().ok().map(WallTime)
}

/// Builds the refusal for compacted revisions, with a hint on where to restart.
fn compacted(status: &Status, reason: String) -> Failure {
    let floor = status.get_details_error_info().and_then(|mut info| info.metadata.remove("floor_revision"));
    let hint = floor.map(|floor| {
        format!("--since {floor} begins with the oldest that this peer keeps; another peer may keep more")
    });
    Failure::Refused { reason, message: message_of(status), hint }
}

fn refusal(code: Code, reason: String, message: String) -> Failure {
    let reason = if reason.is_empty() { snake_case(&format!("{code:?}")) } else { reason };
    if matches!(code, Code::Internal | Code::DataLoss | Code::Unknown) {
        return Failure::Failed(format!(
            "{reason}: {message}; the peer's log (stderr of rollcall-coordinator) says more"
        ));
    }
    let hint = hint_for(code, &reason).map(str::to_owned);
    Failure::Refused { reason, message, hint }
}

/// Suggests the next step. The state machine's refusals include their own.
fn hint_for(code: Code, reason: &str) -> Option<&'static str> {
    match code {
        Code::Unimplemented => {
            Some("this peer is older than this command: `rollcall cluster status` shows its version")
        }
        Code::Aborted if reason == "plan_changed" => {
            Some("run the command again; if a rollout is moving, pause it first")
        }
        Code::Aborted => Some("it has changed since you looked: look again, then retry with the new revision"),
        _ => None,
    }
}

/// Prefers the wording that names flags to the one that names fields.
fn message_of(status: &Status) -> String {
    if let Some(for_people) = status.get_details_localized_message() {
        return for_people.message;
    }
    if status.message().is_empty() { status.code().description().to_owned() } else { status.message().to_owned() }
}

/// The innermost error's text: what the operating system said.
pub fn root_cause(error: &(dyn Error + 'static)) -> String {
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}

/// `StaleFence`, `STALE_FENCE` and `stale_fence` are one reason.
fn snake_case(name: &str) -> String {
    let mut snake = String::with_capacity(name.len() + 4);
    let mut was_lower = false;
    for c in name.chars() {
        if c.is_ascii_uppercase() && was_lower {
            snake.push('_');
        }
        was_lower = c.is_ascii_lowercase() || c.is_ascii_digit();
        snake.push(c.to_ascii_lowercase());
    }
    snake
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use tonic_types::ErrorDetails;

    use super::*;

    fn status(code: Code, reason: &str) -> Status {
        Status::with_error_details(code, "why", ErrorDetails::with_error_info(reason, "rollcall", HashMap::new()))
    }

    #[test]
    fn refusals_are_answers() {
        let AttemptFailure::Final(failure) = classify(status(Code::FailedPrecondition, "BudgetExhausted")) else {
            panic!("expected an answer");
        };
        assert_eq!(failure.to_string(), "refused: BudgetExhausted: why");
        assert_eq!(failure.code(), 1);
    }

    #[test]
    fn unavailable_is_tried_elsewhere() {
        assert!(matches!(classify(Status::unavailable("x")), AttemptFailure::Retry(AttemptError::NoLeader(_))));
        assert!(matches!(
            classify(status(Code::Unavailable, "NotProposed")),
            AttemptFailure::Retry(AttemptError::NoLeader(_))
        ));
        assert!(matches!(
            classify(status(Code::Unknown, "unknown")),
            AttemptFailure::Retry(AttemptError::OutcomeUnknown(_))
        ));
    }

    #[test]
    fn reasons_are_normalized_to_snake_case() {
        for name in ["StaleFence", "STALE_FENCE", "stale_fence"] {
            assert_eq!(snake_case(name), "stale_fence");
        }
    }
}
