//! Explains a pause: its causes, and what the rollout would wait on if it were resumed.

use rollcall_ident::{NodeId, NodeName, StableSort as _};

use super::advice::{AVOID_KILLS, GIVE_UP, abort, remedies, resume, retry_advice, stop, way_back};
use super::alerts::culprit_advice;
use super::hooks::skip_failed_hook;
use super::member::{away_advice, clear_health, good_release, repair};
use super::{Chain, with_reason};
use crate::derived::advice::{Action, Advice, AdviceList};
use crate::model::answer::WaitingOn;
use crate::model::policy::in_words;
use crate::model::state::{AlarmKey, PauseCause, PauseOrigin, Rollout, RolloutOf, RolloutStatus, State};
use crate::rules::gates::waiting::{away_members, bad_members, waiting_on};

/// The members that keep the rollout paused for `cause`, other than those whose step has failed.
fn members_behind(state: &State, rollout: &Rollout, cause: PauseCause) -> Vec<NodeId> {
    match cause {
        PauseCause::MemberUnhealthy | PauseCause::FailureRatio => {
            bad_members(state, rollout.id).keys().copied().collect()
        }
        // A member that is unhealthy after its rollback has no step to retry.
        PauseCause::RollbackFailed => {
            let group = &state.groups[&rollout.group];
            let is_bad = |id: &NodeId| {
                rollout.steps.get(id).is_some_and(|step| step.phase.is_settled())
                    && state.needs_repair(group, &state.nodes[id])
            };
            group.unavailable.keys().copied().filter(is_bad).collect()
        }
        PauseCause::NodeAway => away_members(state, rollout),
        PauseCause::Operator
        | PauseCause::StepFailed
        | PauseCause::ProgressDeadline
        | PauseCause::ServiceKilled
        | PauseCause::AlertFiring
        | PauseCause::StarterRemoved
        | PauseCause::NoWayBack => Vec::new(),
    }
}

/// The members behind all causes of the pause, each once.
pub(super) fn members_behind_pause(state: &State, rollout: &Rollout) -> Vec<NodeId> {
    let mut members: Vec<NodeId> =
        rollout.pause_causes.iter().flat_map(|cause| members_behind(state, rollout, *cause)).collect();
    members.stable_sort();
    members.dedup();
    members
}

/// What a paused rollout would wait on if it were resumed, unless the pause's own causes name that.
pub(crate) fn wait_after_resume(state: &State, rollout: &Rollout) -> Option<WaitingOn> {
    // Steps in flight go on during a pause, and have links of their own.
    let is_busy = !rollout.in_flight.is_empty() && !rollout.pause_causes.contains(&PauseCause::ProgressDeadline);
    if rollout.status != RolloutStatus::Paused || is_busy {
        return None;
    }
    let mut copy = state.clone();
    let resumed = copy.rollouts.get_mut(&rollout.id)?;
    resumed.accepts_no_way_back |= rollout.pause_causes.contains(&PauseCause::NoWayBack);
    resumed.pause_causes.clear();
    resumed.status = resumed.unpaused();
    let on = waiting_on(&copy, &copy.rollouts[&rollout.id]);

    let behind = members_behind_pause(state, rollout);
    let is_named = |id: NodeId| rollout.failed.contains_key(&id) || behind.contains(&id);
    let nodes = on.nodes();
    let is_known =
        !nodes.is_empty() && nodes.iter().all(|name| state.node_named(name).is_some_and(|it| is_named(it.id)));
    let is_cause = rollout.pause_causes.contains(&PauseCause::AlertFiring) && matches!(on, WaitingOn::Alerts(_));
    (on != WaitingOn::Nothing && !is_known && !is_cause).then_some(on)
}

/// What to do about a pause: remove its causes and the next obstacle, then resume, or else end the rollout.
pub(super) fn pause_advice(state: &State, rollout: &Rollout) -> AdviceList {
    let mut first = AdviceList::default();
    for cause in &rollout.pause_causes {
        first = first.or(cause_advice(state, rollout, *cause));
    }
    if let Some(on) = wait_after_resume(state, rollout) {
        first = first.or(remedies(state, &on, rollout));
    }
    // No wait ends a pause, and the ways to end the rollout follow `resume`.
    let first = first.accepted_by(state).without(|action| {
        matches!(
            action,
            Action::None | Action::Wait | Action::Resume { .. } | Action::Abort { .. } | Action::Stop { .. }
        )
    });
    let has_remedy = first.as_slice().iter().any(|advice| advice.gives_up.is_none() && !advice.is_aside());
    let resume = resume(rollout).when(if has_remedy { "then" } else { "" }).remark(remark_on_resume(state, rollout));
    first.or(resume).or(endings(state, rollout)).led_by(way_back(state, rollout))
}

/// What removes one cause of the pause.
fn cause_advice(state: &State, rollout: &Rollout, cause: PauseCause) -> AdviceList {
    let group = &state.groups[&rollout.group];
    let member = members_behind(state, rollout, cause).first().and_then(|id| state.nodes.get(id));
    let repair_member = |remark: &str| match member {
        Some(node) if node.health_override.is_some() => clear_health(node).remark(remark).into(),
        Some(node) => repair(group, node, remark),
        None => AdviceList::default(),
    };
    match cause {
        PauseCause::StepFailed | PauseCause::FailureRatio | PauseCause::RollbackFailed
            if !rollout.failed.is_empty() =>
        {
            let failed = || rollout.failed.keys().filter_map(|node| rollout.steps.get(node));
            let skip_hook = failed().find_map(|step| skip_failed_hook(state, rollout, step));
            retry_advice(state, rollout, failed()).or(skip_hook)
        }
        PauseCause::RollbackFailed => repair_member(""),
        PauseCause::AlertFiring => culprit_advice(state, rollout),
        PauseCause::MemberUnhealthy | PauseCause::FailureRatio => repair_member(", and then resume"),
        PauseCause::NodeAway => member.map_or_else(AdviceList::default, |node| {
            let is_queued = state.step_of(node.id).is_none();
            let policy = Advice::manual("set offline_policy to \"skip\" or \"wait\"").when("to avoid this pause,");
            away_advice(state, node, Some(rollout)).or(is_queued.then_some(policy))
        }),
        PauseCause::Operator
        | PauseCause::StepFailed
        | PauseCause::ProgressDeadline
        | PauseCause::ServiceKilled
        | PauseCause::StarterRemoved
        | PauseCause::NoWayBack => AdviceList::default(),
    }
}

fn remark_on_resume(state: &State, rollout: &Rollout) -> String {
    let is_resolved = |cause| rollout.pause_causes.contains(&cause) && members_behind(state, rollout, cause).is_empty();
    if rollout.pause_causes.contains(&PauseCause::ServiceKilled) {
        format!("; {AVOID_KILLS}")
    } else if is_resolved(PauseCause::MemberUnhealthy) {
        ": its members are healthy again".to_owned()
    } else if is_resolved(PauseCause::NodeAway) {
        ": all nodes are back".to_owned()
    } else {
        String::new()
    }
}

/// The ways to leave the rollout, for causes that `resume` or `retry` may not remove.
fn endings(state: &State, rollout: &Rollout) -> AdviceList {
    let ending_for = |cause: &PauseCause| match cause {
        PauseCause::StepFailed
        | PauseCause::FailureRatio
        | PauseCause::RollbackFailed
        | PauseCause::AlertFiring
        | PauseCause::MemberUnhealthy => {
            AdviceList::from(abort(state, rollout)).or(good_release(&state.groups[&rollout.group])).or(stop(rollout))
        }
        PauseCause::ProgressDeadline => {
            let hung = rollout.in_flight.first().map(|(_, node)| {
                let revoke = Action::Revoke { node: state.name_of(*node), force: true };
                Advice::new("check the machine and run", revoke).when("if the step hangs,")
            });
            AdviceList::from(abort(state, rollout).map(|it| it.when(GIVE_UP))).or(stop(rollout).when(GIVE_UP)).or(hung)
        }
        PauseCause::NodeAway => stop(rollout).when(GIVE_UP).into(),
        PauseCause::NoWayBack => stop(rollout).into(),
        PauseCause::Operator | PauseCause::ServiceKilled | PauseCause::StarterRemoved => AdviceList::default(),
    };
    rollout.pause_causes.iter().map(ending_for).fold(AdviceList::default(), AdviceList::or)
}

impl<Of: RolloutOf> Rollout<Of> {
    /// What has caused its pause, one sentence for each cause that can pass by itself.
    #[must_use]
    pub fn pause_origins_in_words(&self) -> Vec<String> {
        self.pause_origins.iter().map(|(cause, origin)| origin_in_words(*cause, origin)).collect()
    }
}

fn origin_in_words(cause: PauseCause, origin: &PauseOrigin) -> String {
    let node = origin.node.as_ref().map_or("a member", NodeName::as_str);
    match &origin.waiting {
        Some(on) => format!("it waited for too long on {on}"),
        None if cause == PauseCause::NodeAway => format!("{node} was away for too long"),
        None => format!("{node} became unhealthy after its turn: {}", origin.detail),
    }
}

impl Chain<'_> {
    /// Adds the causes of the pause that have passed. Other links show `present_nodes` and `present_wait`.
    pub(super) fn past_causes(
        &mut self,
        work: &Rollout<impl RolloutOf>,
        present_nodes: &[NodeId],
        present_wait: Option<&WaitingOn>,
        depth: u32,
    ) {
        for (cause, origin) in &work.pause_origins {
            let is_present = match &origin.node {
                Some(name) => self.state.node_named(name).is_some_and(|node| present_nodes.contains(&node.id)),
                None => origin.waiting.as_ref() == present_wait,
            };
            if !is_present {
                let text = format!("it has paused because {}", origin_in_words(*cause, origin));
                let advice = Advice::shown_by("rollcall events", "what has happened");
                self.link(depth, format!("rollout {}", work.id), "paused_for", text, origin.at, advice);
            }
        }
    }

    /// Adds the operator who paused the rollout, and the causes that have passed.
    pub(super) fn paused_by(&mut self, rollout: &Rollout, depth: u32) {
        let present_wait = wait_after_resume(self.state, rollout);
        self.past_causes(rollout, &members_behind_pause(self.state, rollout), present_wait.as_ref(), depth);
        let Some(paused) = &rollout.paused_by else { return };
        let text = with_reason(format!("{} paused it", paused.by.0), paused.reason.as_deref());
        let until = self.state.alarm(&AlarmKey::ResumeRollout(rollout.id));
        let wait = until.map(|until| Advice::wait(format!("wait until {}", in_words(until))));
        let advice = AdviceList::from(wait).or(resume(rollout)).accepted_by(self.state);
        let advice =
            if advice.as_slice().is_empty() { "remove the other causes, and then resume".into() } else { advice };
        self.link(depth, format!("rollout {}", rollout.id), "operator", text, paused.at, advice);
    }

    /// Adds what a paused rollout would wait on next, with its causes.
    pub(super) fn after_resume(&mut self, rollout: &Rollout, depth: u32) {
        let Some(on) = wait_after_resume(self.state, rollout) else { return };
        let text = format!("after the pause, it waits on {on}");
        let advice = remedies(self.state, &on, rollout).accepted_by(self.state);
        let advice = if advice.as_slice().is_empty() { "resume it first".into() } else { advice };
        self.link(depth, format!("rollout {}", rollout.id), on.name(), text, rollout.progress_at, advice);
        self.causes(&on, rollout, depth + 1);
    }
}
