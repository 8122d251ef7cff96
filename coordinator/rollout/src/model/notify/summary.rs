//! A notice in one line. Its event prints this line, and its message begins with it.

use super::{Notice, NoticeKind, Topic};
use crate::model::state::RolloutStatus;

impl Notice {
    pub(crate) fn summary(&self) -> String {
        let facts = match &self.topic {
            Topic::Rollout(facts) => facts,
            Topic::Adoption { .. } => return format!("an adoption by {} needs an approval", self.group_names()),
            Topic::Lock { node, .. } => return format!("the lock of {node} is stuck"),
        };
        let what = match (self.kind, facts.status) {
            (NoticeKind::NeedsApproval, RolloutStatus::AwaitingPromotion) => "needs a promotion",
            (NoticeKind::NeedsApproval, status) if status.is_moving() => "waits for a person to allow its next step",
            (NoticeKind::NeedsApproval, _) => "needs an approval",
            (NoticeKind::Paused, _) => "is paused",
            (NoticeKind::Blocked | NoticeKind::StuckLock, _) => "is blocked",
            (NoticeKind::Failed, RolloutStatus::RollingBack) => "has failed and is rolling back",
            (NoticeKind::Failed, _) => "has a failed member",
            (NoticeKind::Finished, RolloutStatus::Succeeded) => "has succeeded",
            (NoticeKind::Finished, status) => &format!("was {}", status.to_string().replace('_', " ")),
        };
        let to = if facts.kind.is_restart() { String::new() } else { format!(" to {}", facts.target) };
        let kind = facts.kind.to_string().replace('_', "-");
        // The further groups are those whose approval it needs.
        let group = self.groups.first().map(ToString::to_string).unwrap_or_default();
        format!("{kind} {} of {group}{to} {what}", facts.id)
    }

    pub(crate) fn group_names(&self) -> String {
        self.groups.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    }
}
