//! Tokens, which allow nodes to be down.

use rollcall_proto::{ShortName as _, v1};
use serde::Serialize;

use super::common::{cluster_ms, empty_as_none, wall};

/// A token with its holder, age and next deadline.
#[derive(Debug, Serialize)]
pub struct TokenView {
    pub node_id: String,
    pub node_name: String,
    pub group: String,
    pub rollout_id: Option<String>,
    pub fence: u64,
    pub phase: String,
    pub granted_at: Option<String>,
    pub granted_at_cluster_ms: Option<u64>,
    pub held_ms: Option<u64>,
    pub next_deadline: Option<String>,
    pub next_deadline_in_ms: Option<u64>,
    /// Set for a turn of `rollcall-node lock`. `group` then lists all groups of the node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lock: Option<LockView>,
}

/// What only a lock has.
#[derive(Debug, Serialize)]
pub struct LockView {
    pub purpose: String,
    pub requested_at: Option<String>,
    pub waiting_on: String,
    pub overdue: bool,
}

/// The result of revoking a token.
#[derive(Debug, Serialize)]
pub struct RevokedView {
    pub node: String,
    /// The rollout that the revocation paused.
    pub rollout_id: Option<String>,
}

impl TokenView {
    /// `now`: the cluster's clock of the answer.
    pub fn from_wire(token: v1::Token, now: Option<&v1::Moment>) -> Self {
        let granted_ms = cluster_ms(token.granted_at.as_ref());
        let next_deadline = empty_as_none(token.next_deadline.clone());
        Self {
            phase: token.phase().short_name(),
            granted_at: wall(token.granted_at.as_ref()),
            granted_at_cluster_ms: granted_ms,
            held_ms: cluster_ms(now).zip(granted_ms).map(|(now, granted)| now.saturating_sub(granted)),
            next_deadline_in_ms: next_deadline.is_some().then_some(token.next_deadline_in_ms),
            next_deadline,
            node_id: token.node_id,
            node_name: token.node_name,
            group: token.group,
            rollout_id: empty_as_none(token.rollout_id),
            fence: token.fence,
            lock: None,
        }
    }

    /// Shows a lock as a token without a rollout.
    pub fn of_lock(lock: v1::Lock, now: Option<&v1::Moment>) -> Self {
        let v1::Lock { node_id, node_name, fence, granted_at, purpose, waiting_on, overdue, .. } = lock;
        let token =
            v1::Token { node_id, node_name, group: lock.groups.join(","), fence, granted_at, ..Default::default() };
        let details = LockView { purpose, requested_at: wall(lock.requested_at.as_ref()), waiting_on, overdue };
        Self { phase: lock.phase, lock: Some(details), ..Self::from_wire(token, now) }
    }
}
