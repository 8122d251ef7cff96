//! The ways in which a session ends.

use std::time::Duration;

use rollcall_ident::PREVIOUS_RELEASE;
use rollcall_proto::v1::Refused;
use rollcall_tls::TrustError;
use tonic::Code;

use crate::tools::peers::DialError;

/// How long to wait for the welcome. Opening a session writes to the log, so it may have to wait for an election.
pub(super) const WELCOME_LIMIT: Duration = Duration::from_secs(10);

/// The lowest feature level at which the agent opens a session. From this level on, a schedule can install the agent unasked, and
/// the new agent must be able to end that turn, or its machine would stay drained.
pub(super) const LOWEST_LEVEL: u32 = 9;

/// Why a session ended.
#[derive(Debug, thiserror::Error)]
pub(super) enum SessionEnd {
    #[error(transparent)]
    Dial(#[from] DialError),
    #[error("refused: {0}")]
    Denied(String),
    #[error("the agent has pinned the cluster's CA")]
    Pinned,
    #[error("the node's services have changed")]
    ServicesChanged,
    #[error("{0}")]
    Status(Box<tonic::Status>),
    #[error("no welcome within {WELCOME_LIMIT:?}")]
    NoWelcome,
    #[error("refused ({}): {}", .0.reason, .0.message)]
    Refused(Refused),
    #[error("the peer has ended the session")]
    Ended,
    #[error("the peer belongs to no cluster yet")]
    NoCluster,
    #[error(
        "the cluster is at feature level {0}, and this agent needs level {LOWEST_LEVEL}. Upgrade the peers that `rollcall \
         cluster status` shows with a version before {PREVIOUS_RELEASE}. Services keep running, and the agent connects once \
         the level has risen"
    )]
    LowLevel(u32),
    #[error("the first message was not a welcome")]
    Protocol,
    #[error(
        "the peer belongs to cluster {found}, this node to {own}: correct `endpoints`, or empty the data folder to let it \
         join there as a new node"
    )]
    OtherCluster { own: String, found: String },
}

impl From<Box<tonic::Status>> for SessionEnd {
    fn from(status: Box<tonic::Status>) -> Self {
        match status.code() {
            Code::Unauthenticated | Code::PermissionDenied => Self::Denied(status.message().to_owned()),
            _ => Self::Status(status),
        }
    }
}

impl SessionEnd {
    /// Whether joining with a new invitation could help.
    pub(super) fn is_about_credentials(&self) -> bool {
        matches!(
            self,
            Self::Denied(_)
                | Self::Dial(DialError::Untrusted(TrustError::OtherAuthority { .. }))
                | Self::Refused(Refused { retry: false, .. })
        )
    }

    /// Names a refusal by either side, so that each kind is logged once.
    pub(super) fn refusal_kind(&self) -> Option<String> {
        match self {
            Self::Refused(refused) => Some(refused.reason.clone()),
            Self::Denied(message) => Some(message.clone()),
            Self::Dial(DialError::Untrusted(error)) => Some(format!("{:?}", std::mem::discriminant(error))),
            _ => None,
        }
    }
}
