//! Why the release store refuses a command.

use bincode::{Decode, Encode};
use rollcall_ident::{Digest, GroupName, ReleaseIdent, RolloutId};

use super::{Need, Size};

/// A [`Rejection`](crate::Rejection) that concerns a stored release.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr, thiserror::Error)]
#[strum(serialize_all = "snake_case")]
#[allow(missing_docs, reason = "each message documents its variant and its fields")]
pub enum StoreRejection {
    #[error("the release store needs feature level 6; upgrade every peer, and see `rollcall cluster status`")]
    LevelTooLow,
    #[error("{0} is stored already")]
    AlreadyStored(ReleaseIdent),
    #[error("{0} is stored with other contents; an ident never changes, so give the release a new timestamp")]
    IdentTaken(ReleaseIdent),
    #[error(
        "{0} was stored as another archive before its removal; an ident never changes, so give the release a new timestamp"
    )]
    #[strum(serialize = "ident_taken")]
    IdentWasTaken(ReleaseIdent),
    #[error(
        "the archive has {size}, and the limit is {limit}; serve it by `https://`, or an admin can raise the limit: `rollcall package limits --max-release SIZE`"
    )]
    ReleaseTooLarge { size: Size, limit: Size },
    #[error(
        "the archive has {size}, and only {free} of the store's {quota} are free; make room with `rollcall package remove IDENT` for a release that `rollcall package list --stored` shows as not needed, or an admin can raise the quota: `rollcall package limits --quota SIZE`"
    )]
    QuotaExceeded { size: Size, free: Size, quota: Size },
    #[error("the store has its limit of {0} releases; remove some with `rollcall package remove IDENT`")]
    TooManyReleases(u64),
    #[error(
        "{0} is not stored; `rollcall package list --stored` shows what is, and `rollcall package upload` adds a release"
    )]
    NotStored(ReleaseIdent),
    #[error("{release} is still needed: {need}; `rollcall package list --stored` shows all that needs it")]
    ReleaseNeeded { release: ReleaseIdent, need: Need },
    #[error(
        "{release} is stored with the BLAKE3 digest {stored}, not {given}; leave out the digest to use the stored one"
    )]
    #[strum(serialize = "digest_differs")]
    OtherDigest { release: ReleaseIdent, stored: Digest, given: Digest },
    #[error("{release} was uploaded with a key that does not cover {group}; upload it again with a new timestamp")]
    UploadedForOthers { release: ReleaseIdent, group: GroupName },
    #[error(
        "{group} requires approval and already uses {release}, so this archive would run without one; give the release a new timestamp"
    )]
    UploadAfterApproval { release: ReleaseIdent, group: GroupName },
    #[error("{actor} uploaded the release of {rollout}; another person must run `rollcall rollout approve {rollout}`")]
    #[strum(serialize = "approval_by_same_person")]
    ApprovalByUploader { rollout: RolloutId, actor: String },
    #[error("{0} must be at least 1")]
    #[strum(serialize = "invalid_argument")]
    LimitIsZero(String),
}
