//! Converts errors and rejections to gRPC statuses. The reason in `google.rpc.ErrorInfo` is part of the API.

use std::collections::HashMap;
use std::time::Duration;

use rollcall_rollout::{
    AccessRejection, AlertRejection, NotifyRejection, Rejection, ScheduleRejection, StoreRejection, TaskRejection,
};
use rollcall_tls::secret_input::redact;
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt as _};

use super::FieldError;
use super::field_names::with_field_names;
use crate::consensus::raft::{ExportError, MembershipError, NotProposed, ProposeError, ReadError};
use crate::consensus::storage::HistoryError;

/// The domain of every reason.
const DOMAIN: &str = "rollcall";

/// The suggested delay before a retry. Most causes of `UNAVAILABLE` end with the next election.
const RETRY_AFTER: Duration = Duration::from_millis(500);

/// A status with its reason.
pub fn problem(code: Code, reason: &str, message: impl Into<String>) -> Status {
    let details = ErrorDetails::with_error_info(reason, DOMAIN, HashMap::new());
    for_programs_and_people(code, &redact(&message.into()), details)
}

/// The message names the fields of the request. If `text` names flags, the CLI and the page find it in `LocalizedMessage`.
fn for_programs_and_people(code: Code, text: &str, mut details: ErrorDetails) -> Status {
    let message = with_field_names(text);
    if message != text {
        details.set_localized_message("en", text);
    }
    Status::with_error_details(code, message, details)
}

/// The wording of a refusal that names flags.
pub fn for_people(status: &Status) -> String {
    status.get_details_localized_message().map_or_else(|| status.message().to_owned(), |it| it.message)
}

/// A temporary failure that the client may retry.
pub fn retry_later(reason: &str, message: impl Into<String>) -> Status {
    let mut details = ErrorDetails::with_error_info(reason, DOMAIN, HashMap::new());
    details.set_retry_info(Some(RETRY_AFTER));
    Status::with_error_details(Code::Unavailable, message, details)
}

/// The object does not exist.
pub fn not_found(reason: &str, message: impl Into<String>) -> Status {
    problem(Code::NotFound, reason, message)
}

/// The peer belongs to no cluster. The advice names the commands that this peer accepts.
pub fn not_initialized(peer: &crate::consensus::raft::Peer) -> Status {
    let address = peer.address();
    let advice = if peer.security().adopts_from_network() {
        format!(
            "`rollcall cluster init` makes one of it, and `rollcall cluster add-peer {address}` takes it into another"
        )
    } else {
        "on its machine, `sudo rollcall-coordinator init` makes one, and `sudo rollcall-coordinator join` joins another"
            .to_owned()
    };
    let message = format!("the peer at {address} belongs to no cluster yet: {advice}");
    problem(Code::FailedPrecondition, "not_initialized", message)
}

impl From<FieldError> for Status {
    fn from(error: FieldError) -> Self {
        let mut details = ErrorDetails::with_bad_request_violation(&error.field, &error.problem);
        let field = HashMap::from([("field".to_owned(), error.field.clone())]);
        details.set_error_info("invalid_argument", DOMAIN, field);
        Self::with_error_details(Code::InvalidArgument, error.to_string(), details)
    }
}

/// The status for a rejection by the state machine.
pub fn refused(rejection: &Rejection) -> Status {
    let code = match rejection {
        Rejection::UnknownPeer(_)
        | Rejection::UnknownGroup(_)
        | Rejection::UnknownChannel(_)
        | Rejection::UnknownRollout(_)
        | Rejection::UnknownNode(_)
        | Rejection::NotInChannel { .. }
        | Rejection::NoSuchStep { .. }
        | Rejection::NotAMember { .. }
        | Rejection::NotInQuarantine(_)
        | Rejection::UnknownWindow { .. }
        | Rejection::UnknownFreeze(_)
        | Rejection::UnknownConfig { .. } => Code::NotFound,
        Rejection::AlreadyInitialized(_)
        | Rejection::PeerAddressTaken { .. }
        | Rejection::AlreadySo(_)
        | Rejection::AlreadyGoingThere { .. }
        | Rejection::NameTaken { .. } => Code::AlreadyExists,
        Rejection::InvalidGroup { .. }
        | Rejection::InvalidTime { .. }
        | Rejection::OtherPackage { .. }
        | Rejection::ReplacedByItself(_)
        | Rejection::RequestIdReused(_) => Code::InvalidArgument,
        Rejection::Access(rejection) => access_code(rejection),
        Rejection::Maintenance(_) | Rejection::Assignment(_) => Code::FailedPrecondition,
        Rejection::Task(rejection) => task_code(rejection),
        Rejection::Schedule(rejection) => schedule_code(rejection),
        Rejection::Store(rejection) => store_code(rejection),
        Rejection::Notify(NotifyRejection::LevelTooLow) => Code::FailedPrecondition,
        Rejection::Notify(NotifyRejection::ReceiverExists(_)) => Code::AlreadyExists,
        Rejection::Notify(NotifyRejection::UnknownReceiver(_)) => Code::NotFound,
        Rejection::Notify(NotifyRejection::TooManyReceivers) => Code::ResourceExhausted,
        Rejection::Alerts(AlertRejection::AlertmanagerMissing) => Code::FailedPrecondition,
        Rejection::Alerts(AlertRejection::GraceTooLong { .. } | AlertRejection::ReasonMissing) => Code::InvalidArgument,
        Rejection::Alerts(AlertRejection::SilenceNeedsAdmin(_)) => Code::PermissionDenied,
        Rejection::Alerts(AlertRejection::TooManyPassed(_)) => Code::ResourceExhausted,
        Rejection::RevisionMoved { .. } => Code::Aborted,
        Rejection::Busy { .. } => Code::ResourceExhausted,
        Rejection::GroupBusy { .. }
        | Rejection::GroupHasMembers { .. }
        | Rejection::ChannelInUse { .. }
        | Rejection::DigestDiffers { .. }
        | Rejection::RolloutEnded { .. }
        | Rejection::NotInThisState { .. }
        | Rejection::CauseHolds { .. }
        | Rejection::NodePresent(_)
        | Rejection::TokenPastCommitPoint { .. }
        | Rejection::NotGrantable(_)
        | Rejection::IdentityInUse { .. }
        | Rejection::NodeRemoved(_)
        | Rejection::StaleSession { .. }
        | Rejection::StaleFence { .. }
        | Rejection::NotInThisPhase { .. }
        | Rejection::NotTheTarget { .. }
        | Rejection::Quarantined { .. }
        | Rejection::InventoryMismatch { .. }
        | Rejection::LabelMissing { .. }
        | Rejection::NothingToUndo { .. }
        | Rejection::RollbackForbidden { .. }
        | Rejection::WayBackForbidden { .. }
        | Rejection::ApprovalBySamePerson { .. }
        | Rejection::NotManual { .. }
        | Rejection::NoToken(_)
        | Rejection::RevokeNeedsForce { .. }
        | Rejection::RequestTooOld { .. }
        | Rejection::NotSettled(_)
        | Rejection::PeerLacksLevel { .. }
        | Rejection::StepNotSkippable { .. } => Code::FailedPrecondition,
    };
    let mut details = ErrorDetails::with_error_info(rejection.name(), DOMAIN, HashMap::new());
    if let Rejection::Busy { retry_after } = rejection {
        details.set_retry_info(Some(Duration::from_millis(retry_after.0)));
    }
    if let Rejection::RequestTooOld { leader_time, .. } = rejection {
        // A client whose clock is behind can make a valid id with this time.
        details.set_error_info(rejection.name(), DOMAIN, [("leader_time_ms".to_owned(), leader_time.0.to_string())]);
    }
    if let Rejection::InvalidGroup { field, problem, .. }
    | Rejection::InvalidTime { field, problem }
    | Rejection::Access(AccessRejection::InvalidArgument { field, problem }) = rejection
    {
        details.add_bad_request_violation(field, problem.to_string());
    }
    for_programs_and_people(code, &rejection.to_string(), details)
}

fn schedule_code(rejection: &ScheduleRejection) -> Code {
    match rejection {
        ScheduleRejection::UnknownSchedule(_) => Code::NotFound,
        ScheduleRejection::InvalidSchedule { .. } => Code::InvalidArgument,
        ScheduleRejection::KeyExpires(_) => Code::PermissionDenied,
        ScheduleRejection::TooManySchedules
        | ScheduleRejection::OccurrenceRunning(_)
        | ScheduleRejection::ScheduleHalted(_)
        | ScheduleRejection::FollowCycle(_)
        | ScheduleRejection::FollowerEmptied { .. }
        | ScheduleRejection::ScheduleFollowed { .. }
        | ScheduleRejection::FollowerTooOld(_)
        | ScheduleRejection::UpgradeNeedsPerson(_) => Code::FailedPrecondition,
        ScheduleRejection::OccurrenceChanged => Code::Aborted,
    }
}

fn task_code(rejection: &TaskRejection) -> Code {
    match rejection {
        TaskRejection::NoMachine | TaskRejection::NotSuspect { .. } => Code::NotFound,
        TaskRejection::TooManyTasks { .. } => Code::ResourceExhausted,
        TaskRejection::DrainOfSeveral | TaskRejection::NotAPatch { .. } => Code::InvalidArgument,
        TaskRejection::MachineNeedsAdmin { .. } | TaskRejection::RollbackNeedsAdmin { .. } => Code::PermissionDenied,
        TaskRejection::DrainNeedsAgent(_)
        | TaskRejection::PatchUnderWay { .. }
        | TaskRejection::NotForTasks { .. }
        | TaskRejection::PatchStillRuns(_)
        | TaskRejection::NotChangedByPatch { .. }
        | TaskRejection::RollbackUnderWay { .. } => Code::FailedPrecondition,
    }
}

fn store_code(rejection: &StoreRejection) -> Code {
    match rejection {
        StoreRejection::AlreadyStored(_) => Code::AlreadyExists,
        StoreRejection::NotStored(_) => Code::NotFound,
        StoreRejection::LimitIsZero(_) => Code::InvalidArgument,
        StoreRejection::ReleaseTooLarge { .. }
        | StoreRejection::QuotaExceeded { .. }
        | StoreRejection::TooManyReleases(_) => Code::ResourceExhausted,
        StoreRejection::LevelTooLow
        | StoreRejection::IdentTaken(_)
        | StoreRejection::IdentWasTaken(_)
        | StoreRejection::ReleaseNeeded { .. }
        | StoreRejection::OtherDigest { .. }
        | StoreRejection::UploadedForOthers { .. }
        | StoreRejection::UploadAfterApproval { .. }
        | StoreRejection::ApprovalByUploader { .. } => Code::FailedPrecondition,
    }
}

fn access_code(rejection: &AccessRejection) -> Code {
    match rejection {
        AccessRejection::Unauthenticated
        | AccessRejection::UnknownKey
        | AccessRejection::KeyRevoked
        | AccessRejection::KeyExpired(_)
        | AccessRejection::UserSuspended(_)
        | AccessRejection::CredentialRequired
        | AccessRejection::ActorNeedsKey(_)
        | AccessRejection::NodeNeedsKey(_)
        | AccessRejection::UnknownInvitation { .. }
        | AccessRejection::InvitationExpired { .. }
        | AccessRejection::InvitationUsed { .. }
        | AccessRejection::InvitationRequired { .. } => Code::Unauthenticated,
        AccessRejection::RoleMissing { .. }
        | AccessRejection::GroupNotAllowed { .. }
        | AccessRejection::GroupHostsPeer(_)
        | AccessRejection::ApprovalNeedsAdmin(_)
        | AccessRejection::LocalOnly
        | AccessRejection::CoordinatorOnly
        | AccessRejection::WrongNode(_)
        | AccessRejection::NameNotInvited { .. }
        | AccessRejection::GroupNotInvited { .. }
        | AccessRejection::WrongInvitation { .. }
        | AccessRejection::SecondKey(_) => Code::PermissionDenied,
        AccessRejection::NodeExists(_)
        | AccessRejection::PeerHasKey(_)
        | AccessRejection::KeyInUse
        | AccessRejection::UserExists(_)
        | AccessRejection::KeyNameTaken(_) => Code::AlreadyExists,
        AccessRejection::ApprovalPending(_)
        | AccessRejection::ApprovalBySamePerson { .. }
        | AccessRejection::ClusterOpen
        | AccessRejection::ClusterSecure
        | AccessRejection::LevelTooLow
        | AccessRejection::PeerWithoutKey(_)
        | AccessRejection::CallersWithoutKey { .. }
        | AccessRejection::KeyOfPeer(_) => Code::FailedPrecondition,
        AccessRejection::CaChanged => Code::Aborted,
        AccessRejection::UnknownUser(_) | AccessRejection::NoSuchKey | AccessRejection::NoSuchInvitation => {
            Code::NotFound
        }
        AccessRejection::AmbiguousId | AccessRejection::InvalidArgument { .. } => Code::InvalidArgument,
        AccessRejection::LimitReached { .. } => Code::ResourceExhausted,
    }
}

/// The write may or may not have taken effect. Clients don't retry it automatically.
pub fn unknown_outcome(message: String) -> Status {
    problem(Code::Unknown, "unknown", message)
}

/// The status for a write that got no outcome.
pub fn not_proposed(error: &ProposeError) -> Status {
    let message = error.to_string();
    match error {
        ProposeError::Unknown { .. } => unknown_outcome(message),
        ProposeError::NotProposed { reason } => match reason {
            NotProposed::NoLeader => retry_later("no_leader", message),
            NotProposed::LevelTooLow(_) => retry_later("level_too_low", message),
            NotProposed::TooLarge { .. } => problem(Code::ResourceExhausted, "too_large", message),
            NotProposed::NotLeader { .. }
            | NotProposed::HandingOver
            | NotProposed::QuorumLost
            | NotProposed::LeaderUnreachable { .. }
            | NotProposed::Overloaded { .. }
            | NotProposed::Stopping => retry_later("not_proposed", message),
        },
    }
}

/// The status for a failed read.
pub fn not_read(error: &ReadError) -> Status {
    let reason = match error {
        ReadError::NoLeader => "no_leader",
        ReadError::NotConfirmed { .. } => "not_confirmed",
        ReadError::Behind { .. } => "behind",
        ReadError::TimedOut => "timed_out",
        ReadError::Stopping => "stopping",
    };
    retry_later(reason, error.to_string())
}

/// The status for a failed snapshot export.
pub fn not_exported(error: &ExportError) -> Status {
    match error {
        ExportError::Busy => retry_later("busy", error.to_string()),
        ExportError::HistoryBehind { .. } => retry_later("behind", error.to_string()),
        ExportError::Io(_) => Status::internal(format!("the snapshot can't be written: {error}")),
    }
}

/// The status for a failed membership change.
pub fn not_changed(error: &MembershipError) -> Status {
    let message = error.to_string();
    let (code, reason) = match error {
        MembershipError::AlreadyInitialised { .. } => (Code::FailedPrecondition, "already_initialized"),
        MembershipError::Blank => (Code::FailedPrecondition, "not_initialized"),
        MembershipError::OtherCluster { .. } => (Code::FailedPrecondition, "other_cluster"),
        MembershipError::WasRemoved { .. } => (Code::FailedPrecondition, "peer_was_removed"),
        MembershipError::LostDisk { .. } => (Code::FailedPrecondition, "peer_lost_its_disk"),
        MembershipError::Unreachable { .. } => (Code::FailedPrecondition, "peer_unreachable"),
        MembershipError::TooOld { .. } => (Code::FailedPrecondition, "peer_too_old"),
        MembershipError::BadAddress { .. } => (Code::InvalidArgument, "bad_address"),
        MembershipError::NoSuchPeer { .. } => (Code::NotFound, "unknown_peer"),
        MembershipError::LastVoter { .. } => (Code::FailedPrecondition, "last_voter"),
        MembershipError::WouldLoseQuorum { .. } => (Code::FailedPrecondition, "would_lose_quorum"),
        MembershipError::TwoProcesses { .. } => (Code::FailedPrecondition, "two_processes"),
        MembershipError::CantLead { .. } => (Code::FailedPrecondition, "cant_lead"),
        MembershipError::Refused { .. } => (Code::FailedPrecondition, "refused"),
        MembershipError::NotLeading { .. } => return retry_later("not_leading", message),
        MembershipError::InProgress => return retry_later("in_progress", message),
        MembershipError::Unfinished { .. } => return retry_later("unfinished", message),
    };
    problem(code, reason, message)
}

/// The status for events that are compacted or unavailable.
pub fn compacted(error: &HistoryError) -> Status {
    match error {
        HistoryError::Compacted { floor } => {
            let metadata = HashMap::from([("floor_revision".to_owned(), floor.to_string())]);
            let details = ErrorDetails::with_error_info("compacted", DOMAIN, metadata);
            let message =
                format!("events up to revision {floor} aren't kept any more; begin again at since_revision {floor}");
            Status::with_error_details(Code::OutOfRange, message, details)
        }
        HistoryError::Unavailable { .. } => retry_later("history_unavailable", error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use rollcall_ident::{Millis, RequestId, WallTime};

    use super::*;

    #[test]
    fn refusal_names_the_field_and_keeps_the_flag_for_people() {
        let status = refused(&ScheduleRejection::KeyExpires("ci".parse().unwrap()).into());
        assert!(status.message().ends_with("a key without `ttl_ms`"), "{status}");
        assert!(for_people(&status).ends_with("a key without `--ttl`"));
    }

    #[test]
    fn refused_request_ids_carry_what_a_retry_needs() {
        let busy = refused(&Rejection::Busy { retry_after: Millis(3000) });
        assert_eq!((busy.code(), &*busy.get_details_error_info().unwrap().reason), (Code::ResourceExhausted, "busy"));
        assert_eq!(busy.get_details_retry_info().unwrap().retry_delay, Some(Duration::from_secs(3)));
        let old =
            refused(&Rejection::RequestTooOld { id: RequestId::timed(WallTime(1), 1), leader_time: WallTime(700_000) });
        let info = old.get_details_error_info().unwrap();
        assert_eq!((old.code(), &*info.reason), (Code::FailedPrecondition, "request_too_old"));
        assert_eq!(info.metadata["leader_time_ms"], "700000");
    }
}
