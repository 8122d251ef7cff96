//! The checks for concerns that no other check reports. Each concern with the severity `error` is an error of `doctor`.

use super::rollouts::quarantine_of_target;
use super::{Context, Findings, Severity};
use crate::model::answer::WaitingOn;
use crate::model::concern::{Concern, ConcernKind, Subject};

pub(super) fn group_down(context: &Context<'_>, found: &mut Findings) {
    context.concerns.iter().filter(|it| it.kind == ConcernKind::GroupDown).for_each(|it| report(context, it, found));
}

pub(super) fn rollout_blocked(context: &Context<'_>, found: &mut Findings) {
    for concern in context.concerns.iter().filter(|it| it.kind == ConcernKind::Blocked) {
        let Subject::Rollout(id) = &concern.subject else { continue };
        let group = &context.state.groups[&context.state.rollouts[id].group];
        let on = context.state.rollouts[id].waiting.as_ref().map(|waiting| &waiting.on);
        let has_own_check = match on {
            Some(WaitingOn::PrefetchFailed { .. } | WaitingOn::ContentsDiffer { .. }) => true,
            Some(WaitingOn::Quarantined { .. }) => quarantine_of_target(context.state, group).is_some(),
            _ => false,
        };
        if !has_own_check {
            report(context, concern, found);
        }
    }
}

fn report(context: &Context<'_>, concern: &Concern, found: &mut Findings) {
    let text = concern.text(context.state);
    let message = text.message;
    found.add(Severity::Error, text.subject, format!("{}: {}", message.summary, message.cause), message.advice);
}
