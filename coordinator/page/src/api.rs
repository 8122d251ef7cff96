//! What the page needs from its host.

use rollcall_proto::v1;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

/// The answers of `ViewService.Watch`.
pub type ViewStream = tonic::Streaming<v1::View>;

/// The answers of `ViewService.Updates`.
pub type UpdatesStream = tonic::Streaming<v1::NodeUpdates>;

/// Calls the gRPC API with the rights of the person who looks at the page.
#[tonic::async_trait]
pub trait Api: Send + Sync {
    /// `ViewService.Get`
    async fn get(&self, request: v1::ViewRequest) -> Result<v1::View, Problem>;

    /// `ViewService.Watch`
    async fn watch(&self, request: v1::ViewRequest) -> Result<ViewStream, Problem>;

    /// `ViewService.Updates`
    async fn updates(&self, request: v1::UpdatesRequest) -> Result<UpdatesStream, Problem>;

    /// Adds a request id to the write, and sends it.
    async fn write(&self, write: Write) -> Result<(), Problem>;

    /// Makes the next call begin with another peer, if there is one.
    fn prefer_another_peer(&self) {}
}

/// A request that changes the cluster.
#[derive(Debug, Clone, PartialEq)]
#[allow(missing_docs, reason = "each variant is the request of the method with its name")]
pub enum Write {
    Steer(Verb, v1::RolloutVerbRequest),
    Undo(v1::UndoRolloutRequest),
    RollBack(v1::RollBackRequest),
    Restart(v1::RestartRolloutRequest),
    PassAlert(v1::PassAlertRequest),
    Hold(v1::HoldNodeRequest),
    Release(v1::ReleaseNodeRequest),
    TakeOut(v1::TakeNodeOutRequest),
    BringIn(v1::BringNodeInRequest),
}

/// The methods of `RolloutService` that take a `RolloutVerbRequest`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the method with its name")]
pub enum Verb {
    Approve,
    Deny,
    Pause,
    Resume,
    Promote,
    Next,
    Retry,
    Skip,
    Abort,
    Stop,
}

/// Why a call has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// What the page does about it.
    pub kind: ProblemKind,
    /// For people.
    pub text: String,
}

/// The kinds of [`Problem`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProblemKind {
    /// No peer has answered.
    Unavailable,
    /// The peer belongs to no cluster.
    NoCluster,
    /// The subject does not exist.
    NotFound,
    /// A filter or a field is invalid.
    Invalid,
    /// The caller lacks a right.
    Denied,
    /// The subject has changed since the view was made.
    Outdated,
    /// The cluster has refused for another reason.
    Refused,
}

impl Problem {
    /// A refusal with the reason of its `google.rpc.ErrorInfo`.
    #[must_use]
    pub fn refusal(reason: &str, text: String) -> Self {
        let kind = match reason {
            "not_initialized" => ProblemKind::NoCluster,
            "unknown_group" | "unknown_rollout" | "unknown_node" | "unknown_schedule" | "no_machine" => {
                ProblemKind::NotFound
            }
            "invalid_argument" | "invalid_time" => ProblemKind::Invalid,
            "role_missing" | "group_not_allowed" | "group_hosts_peer" => ProblemKind::Denied,
            "revision_moved" => ProblemKind::Outdated,
            _ => ProblemKind::Refused,
        };
        Self { kind, text }
    }

    pub(crate) fn new(kind: ProblemKind, text: impl Into<String>) -> Self {
        Self { kind, text: text.into() }
    }
}

impl From<Status> for Problem {
    fn from(status: Status) -> Self {
        let text = status.get_details_localized_message().map_or_else(|| status.message().to_owned(), |it| it.message);
        match status.get_details_error_info() {
            Some(info) if status.code() != Code::Unavailable => Self::refusal(&info.reason, text),
            _ => Self::new(ProblemKind::Unavailable, text),
        }
    }
}
