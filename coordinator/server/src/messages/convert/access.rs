//! Grants, invitations, keys and people.

use rollcall_ident::{KeyId, SecretHash, UserName};
use rollcall_proto::v1;
use rollcall_rollout::{Access, Grant, Invitation, Invitee, Key, KeyHolder, Patterns, PendingCaller, User};

use super::{FieldError, required, timestamp};

/// Parses a SHA-256 hash.
pub fn parse_hash(field: &str, bytes: &[u8]) -> Result<[u8; 32], FieldError> {
    bytes.try_into().map_err(|_| FieldError::new(field, "must be the 32 bytes of the secret's SHA-256"))
}

/// Parses name patterns.
pub fn parse_patterns(field: &str, texts: &[String]) -> Result<Patterns, FieldError> {
    texts.iter().map(|text| required(field, text)).collect::<Result<_, _>>().map(Patterns)
}

/// Parses roles and their group limit. An absent grant has neither.
pub fn parse_grant(grant: Option<v1::Grant>) -> Result<Grant, FieldError> {
    let v1::Grant { roles, groups } = grant.unwrap_or_default();
    let roles = roles.iter().map(|role| role.trim().parse()).collect::<Result<_, _>>();
    let roles = roles.map_err(|_| {
        FieldError::new("roles", "the roles are viewer, operator, patcher, publisher, approver and admin")
    })?;
    Ok(Grant { roles, groups: parse_patterns("groups", &groups)? })
}

/// Converts roles and their group limit.
pub fn grant(grant: &Grant) -> v1::Grant {
    v1::Grant { roles: grant.roles.iter().map(ToString::to_string).collect(), ..group_limit(&grant.groups) }
}

fn group_limit(groups: &Patterns) -> v1::Grant {
    v1::Grant { roles: Vec::new(), groups: groups.0.iter().map(ToString::to_string).collect() }
}

/// Converts an invitation.
pub fn invitation(access: &Access, id: &SecretHash, invitation: &Invitation) -> v1::Invitation {
    let (subject, grant) = match &invitation.invitee {
        Invitee::Node { names, groups } => (names.to_string(), Some(group_limit(groups))),
        Invitee::Replacement { node, groups } => (access.name_of(&KeyHolder::Node(*node)), Some(group_limit(groups))),
        Invitee::RestoredNodes => ("restored nodes".to_owned(), None),
        Invitee::PeerOfReplacement(node) => (access.name_of(&KeyHolder::Node(*node)), None),
        Invitee::Peer => (String::new(), None),
        Invitee::User { name, .. } => (name.to_string(), access.users.get(name).map(|user| grant(&user.grant))),
    };
    v1::Invitation {
        id: id.to_string(),
        kind: invitation.invitee.kind().to_owned(),
        subject,
        grant,
        uses_left: invitation.uses_left,
        expires_at: Some(timestamp(invitation.expiry.0.wall_time)),
        invited_by: invitation.invited_by.0.clone(),
    }
}

/// Converts a key, with what its holder may do.
pub fn key(access: &Access, id: &KeyId, key: &Key) -> v1::Key {
    let (grant, expiry) = match &key.holder {
        KeyHolder::Peer(_) => (None, None),
        KeyHolder::Node(node) => (access.nodes.get(node).map(|node| group_limit(&node.groups)), None),
        KeyHolder::User(name) => (access.users.get(name).map(|user| grant(&user.grant)), None),
        KeyHolder::Bearer { grant: own, expiry, .. } => (Some(grant(own)), *expiry),
    };
    v1::Key {
        id: id.to_string(),
        kind: key.holder.kind().to_owned(),
        name: access.name_of(&key.holder),
        grant,
        invited_by: key.invited_by.0.clone(),
        created_at: Some(timestamp(key.created_at)),
        expires_at: expiry.map(|expiry| timestamp(expiry.0.wall_time)),
    }
}

/// Converts a person.
pub fn user(name: &UserName, user: &User) -> v1::User {
    v1::User {
        name: name.to_string(),
        grant: Some(grant(&user.grant)),
        keys: u32::try_from(user.keys.len()).unwrap_or(u32::MAX),
        suspended: user.is_suspended,
    }
}

/// Converts a caller that needs a key or the current CA.
pub fn pending_caller(PendingCaller { kind, name, advice }: PendingCaller) -> v1::PendingCaller {
    v1::PendingCaller { kind: kind.to_owned(), name, advice }
}

/// Parses the page token of a list of hashes, which is the last id shown. Returns the greatest hash with that id.
pub fn parse_id_token(token: &str) -> Result<Option<[u8; 32]>, FieldError> {
    if token.is_empty() {
        return Ok(None);
    }
    let id = u64::from_str_radix(token, 16);
    let id = id.map_err(|_| FieldError::new("page_token", "not a token of this list; begin again without one"))?;
    let mut hash = [u8::MAX; 32];
    hash[..8].copy_from_slice(&id.to_be_bytes());
    Ok(Some(hash))
}
