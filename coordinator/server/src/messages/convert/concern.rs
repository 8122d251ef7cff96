//! What needs a person.

use rollcall_proto::v1;
use rollcall_rollout::{Concern, ConcernText, State};

use super::{advice_list, moment};

/// A concern that is open in `state`, in words.
pub fn concern(state: &State, concern: &Concern) -> v1::Concern {
    let ConcernText { subject, group, rollout, node, since, message } = concern.text(state);
    v1::Concern {
        kind: concern.kind.to_string(),
        severity: concern.severity.to_string(),
        subject,
        group: group.map(|group| group.to_string()).unwrap_or_default(),
        rollout_id: rollout.map(|id| id.to_string()).unwrap_or_default(),
        node: node.map(|node| node.to_string()).unwrap_or_default(),
        schedule: concern.subject.schedule().map(ToString::to_string).unwrap_or_default(),
        since: since.map(moment),
        summary: message.summary,
        cause: message.cause,
        advice: advice_list(&message.advice),
        // They depend on the caller, so the view adds them.
        actions: Vec::new(),
    }
}
