//! What callers read from a rejection of any kind: its name, and the reason inside it.

use super::Rejection;
use crate::model::access::AccessRejection;
use crate::model::answer::Reason;

impl Rejection {
    pub(crate) fn reason_mut(&mut self) -> Option<&mut Reason> {
        match self {
            Self::AlreadySo(reason)
            | Self::InvalidGroup { problem: reason, .. }
            | Self::Quarantined { reason, .. }
            | Self::InventoryMismatch { problem: reason, .. }
            | Self::NothingToUndo { problem: reason, .. }
            | Self::InvalidTime { problem: reason, .. }
            | Self::NotInThisState { instead: reason, .. }
            | Self::CauseHolds { instead: reason, .. }
            | Self::Access(AccessRejection::InvalidArgument { problem: reason, .. }) => Some(reason),
            _ => None,
        }
    }

    /// The name of the reason, in snake_case: the contract of the API.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::NotGrantable(waiting_on) => waiting_on.name(),
            Self::Access(rejection) => rejection.into(),
            Self::Maintenance(rejection) => rejection.into(),
            Self::Store(rejection) => rejection.into(),
            Self::Assignment(rejection) => rejection.into(),
            Self::Notify(rejection) => rejection.into(),
            Self::Task(rejection) => rejection.into(),
            Self::Schedule(rejection) => rejection.into(),
            Self::Alerts(rejection) => rejection.into(),
            other => other.into(),
        }
    }
}
