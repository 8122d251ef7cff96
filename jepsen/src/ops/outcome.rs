//! Classifies the error of a write: no effect, or unknown outcome.

use std::error::Error as _;

use tonic::{Code, ConnectError, Status};
use tonic_types::StatusExt as _;

use crate::ops::Kind;

/// The `UNAVAILABLE` reasons that mean that the write reached no log.
const NEVER_PROPOSED: [&str; 2] = ["no_leader", "not_proposed"];

/// Returns `Fail` only if the write certainly had no effect. An error without Rollcall's details is a transport error.
pub fn of_write(status: &Status) -> Kind {
    if never_connected(status) {
        return Kind::Fail;
    }
    let Some(info) = status.get_details_error_info().filter(|info| info.domain == "rollcall") else {
        return Kind::Info;
    };
    match status.code() {
        // The state machine refused the request, or it was invalid.
        Code::InvalidArgument
        | Code::NotFound
        | Code::AlreadyExists
        | Code::FailedPrecondition
        | Code::Aborted
        | Code::ResourceExhausted => Kind::Fail,
        Code::Unavailable if NEVER_PROPOSED.contains(&info.reason.as_str()) => Kind::Fail,
        _ => Kind::Info,
    }
}

/// Whether the log recorded this refusal as the request's outcome. It then also covers earlier attempts with the same
/// id. Other refusals cover one attempt: the peer is busy, has no leader, or belongs to no cluster.
pub fn is_decided(status: &Status) -> bool {
    let reason = status.get_details_error_info().map(|info| info.reason).unwrap_or_default();
    let is_temporary = matches!(status.code(), Code::Unavailable | Code::ResourceExhausted);
    of_write(status) == Kind::Fail && !is_temporary && reason != "not_initialized"
}

/// Formats an error as `reason: message`. Uses the gRPC code if there is no reason.
pub fn name(status: &Status) -> String {
    let reason = status.get_details_error_info().map(|info| info.reason);
    let message: String = status.message().chars().take(200).collect();
    format!("{}: {message}", reason.unwrap_or_else(|| format!("{:?}", status.code())))
}

/// Whether the connection failed before anything was sent.
fn never_connected(status: &Status) -> bool {
    let mut cause = status.source();
    while let Some(error) = cause {
        if error.is::<ConnectError>() {
            return true;
        }
        cause = error.source();
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashMap;
    use tonic_types::ErrorDetails;

    fn status(code: Code, reason: &str) -> Status {
        Status::with_error_details(code, "", ErrorDetails::with_error_info(reason, "rollcall", HashMap::new()))
    }

    fn said(code: Code, reason: &str) -> Kind {
        of_write(&status(code, reason))
    }

    #[test]
    fn only_a_logged_refusal_covers_earlier_attempts() {
        let blank = status(Code::FailedPrecondition, "not_initialized");
        assert_eq!((of_write(&blank), is_decided(&blank)), (Kind::Fail, false));
        assert!(!is_decided(&status(Code::Unavailable, "not_proposed")));
        assert!(!is_decided(&status(Code::ResourceExhausted, "busy")));
        assert!(is_decided(&status(Code::Aborted, "revision_moved")));
        assert!(!is_decided(&Status::cancelled("")), "nobody's word");
    }

    #[test]
    fn only_what_is_certain_is_a_failure() {
        assert_eq!(said(Code::Unavailable, "not_proposed"), Kind::Fail);
        assert_eq!(said(Code::Aborted, "revision_moved"), Kind::Fail);
        assert_eq!(said(Code::Unknown, "unknown"), Kind::Info);
        assert_eq!(said(Code::Unavailable, "unknown"), Kind::Info, "done, and this peer can't show it yet");
        assert_eq!(said(Code::Unavailable, "stopping"), Kind::Info);
    }

    #[test]
    fn transport_error_is_an_unknown_outcome() {
        for status in [Status::unavailable("broken pipe"), Status::deadline_exceeded(""), Status::cancelled("")] {
            assert_eq!(of_write(&status), Kind::Info);
        }
    }

    #[tokio::test]
    async fn a_refused_connection_sends_nothing() {
        let endpoint = tonic::transport::Endpoint::from_static("http://127.0.0.1:1").connect_lazy();
        let mut client = rollcall_proto::v1::channel_service_client::ChannelServiceClient::new(endpoint);
        let request = rollcall_proto::v1::CreateChannelRequest::default();
        assert_eq!(of_write(&client.create(request).await.unwrap_err()), Kind::Fail);
    }
}
