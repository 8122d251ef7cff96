//! People, keys, invitations, contexts and the cluster's security. No view contains a secret.

use rollcall_proto::v1;
use rollcall_tls::InvitationKind;
use serde::Serialize;

use super::common::{empty_as_none, time};
use crate::input::contexts::{Context, user_of};

/// What a person or a key may do.
#[derive(Debug, Serialize)]
pub struct GrantView {
    pub roles: Vec<String>,
    /// Patterns. Empty means all groups.
    pub groups: Vec<String>,
}

/// The caller, as the cluster sees it.
#[derive(Debug, Serialize)]
pub struct CallerView {
    pub kind: String,
    pub name: Option<String>,
    #[serde(flatten)]
    pub grant: GrantView,
    pub key_id: Option<String>,
    pub expires_at: Option<String>,
    pub cluster_id: Option<String>,
    pub context: Option<String>,
}

/// A new invitation or bearer key.
#[derive(Debug, Serialize)]
pub struct SecretView {
    pub revision: u64,
    pub id: String,
    pub kind: &'static str,
    /// `None` for a bearer key.
    pub uses: Option<u32>,
    pub expires_at: Option<String>,
    /// The file that holds the secret.
    pub file: Option<String>,
}

/// An invitation.
#[derive(Debug, Serialize)]
pub struct InvitationView {
    pub id: String,
    pub kind: String,
    /// The person, the name patterns, or the node to replace.
    pub subject: Option<String>,
    #[serde(flatten)]
    pub grant: GrantView,
    pub uses_left: u32,
    pub expires_at: Option<String>,
    pub invited_by: Option<String>,
}

/// A registered key.
#[derive(Debug, Serialize)]
pub struct KeyView {
    pub id: String,
    pub kind: String,
    pub name: String,
    #[serde(flatten)]
    pub grant: GrantView,
    pub invited_by: Option<String>,
    pub created_at: Option<String>,
    pub expires_at: Option<String>,
}

/// A person.
#[derive(Debug, Serialize)]
pub struct UserView {
    pub name: String,
    #[serde(flatten)]
    pub grant: GrantView,
    pub key_count: u32,
    pub suspended: bool,
}

/// The logins on this machine.
#[derive(Debug, Serialize)]
pub struct ContextsView {
    pub items: Vec<ContextView>,
}

/// One login. The optional fields are `None` if its certificate is damaged.
#[derive(Debug, Serialize)]
pub struct ContextView {
    pub name: String,
    pub current: bool,
    pub user: Option<String>,
    pub cluster_id: Option<String>,
    pub endpoints: Vec<String>,
    pub expires_at: Option<String>,
    pub folder: String,
}

/// The CA, and the callers that lack a key or the current CA. Each list holds at most 1,000.
#[derive(Debug, Serialize)]
pub struct SecurityView {
    /// `open`, `securing` or `secure`.
    pub mode: String,
    pub ca_certificate: Option<String>,
    pub ca_expires_at: Option<String>,
    pub without_key: Vec<PendingView>,
    pub without_key_count: u32,
    pub on_old_ca: Vec<PendingView>,
    pub on_old_ca_count: u32,
}

/// A caller that needs an operator's attention.
#[derive(Debug, Serialize)]
pub struct PendingView {
    pub kind: String,
    pub name: String,
    pub advice: String,
}

impl From<Option<v1::Grant>> for GrantView {
    fn from(grant: Option<v1::Grant>) -> Self {
        let v1::Grant { roles, groups } = grant.unwrap_or_default();
        Self { roles, groups }
    }
}

impl CallerView {
    pub fn new(caller: v1::WhoAmIResponse, context: Option<&Context>) -> Self {
        Self {
            kind: caller.kind,
            name: empty_as_none(caller.name),
            grant: caller.grant.into(),
            key_id: empty_as_none(caller.key_id),
            expires_at: time(caller.expires_at.as_ref()),
            cluster_id: empty_as_none(caller.cluster_id),
            context: context.map(|context| context.name.to_string()),
        }
    }
}

impl SecretView {
    pub fn new(kind: InvitationKind, uses: Option<u32>, answer: &v1::SecretRegistered, file: Option<String>) -> Self {
        let kind = if kind == InvitationKind::Key { "bearer" } else { kind.name() };
        Self {
            revision: answer.revision,
            id: answer.id.clone(),
            kind,
            uses,
            expires_at: time(answer.expires_at.as_ref()),
            file,
        }
    }
}

impl From<v1::Invitation> for InvitationView {
    fn from(invitation: v1::Invitation) -> Self {
        Self {
            id: invitation.id,
            kind: invitation.kind,
            subject: empty_as_none(invitation.subject),
            grant: invitation.grant.into(),
            uses_left: invitation.uses_left,
            expires_at: time(invitation.expires_at.as_ref()),
            invited_by: empty_as_none(invitation.invited_by),
        }
    }
}

impl From<v1::Key> for KeyView {
    fn from(key: v1::Key) -> Self {
        Self {
            id: key.id,
            kind: key.kind,
            name: key.name,
            grant: key.grant.into(),
            invited_by: empty_as_none(key.invited_by),
            created_at: time(key.created_at.as_ref()),
            expires_at: time(key.expires_at.as_ref()),
        }
    }
}

impl From<v1::User> for UserView {
    fn from(user: v1::User) -> Self {
        Self { name: user.name, grant: user.grant.into(), key_count: user.keys, suspended: user.suspended }
    }
}

impl ContextView {
    pub fn new(context: &Context, current: bool) -> Self {
        let certificate = context.certificate();
        let seconds = certificate.as_ref().map(|certificate| certificate.not_after.as_secs().cast_signed());
        Self {
            name: context.name.to_string(),
            current,
            user: certificate.as_ref().and_then(user_of),
            cluster_id: certificate.and_then(|certificate| Some(certificate.subject?.cluster)),
            endpoints: context.endpoints().iter().map(ToString::to_string).collect(),
            expires_at: time(seconds.map(|seconds| prost_types::Timestamp { seconds, nanos: 0 }).as_ref()),
            folder: context.folder.path().display().to_string(),
        }
    }
}

impl From<v1::SecurityStatus> for SecurityView {
    fn from(status: v1::SecurityStatus) -> Self {
        let pending = |v1::PendingCaller { kind, name, advice }| PendingView { kind, name, advice };
        Self {
            mode: status.mode,
            ca_certificate: empty_as_none(status.ca_certificate),
            ca_expires_at: time(status.ca_expires_at.as_ref()),
            without_key: status.without_key.into_iter().map(pending).collect(),
            without_key_count: status.without_key_total,
            on_old_ca: status.on_old_ca.into_iter().map(pending).collect(),
            on_old_ca_count: status.on_old_ca_total,
        }
    }
}
