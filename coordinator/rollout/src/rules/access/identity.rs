//! Who is behind a proof.

use rollcall_ident::{NodeId, PeerId, RequestId, UserName};

use crate::model::access::{AccessRejection, Grant, KeyHolder, LOCAL_PREFIX, Patterns, Proof, Role, SecurityMode};
use crate::model::answer::Rejection;
use crate::model::log::{Actor, Proposal, Stamp};
use crate::model::state::State;

const BEARER_PREFIX: &str = "key:";

/// A caller, as the state knows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Identity<'a> {
    /// The coordinator itself.
    Coordinator,
    /// A peer. It has the coordinator's rights.
    Peer(PeerId),
    /// A caller at the local socket, who is an admin.
    Local,
    /// An agent.
    Node(NodeId),
    /// A person.
    User {
        /// The person's name.
        name: &'a UserName,
        /// The current roles.
        grant: &'a Grant,
    },
    /// A program with a bearer key.
    Bearer {
        /// The key's name.
        name: &'a UserName,
        /// Its roles.
        grant: &'a Grant,
    },
    /// An unauthenticated caller of a cluster that is not yet secure.
    #[strum(serialize = "unauthenticated")]
    Claimed,
}

impl Identity<'_> {
    /// The kind of caller, in snake_case.
    #[must_use]
    pub fn kind(self) -> &'static str {
        self.into()
    }

    /// Checks that the caller has `role`. An unauthenticated caller passes, as in an open cluster.
    ///
    /// # Errors
    /// The rejection names the command that grants the role.
    pub fn require(self, role: Role) -> Result<(), Rejection> {
        let (caller, advice) = match self {
            Self::Coordinator | Self::Peer(_) | Self::Local | Self::Claimed => return Ok(()),
            Self::User { grant, .. } | Self::Bearer { grant, .. } if grant.has(role) => return Ok(()),
            Self::User { name, grant } => {
                (format!("{name} is {grant}"), format!("an admin can grant it: `{}`", role_command(name, grant, role)))
            }
            Self::Bearer { name, grant } => {
                let advice = match role {
                    Role::Viewer | Role::Operator if !grant.has(Role::Publisher) => {
                        "an admin can make another: `rollcall key create NAME --role operator`"
                    }
                    Role::Viewer | Role::Operator | Role::Publisher => {
                        "an admin can make another: `rollcall key create NAME --role operator,publisher --groups GROUPS`"
                    }
                    Role::Patcher => "an admin can make another: `rollcall key create NAME --role operator,patcher`",
                    Role::Approver | Role::Admin => "only a person can have that role: `rollcall login`",
                };
                (format!("key {name} is {grant}"), advice.to_owned())
            }
            Self::Node(_) => ("a node's key has no role".to_owned(), "use a person's key: `rollcall login`".to_owned()),
        };
        Err(AccessRejection::RoleMissing { role, caller, advice }.into())
    }

    /// The groups that the caller is limited to. Empty for a caller without a limit.
    #[must_use]
    pub fn limit(self) -> Patterns {
        match self {
            Self::User { grant, .. } | Self::Bearer { grant, .. } if !grant.groups.allow_all() => grant.groups.clone(),
            _ => Patterns::default(),
        }
    }

    /// The name that the audit trail shows in place of the `claimed` one.
    pub(crate) fn actor(self, claimed: &Actor) -> Option<Actor> {
        match self {
            Self::Coordinator | Self::Claimed => None,
            Self::Peer(_) | Self::Node(_) => Some(Actor::coordinator()),
            Self::Local => Some(Actor(format!("{LOCAL_PREFIX}{}", claimed.0))),
            Self::User { name, .. } => Some(Actor(name.to_string())),
            Self::Bearer { name, .. } => Some(Actor(format!("{BEARER_PREFIX}{name}"))),
        }
    }
}

/// The command that adds `role` and keeps the rest of `grant`, because `user role` replaces all of it.
fn role_command(name: &UserName, grant: &Grant, role: Role) -> String {
    if role == Role::Admin {
        return format!("rollcall user role {name} admin");
    }
    let kept: String =
        grant.roles.iter().filter(|kept| **kept != Role::Viewer).map(|kept| format!(" {kept}")).collect();
    let limit = if grant.groups.allow_all() { String::new() } else { format!(" --groups '{}'", grant.groups) };
    format!("rollcall user role {name}{kept} {role}{limit}")
}

/// The name under which the holder of a key gives commands. Peers and nodes give none of their own.
pub(crate) fn actor_of_holder(holder: &KeyHolder) -> Option<Actor> {
    match holder {
        KeyHolder::User(name) => Some(Actor(name.to_string())),
        KeyHolder::Bearer { name, .. } => Some(Actor(format!("{BEARER_PREFIX}{name}"))),
        KeyHolder::Peer(_) | KeyHolder::Node(_) => None,
    }
}

/// Whether two actors are one person. `ann`, `local:ann` and the claim `ann@laptop` are.
pub(crate) fn is_same_person(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|actor| actor.trim_start_matches(LOCAL_PREFIX));
    let is_user_of =
        |name: &str, actor: &str| actor.rsplit_once('@').is_some_and(|(user, _)| user.eq_ignore_ascii_case(name));
    one.eq_ignore_ascii_case(other) || is_user_of(one, other) || is_user_of(other, one)
}

impl State {
    /// Looks up the caller behind `proof`.
    ///
    /// # Errors
    /// The key is unknown, revoked, expired or suspended, or a secure cluster got no proof.
    pub fn identify(&self, proof: Proof, now: Stamp) -> Result<Identity<'_>, Rejection> {
        let access = self.access();
        let id = match proof {
            Proof::Local => return Ok(Identity::Local),
            Proof::Claimed if access.mode == SecurityMode::Secure => {
                return Err(AccessRejection::Unauthenticated.into());
            }
            Proof::Claimed => return Ok(Identity::Claimed),
            Proof::Key(id) | Proof::Bearer(id) => id,
        };
        // A public key sent as a bearer secret hashes to its key id, so the kind of proof must fit the holder.
        let found = match (proof, access.keys.get(&id).map(|key| &key.holder)) {
            (Proof::Key(_), Some(KeyHolder::Peer(peer))) => Ok(Identity::Peer(*peer)),
            (Proof::Key(_), Some(KeyHolder::Node(node))) => Ok(Identity::Node(*node)),
            (Proof::Key(_), Some(KeyHolder::User(name))) => match access.users.get(name) {
                Some(user) if !user.is_suspended => Ok(Identity::User { name, grant: &user.grant }),
                _ => Err(AccessRejection::UserSuspended(name.clone())),
            },
            (Proof::Bearer(_), Some(KeyHolder::Bearer { name, grant, expiry })) => match expiry {
                Some(expiry) if expiry.has_passed(now) => Err(AccessRejection::KeyExpired(name.clone())),
                _ => Ok(Identity::Bearer { name, grant }),
            },
            _ if access.revoked.contains_key(&id) => Err(AccessRejection::KeyRevoked),
            _ => Err(AccessRejection::UnknownKey),
        };
        Ok(found?)
    }

    /// Looks up the author of a proposal. A claim may not use a name that the audit trail shows for a proved caller.
    pub(crate) fn author_of(&self, proposal: &Proposal, now: Stamp) -> Result<Identity<'_>, Rejection> {
        let Some(proof) = proposal.proof() else { return Ok(Identity::Coordinator) };
        let identity = self.identify(proof, now)?;
        if identity == Identity::Claimed && self.access().mode == SecurityMode::Securing {
            let claim = &proposal.actor.0;
            let user = claim.parse().ok().and_then(|name| self.access().users.get(&name));
            let has_prefix = [BEARER_PREFIX, LOCAL_PREFIX].iter().any(|prefix| claim.starts_with(prefix));
            if has_prefix || user.is_some_and(|user| !user.keys.is_empty()) {
                return Err(AccessRejection::ActorNeedsKey(claim.clone()).into());
            }
        }
        Ok(identity)
    }

    /// The node that this caller's earlier request asked to remove or replace. A retry can no longer resolve its name.
    #[must_use]
    pub fn node_removed_for(&self, proof: Proof, claimed: &Actor, id: &RequestId) -> Option<NodeId> {
        let owner = self.identify(proof, self.now).ok()?.actor(claimed);
        let outcome = self.outcomes.get(owner.as_ref(), id, self.clock());
        outcome.map_or_else(|| self.legacy.requests.removed_node(id), |outcome| outcome.removed_node)
    }

    /// Whether the outcome of this caller's request is stored.
    #[must_use]
    pub fn has_outcome_of(&self, proof: Proof, claimed: &Actor, id: &RequestId) -> bool {
        let owner = self.identify(proof, self.now).map(|identity| identity.actor(claimed));
        owner.is_ok_and(|owner| self.outcomes.get(owner.as_ref(), id, self.clock()).is_some())
    }
}
