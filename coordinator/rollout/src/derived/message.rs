//! A notice in words.

use rollcall_ident::NodeName;

use crate::derived::explain::{adoption_advice, recovery_advice, released_by};
use crate::derived::status::lock_waits_for;
use crate::model::notify::{Notice, NoticeKind, RolloutFacts, Topic};
use crate::model::state::{PauseCause, RolloutStatus, State};
use crate::rules::waiting::waiting_on;

/// What a person reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    /// What has happened.
    pub summary: String,
    /// Why.
    pub cause: String,
    /// What to do, with commands in backticks.
    pub advice: String,
    /// The first of these commands.
    pub command: String,
}

impl Notice {
    /// The summary and the cause are those of the notice's time. The advice fits `state`, because a message can be late.
    #[must_use]
    pub fn message(&self, state: &State) -> Message {
        let (cause, advice, fallback) = match &self.topic {
            Topic::Rollout(facts) => {
                (self.cause_in(facts), self.advice_on(facts, state), format!("rollcall explain {}", facts.id))
            }
            Topic::Adoption { by } => {
                (format!("{} has proposed it", by.0), adoption_advice(&self.group_names()), String::new())
            }
            Topic::Lock { node, purpose, is_overdue } => {
                let how = if *is_overdue { "has passed a timeout" } else { "has been held for an hour" };
                let (waits, advice) = lock_now(state, node).unwrap_or((String::new(), "nothing: it has ended".into()));
                (format!("the lock for {purpose:?} {how}{waits}"), advice, format!("rollcall explain {node}"))
            }
        };
        let is_command = |quoted: &&str| quoted.starts_with("rollcall ");
        let (advice, command) = match advice.split('`').skip(1).step_by(2).find(is_command).map(str::to_owned) {
            Some(command) => (advice, command),
            None => (format!("{advice}; see `{fallback}`"), fallback),
        };
        Message { summary: self.summary(), cause, advice, command }
    }

    fn cause_in(&self, facts: &RolloutFacts) -> String {
        let node = facts.node.as_ref().map_or("a member", NodeName::as_str);
        let detail = if facts.detail.is_empty() { String::new() } else { format!(": {}", facts.detail) };
        let by = facts.by.as_ref().map_or("an operator", |by| &by.0);
        let reason = facts.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
        let waiting = facts.waiting.as_ref().map_or_else(|| "nothing".to_owned(), ToString::to_string);
        match (self.kind, facts.pause) {
            (NoticeKind::Finished, _) if facts.by.is_some() => format!("{} (by {by})", facts.detail),
            (NoticeKind::Finished, _) => facts.detail.to_string(),
            (NoticeKind::NeedsApproval, _) if facts.by.is_some() => format!("{by} has started it{reason}"),
            (NoticeKind::Failed, _)
            | (_, Some(PauseCause::StepFailed | PauseCause::FailureRatio | PauseCause::RollbackFailed)) => {
                format!("{node} has failed{detail}")
            }
            (_, Some(PauseCause::Operator)) => format!("{by} has paused it{reason}"),
            (_, Some(PauseCause::MemberUnhealthy)) => format!("{node} has become unhealthy after its update{detail}"),
            (_, Some(PauseCause::NodeAway)) => format!("{node} has been away for too long"),
            (_, Some(PauseCause::ServiceKilled)) => format!("the service on {node} was killed during its stop"),
            (_, Some(PauseCause::NoWayBack)) => format!("{node} could not be rolled back{detail}"),
            (_, Some(PauseCause::ProgressDeadline)) => {
                format!("nothing has moved for progress_deadline; it waited on {waiting}")
            }
            (_, None) => format!("it waits on {waiting}"),
        }
    }

    fn advice_on(&self, facts: &RolloutFacts, state: &State) -> String {
        let status = format!("see `rollcall rollout status {}`", facts.id);
        match state.rollouts.get(&facts.id) {
            _ if facts.status == RolloutStatus::Succeeded => format!("no action needed; {status}"),
            _ if self.kind == NoticeKind::Finished => format!("see `rollcall explain {}`", self.group_names()),
            Some(rollout) if rollout.status != facts.status => {
                format!("its status is now {}; {status}", rollout.status.to_string().replace('_', " "))
            }
            Some(rollout) if facts.pause == Some(PauseCause::ProgressDeadline) => {
                let remedy = facts.waiting.as_ref().map(|on| format!("; first, {}", released_by(state, on, rollout)));
                released_by(state, &waiting_on(state, rollout), rollout) + &remedy.unwrap_or_default()
            }
            Some(rollout)
                if rollout.is_active() && (self.kind != NoticeKind::Failed || !rollout.status.is_moving()) =>
            {
                released_by(state, &waiting_on(state, rollout), rollout)
            }
            _ => status,
        }
    }
}

/// What the node's lock waits for, and the advice, if it is still held.
fn lock_now(state: &State, name: &NodeName) -> Option<(String, String)> {
    let node = state.node_named(name)?;
    let waits = lock_waits_for(state, node, state.held_lock(node.id)?);
    Some((format!(", and waits for {waits}"), recovery_advice(node, state.disruptions.get(&node.id)?)))
}
