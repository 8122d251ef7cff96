//! Checks of rollouts and their tokens.

use rollcall_ident::{Millis, NodeId};

use super::{Context, Findings, ProblemSubject, Severity, error_if_blocking, of_group, of_node, whole_seconds};
use crate::derived::advice::{Action, Advice, AdviceList};
use crate::derived::explain::{advice_on, any_release, good_release, undo_of_last_rollout, wait_after_resume};
use crate::model::answer::WaitingOn;
use crate::model::concern::{ConcernKind, Subject};
use crate::model::policy::Policy;
use crate::model::state::{AlarmKey, Node, PauseCause, Phase, Presence, RolloutStatus, Token};
use crate::rules::concerns::conditions::quarantine_of_target;
use crate::rules::gates::waiting::waiting_on;

/// How long a rollout may wait for an operator before that is a finding.
const MAX_OPERATOR_WAIT: Millis = Millis::from_secs(3600);

/// A node in a step has been disconnected for longer than `reboot_timeout`, or has stayed in one phase for twice that phase's
/// deadline. Severity: error.
pub(super) fn stuck_token(context: &Context<'_>, found: &mut Findings) {
    for (id, token) in context.state.tokens().iter().filter(|(id, _)| context.state.step_of(**id).is_some()) {
        let (Some(node), Some(group)) = (context.state.nodes.get(id), context.state.groups.get(&token.group)) else {
            continue;
        };
        let Some(text) = stuck(context, *id, node, token, &group.policy) else { continue };
        let skip = Advice::run(Action::Skip { rollout: token.rollout, node: node.name.clone() });
        let revoke = Advice::new("check its state and run", Action::Revoke { node: node.name.clone(), force: true });
        let if_lost = "if it won't come back,";
        let advice = Advice::manual("look at the machine").or(skip.when(if_lost)).or(revoke.when(if_lost));
        let advice = advice.accepted_by(context.state);
        found.add(Severity::Error, of_node(node), text, advice);
    }
}

/// Describes a token holder that is away beyond `reboot_timeout`, or in one phase for twice its limit.
fn stuck(context: &Context<'_>, id: NodeId, node: &Node, token: &Token, policy: &Policy) -> Option<String> {
    if let Presence::Away { since } | Presence::Departed { since } = node.presence {
        let away = context.since(since);
        return (away > policy.reboot_timeout).then(|| {
            let (limit, away) = (policy.reboot_timeout, whole_seconds(away));
            format!(
                "holds the token of {} with fence {} and has been away for {away}; the limit is {limit}",
                token.group, token.fence
            )
        });
    }
    let step = context.state.rollouts.get(&token.rollout)?.steps.get(&id)?;
    let limit = match step.phase {
        Phase::Preparing => policy.ready_timeout,
        Phase::Draining => policy.drain_timeout,
        Phase::Rebooting => policy.reboot_timeout,
        Phase::Verifying => policy.healthy_deadline,
        _ => policy.progress_deadline,
    };
    let lasts = context.since(step.phase_since);
    (lasts.0 > limit.0.saturating_mul(2)).then(|| {
        format!(
            "has been {} under fence {} for {}; the limit is {limit}",
            step.phase,
            token.fence,
            whole_seconds(lasts)
        )
    })
}

/// A rollout is paused. Severity: error; warning if an operator paused.
pub(super) fn rollout_paused(context: &Context<'_>, found: &mut Findings) {
    for rollout in context.active_rollouts().filter(|rollout| rollout.status == RolloutStatus::Paused) {
        let ends_by_itself = context.state.alarms.get(&AlarmKey::ResumeRollout(rollout.id)).is_some();
        let by_operator = rollout.pause_causes.iter().all(|cause| *cause == PauseCause::Operator);
        if by_operator && ends_by_itself {
            continue;
        }
        let severity = context.severity_of(ConcernKind::Paused, Subject::Rollout(rollout.id));
        let on = waiting_on(context.state, rollout);
        let since = rollout.waiting.as_ref().map_or(rollout.started_at, |waiting| waiting.since);
        let next = wait_after_resume(context.state, rollout).map(|on| format!("; after the pause, it waits on {on}"));
        let text = format!("it is {on} of {}, for {}{}", rollout.group, context.lasts(since), next.unwrap_or_default());
        found.add(severity, ProblemSubject::Rollout(rollout.id), text, advice_on(context.state, &on, rollout));
    }
    super::concerns::paused_tasks(context, found);
}

/// The group's target is in quarantine. Severity: error.
pub(super) fn target_quarantined(context: &Context<'_>, found: &mut Findings) {
    for (group, rollout) in context.groups() {
        let Some((target, quarantine)) = quarantine_of_target(context.state, group) else { continue };
        let text = format!(
            "its target {target} is in quarantine: {}; no step to it begins",
            quarantine.reason.without_secrets()
        );
        let advice = match rollout {
            Some(rollout) => {
                Advice::run(Action::abort(context.state, rollout)).or(good_release(group)).accepted_by(context.state)
            }
            None => good_release(group).or(Advice::run(Action::RemoveQuarantine { release: target.bare() })),
        };
        found.add(error_if_blocking(rollout), of_group(group), text, advice);
    }
}

/// Nodes can't fetch the group's target release, the release fails its checks, or the nodes' copies of it differ. Severity:
/// error.
pub(super) fn release_not_fetched(context: &Context<'_>, found: &mut Findings) {
    for rollout in context.active_rollouts() {
        let Some(waiting) = &rollout.waiting else { continue };
        if !matches!(waiting.on, WaitingOn::PrefetchFailed { .. } | WaitingOn::ContentsDiffer { .. }) {
            continue;
        }
        let advice = advice_on(context.state, &waiting.on, rollout);
        let text = format!("{}, for {}", waiting.on, context.lasts(waiting.since));
        found.add(error_if_blocking(Some(rollout)), ProblemSubject::Rollout(rollout.id), text, advice);
    }
}

/// A rollout has waited over an hour for `approve`, `promote` or `next`. Severity: warning.
pub(super) fn word_pending(context: &Context<'_>, found: &mut Findings) {
    for rollout in context.active_rollouts() {
        let Some(waiting) = &rollout.waiting else { continue };
        let is_ours = matches!(waiting.on, WaitingOn::Approval | WaitingOn::Promotion { .. } | WaitingOn::Next);
        let lasts = context.since(waiting.since);
        if is_ours && lasts > MAX_OPERATOR_WAIT {
            let advice = advice_on(context.state, &waiting.on, rollout);
            let text = format!("{} waits on {}, for {}", rollout.group, waiting.on, whole_seconds(lasts));
            found.add(Severity::Warning, ProblemSubject::Rollout(rollout.id), text, advice);
        }
    }
}

/// The last rollout ended early, and members run different releases. Severity: warning.
///
/// Finds groups whose last rollout ended before all members reached the target.
pub(super) fn stopped_half_way(context: &Context<'_>, findings: &mut Findings) {
    let half_way =
        context.groups().filter(|(group, rollout)| rollout.is_none() && !group.settled && !group.astray.is_empty());
    for (group, target) in half_way.filter_map(|(group, _)| Some((group, group.target.as_ref()?))) {
        let (astray, all) = (group.astray.len(), group.members.len());
        let last = context.state.latest_rollout(&group.name).filter(|last| !last.kind.is_restart());
        let problem = if last.is_some_and(|last| last.target != *target) {
            format!("its last rollout has gone back, and {astray} of {all} members don't run its target, {target}")
        } else {
            format!("its last rollout, to {target}, ended before {astray} of {all} members ran it")
        };
        let text = format!("{problem}; no rollout starts automatically");
        let advice = AdviceList::from(undo_of_last_rollout(context.state, group))
            .or(Advice::new("roll out a release", any_release(group)));
        findings.add(Severity::Warning, of_group(group), text, advice);
    }
}
