//! A concern in words: since when it is open, its cause, and what to do. The words are those of its message.

use rollcall_ident::{GroupName, NodeName, RolloutId};

use crate::derived::advice::Advice;
use crate::derived::explain::{Degradation, advice_on, log_advice, wait_after_resume};
use crate::derived::message::Message;
use crate::model::concern::{Concern, ConcernKind, ConcernSeverity, Subject};
use crate::model::log::Stamp;
use crate::model::notify::{Notice, RolloutFacts};
use crate::model::problem_subject::ProblemSubject;
use crate::model::state::{PauseCause, Presence, Rollout, State};
use crate::rules::concerns::notices::{group_facts, notice_of_concern};
use crate::rules::gates::node_gates::is_present;
use crate::rules::gates::waiting::waiting_on;

/// What a person reads about a concern.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConcernText {
    /// `group redis.default`, `rollout r42`, `node redis-1`.
    pub subject: String,
    /// The group that it is about, or whose rollout it is about.
    pub group: Option<GroupName>,
    /// The rollout that it is about.
    pub rollout: Option<RolloutId>,
    /// The node that it is about.
    pub node: Option<NodeName>,
    /// Below feature level 7, the cluster does not know this for the concerns of a group.
    pub since: Option<Stamp>,
    /// What needs a person, why, and what to do.
    pub message: Message,
}

impl Concern {
    /// Describes a concern that is open in `state`. This may read every step of a rollout.
    #[must_use]
    pub fn text(&self, state: &State) -> ConcernText {
        let notice = notice_of_concern(state, self).masked();
        let (subject, group, rollout, node) = match &self.subject {
            Subject::Group(name) => (format!("group {name}"), Some(name.clone()), None, None),
            Subject::Rollout(id) => {
                (format!("rollout {id}"), state.rollouts.get(id).map(|it| it.group.clone()), Some(*id), None)
            }
            Subject::Node(id) => (format!("node {}", state.name_of(*id)), None, None, Some(state.name_of(*id))),
            Subject::Problem(key) => {
                let subject = key.subject.to_string();
                match &key.subject {
                    ProblemSubject::Group(name) => (subject, Some(name.clone()), None, None),
                    ProblemSubject::Rollout(id) => (subject, None, Some(*id), None),
                    ProblemSubject::Node(name) => (subject, None, None, Some(name.clone())),
                    _ => (subject, None, None, None),
                }
            }
        };
        let mut message = match notice.rollout() {
            Some(facts) => self.message_of_rollout(state, &notice, facts),
            None => notice.message(state),
        };
        if let Subject::Problem(key) = &self.subject
            && let Some(present) = Degradation::behind(state, key)
        {
            message.cause = present.text;
            message.advice = present.advice;
        }
        ConcernText { subject, group, rollout, node, since: self.since(state), message }
    }

    fn since(&self, state: &State) -> Option<Stamp> {
        let opened_at = state.concerns.get(&self.key()).map(|record| record.opened_at);
        match &self.subject {
            Subject::Group(_) | Subject::Problem(_) => opened_at,
            Subject::Rollout(id) if self.kind == ConcernKind::Stalled => state.standstills.get(id).map(|it| it.since),
            Subject::Rollout(id) => opened_at.or_else(|| Some(state.rollouts.get(id)?.waiting.as_ref()?.since)),
            Subject::Node(_) if self.kind.is_of_drain() => opened_at,
            Subject::Node(id) => match (state.held_lock(*id), &state.nodes[id].presence) {
                (Some(lock), _) => lock.grant.map(|(_, at)| at),
                (None, Presence::Away { since } | Presence::Departed { since }) => Some(*since),
                (None, Presence::Present(_)) => opened_at,
            },
        }
    }

    fn message_of_rollout(&self, state: &State, notice: &Notice, facts: &RolloutFacts) -> Message {
        let rollout = &state.rollouts[&facts.id];
        let mut cause = notice.cause_of_rollout(&with_pause_details(state, rollout, facts.clone()), state);
        // The pause stands for the members that have caused it, so it must name them.
        let is_trouble = (self.kind, self.severity) == (ConcernKind::Paused, ConcernSeverity::Error);
        let down = is_trouble.then(|| group_facts(state, &state.groups[&rollout.group])).flatten();
        if let Some(down) = down.filter(|it| it.down.named() != facts.node.as_slice()) {
            cause += &format!("; {} are down: {}", down.share(), down.down);
        }
        let member =
            facts.node.as_ref().and_then(|name| state.node_named(name)).filter(|node| is_present(node).is_ok());
        let log = member.filter(|_| is_trouble).map(|node| {
            let failure = rollout.steps.get(&node.id).and_then(|step| step.failure.as_ref());
            log_advice(&rollout.group, &node.name, failure)
        });
        let advice = advice_on(state, &waiting_on(state, rollout), rollout);
        let has_log = advice.as_slice().first().is_some_and(Advice::is_aside);
        let advice = advice.or(log.filter(|_| !has_log));
        Message { summary: notice.summary_in(state), cause, advice }
    }
}

/// Adds what the message of a pause takes from the entry that has caused it.
fn with_pause_details(state: &State, rollout: &Rollout, mut facts: RolloutFacts) -> RolloutFacts {
    if facts.pause == Some(PauseCause::ProgressDeadline) {
        facts.waiting = wait_after_resume(state, rollout);
    }
    if facts.pause == Some(PauseCause::ServiceKilled) {
        let killed = rollout.steps.values().filter(|step| step.was_killed).max_by_key(|step| step.fence);
        facts.node = killed.map(|step| state.name_of(step.node));
    }
    facts
}
