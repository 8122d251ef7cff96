//! Receivers of notifications.

use rollcall_proto::v1;
use serde::Serialize;

use super::common::{empty_as_none, time};

/// A receiver, without its secrets.
#[derive(Debug, Serialize)]
pub struct ReceiverView {
    pub name: String,
    pub format: String,
    /// None: all.
    pub groups: Vec<String>,
    pub kinds: Vec<String>,
    pub added_by: String,
    pub added_at: Option<String>,
    pub delivered_count: u64,
    pub pending_count: u64,
    pub missed_count: u64,
    /// Set while deliveries fail.
    pub failing_since_at: Option<String>,
    pub problem: Option<String>,
    pub disabled: bool,
    /// Why the leader last gave up on a message.
    pub dropped_for: Option<String>,
    pub header_name: Option<String>,
    pub refused_recipients: Vec<RefusedRecipientView>,
}

/// A recipient that the mail server has refused at its last attempt.
#[derive(Debug, Serialize)]
pub struct RefusedRecipientView {
    pub address: String,
    pub problem: String,
    pub permanent: bool,
}

impl From<v1::Receiver> for ReceiverView {
    fn from(receiver: v1::Receiver) -> Self {
        let wall_time = |at: Option<v1::Moment>| time(at.and_then(|at| at.wall_time).as_ref());
        Self {
            name: receiver.name,
            format: receiver.format,
            groups: receiver.groups,
            kinds: receiver.kinds,
            added_by: receiver.added_by,
            added_at: wall_time(receiver.added_at),
            delivered_count: receiver.delivered,
            pending_count: receiver.pending,
            missed_count: receiver.missed,
            failing_since_at: wall_time(receiver.failing_since),
            problem: empty_as_none(receiver.problem),
            disabled: receiver.disabled,
            dropped_for: empty_as_none(receiver.dropped_for),
            header_name: empty_as_none(receiver.header_name),
            refused_recipients: Vec::from_iter(receiver.refused_recipients.into_iter().map(
                |v1::RefusedRecipient { address, problem, permanent }| RefusedRecipientView {
                    address,
                    problem,
                    permanent,
                },
            )),
        }
    }
}
