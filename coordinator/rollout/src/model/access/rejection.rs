//! Why a caller, an enrolment or a change of access is refused.

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, NodeId, NodeName, PeerId, RolloutId, UserName};

use super::{Patterns, Role};
use crate::model::answer::Reason;

const NEW_CREDENTIAL: &str = "A person needs `rollcall invite user NAME` from an admin, then `rollcall login`. A node needs \
                              `rollcall invite node` or `rollcall node replace NODE`, then `rollcall-node join`. A program \
                              needs `rollcall key create NAME`";

/// A [`Rejection`](crate::Rejection) of feature level 4. No message quotes input that could be a secret.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr, thiserror::Error)]
#[strum(serialize_all = "snake_case")]
#[allow(missing_docs, reason = "each message documents its variant and its fields")]
pub enum AccessRejection {
    #[error(
        "this cluster is secure, and the call has no credentials. {NEW_CREDENTIAL}. On a peer's machine, root may pass --local"
    )]
    Unauthenticated,
    #[error("this cluster does not know the caller's key. {NEW_CREDENTIAL}")]
    UnknownKey,
    #[error("the caller's key was revoked. {NEW_CREDENTIAL}")]
    KeyRevoked,
    #[error("bearer key {0} has expired; an admin can make another: `rollcall key create {0} --role ROLE`")]
    KeyExpired(UserName),
    #[error(
        "{0} is suspended since the cluster was recovered; on a peer's machine, run `sudo rollcall user confirm {0} --keep-key ID`"
    )]
    UserSuspended(UserName),
    #[error(
        "this needs an admin's credentials; run `rollcall login`, or use `sudo rollcall --local` on a peer's machine"
    )]
    CredentialRequired,
    #[error("the actor {0:?} is reserved for a caller with a key; run `rollcall login`, or give another `--actor`")]
    ActorNeedsKey(String),
    #[error(
        "node {0} has enrolled and must use its key; if its agent was downgraded, an admin can run `rollcall node allow-clear {0}`"
    )]
    NodeNeedsKey(NodeName),

    #[error("this needs the role {role}, and {caller}; {advice}")]
    RoleMissing { role: Role, caller: String, advice: String },
    #[error("this affects {affected}, and {caller}; an admin can allow more with `--groups` of `{command}`")]
    GroupNotAllowed { caller: String, affected: String, command: String },
    #[error(
        "{0} runs on a peer's machine, so only admins may change it or start its rollouts, and operators may only halt them; an admin can lift this with `rollcall group apply -f FILE --allow-operators`"
    )]
    GroupHostsPeer(GroupName),
    #[error("{0} requires approval, and only an admin may end that; keep `approval_required = true`, or ask an admin")]
    ApprovalNeedsAdmin(GroupName),
    #[error(
        "approval can't be switched off while {0} waits for it; run `rollcall rollout approve {0}` or `deny` first"
    )]
    ApprovalPending(RolloutId),
    #[error(
        "{actor} started {rollout}, promoted its release or changed its group; another person must run `rollcall rollout approve {rollout}`"
    )]
    ApprovalBySamePerson { rollout: RolloutId, actor: String },
    #[error("this works only through a peer's local socket; on a peer's machine, run it with `sudo rollcall --local`")]
    LocalOnly,
    #[error("only the coordinator itself may propose this command")]
    CoordinatorOnly,
    #[error("the caller's key does not belong to node {0}; each machine needs its own: `rollcall-node join`")]
    WrongNode(NodeId),
    #[error(
        "the invitation allows the names {allowed}, not {name}; change the agent's `name`, or use `rollcall invite node --names {name}`"
    )]
    NameNotInvited { name: NodeName, allowed: Patterns },
    #[error(
        "node {node} may join {allowed}, not {group}; take that service out of its config, or join again with `rollcall node replace {node} --groups '{allowed},{group}'`"
    )]
    GroupNotInvited { node: NodeName, group: GroupName, allowed: Patterns },

    #[error("this cluster has no such invitation, or it was revoked; an admin can make another: `{command}`")]
    UnknownInvitation { command: String },
    #[error("the invitation has expired; an admin can make another: `{command}`")]
    InvitationExpired { command: String },
    #[error("the invitation has no use left; an admin can make another: `{command}`")]
    InvitationUsed { command: String },
    #[error("the invitation is for {invitee}; an admin can make the right one: `{command}`")]
    WrongInvitation { invitee: String, command: String },
    #[error("this needs an invitation; an admin can make one: `{command}`")]
    InvitationRequired { command: String },
    #[error(
        "this name or id belongs to node {0}; choose another name, or take that node over with the invitation from `rollcall node replace {0}`. \
         On a copy of its disk, move the agent's data_dir aside instead"
    )]
    NodeExists(NodeName),
    #[error(
        "node {0} has enrolled with another key, so one of the two callers is not that node; on the real machine, join with the invitation from `rollcall node replace {0}`"
    )]
    SecondKey(NodeName),
    #[error(
        "peer {0} has another key; if that is lost, run `rollcall cluster remove-peer {0}` and join with an empty data folder"
    )]
    PeerHasKey(PeerId),
    #[error("this key or secret is already registered for another holder; make a new one")]
    KeyInUse,

    #[error(
        "this cluster is open and has no credentials; on a peer's machine, run `sudo rollcall cluster secure` first"
    )]
    ClusterOpen,
    #[error("this cluster is secure and serves no node without a key; upgrade the agent and run `rollcall-node join`")]
    ClusterSecure,
    #[error("security needs feature level 4; upgrade every peer, and see `rollcall cluster status`")]
    LevelTooLow,
    #[error(
        "peer {0} has no key and would be cut off; run `sudo rollcall-coordinator join` on its machine, or `rollcall cluster remove-peer {0}`"
    )]
    PeerWithoutKey(PeerId),
    #[error(
        "finishing would lock out {first} ({count} in all); `rollcall cluster status` lists what to do for each, and `--force` finishes anyway"
    )]
    CallersWithoutKey { first: String, count: u64 },
    #[error("the CA was replaced in the meantime; run the command again")]
    CaChanged,
    #[error("a peer's key is revoked with the peer: `rollcall cluster remove-peer {0}`")]
    KeyOfPeer(PeerId),
    #[error("there is no user {0}; `rollcall user list` lists them, `rollcall invite user {0} --role ROLE` adds one")]
    UnknownUser(UserName),
    #[error(
        "user {0} exists with other roles; leave out `--role` and `--groups`, or run `rollcall user role {0} ROLE` first"
    )]
    UserExists(UserName),
    #[error("there is a bearer key {0} already; choose another name, or run `rollcall key revoke {0}` first")]
    KeyNameTaken(UserName),
    #[error("no key has this id or name; `rollcall key list` lists them")]
    NoSuchKey,
    #[error("no invitation has this id; `rollcall invite list` lists them")]
    NoSuchInvitation,
    #[error("the id is too short to be unique; give all 16 digits")]
    AmbiguousId,
    #[error("{field}: {problem}")]
    InvalidArgument { field: String, problem: Reason },
    #[error("the limit of {limit} {what} is reached; remove some with `{command}`")]
    LimitReached { what: String, limit: u64, command: String },
}
