//! Decides what receivers hear of, by comparing the state before and after an entry.
//!
//! A rollout is announced when its status changes, and not for each step, so its size does not matter.

use rollcall_ident::{Millis, NodeId, RolloutId};

use super::Transition;
use crate::model::answer::{Cause, Reason, WaitingOn};
use crate::model::history::Event;
use crate::model::map::Map;
use crate::model::notify::{Notice, NoticeKind, RolloutFacts, Told, Topic};
use crate::model::state::{
    DeadlineKey, LONG_LOCK, Lock, LockChange, PauseCause, Phase, Rollout, RolloutKind, RolloutStatus, State,
    last_line_of,
};
use crate::rules::waiting::{away_members, bad_members};

/// The parts of the state that are compared. They are empty while there is no receiver.
#[derive(Default)]
pub(super) struct Watched {
    rollouts: Option<Map<RolloutId, Rollout>>,
    locks: Map<NodeId, Lock>,
}

impl Watched {
    pub fn of(state: &State) -> Self {
        if state.receivers().is_empty() {
            return Self::default();
        }
        Self { rollouts: Some(state.rollouts.clone()), locks: state.locks.clone() }
    }
}

impl Transition<'_> {
    /// The last stage of an entry.
    pub(super) fn announce(&mut self, before: &Watched) {
        let now = Watched::of(self.state);
        self.time_long_locks(&before.locks, &now.locks);
        let (Some(earlier), Some(rollouts)) = (&before.rollouts, &now.rollouts) else {
            self.state.notifications.told = Map::default();
            return;
        };
        for (id, earlier, rollout) in earlier.changes(rollouts) {
            let is_news = earlier.is_none_or(Rollout::is_active);
            let told = rollout.filter(|_| is_news).and_then(|rollout| self.announce_rollout(earlier, rollout));
            self.state.notifications.told.put(*id, told);
        }
        let notices: Vec<Notice> = self.events.iter().filter_map(|event| self.notice_of(event)).collect();
        notices.into_iter().for_each(|notice| self.queue_notice(notice));
    }

    fn notice_of(&self, event: &Event) -> Option<Notice> {
        match event {
            Event::AssignmentProposed { group } => {
                let topic = Topic::Adoption { by: self.actor.clone() };
                Some(Notice { kind: NoticeKind::NeedsApproval, groups: vec![group.clone()], topic })
            }
            Event::Lock { node, purpose, change: LockChange::Overdue, .. } => Some(self.stuck(*node, purpose, true)),
            _ => None,
        }
    }

    fn stuck(&self, node: NodeId, purpose: &str, is_overdue: bool) -> Notice {
        let topic = Topic::Lock { node: self.state.name_of(node), purpose: purpose.to_owned(), is_overdue };
        Notice { kind: NoticeKind::StuckLock, groups: self.state.group_names_of(node), topic }
    }

    /// A command that hangs passes no timeout, so its lock needs a deadline of its own.
    fn time_long_locks(&mut self, before: &Map<NodeId, Lock>, now: &Map<NodeId, Lock>) {
        let grant = |lock: Option<&Lock>| lock.filter(|lock| lock.phase.is_held()).and_then(|lock| lock.grant);
        for (node, earlier, lock) in before.changes(now) {
            if grant(earlier) != grant(lock) {
                let due = grant(lock).map(|(_, at)| (at.cluster_time + LONG_LOCK).max(self.clock() + Millis(1)));
                self.state.deadlines.put(DeadlineKey::LongLock(*node), due);
            }
        }
    }

    pub(super) fn announce_long_lock(&mut self, node: NodeId) {
        if let Some(lock) = self.state.held_lock(node).filter(|lock| !lock.is_overdue) {
            self.queue_notice(self.stuck(node, &lock.claim.purpose, false));
        }
    }

    /// Returns what must not be announced again.
    fn announce_rollout(&mut self, earlier: Option<&Rollout>, rollout: &Rollout) -> Option<Told> {
        let is_steered = earlier.is_none_or(|earlier| earlier.decisions.last() != rollout.decisions.last());
        let mut told =
            self.state.notifications.told.get(&rollout.id).copied().filter(|_| !is_steered).unwrap_or_default();
        let new_status = self.new_status_of(earlier, rollout);
        if let Some(facts) = self.failure_in(earlier, rollout).filter(|_| !told.has_failed) {
            told.has_failed = true;
            // The message about the pause names the failure too.
            let same_news = new_status.as_ref().map(|(kind, _)| *kind).filter(|kind| *kind == NoticeKind::Paused);
            self.queue_notice_unless(same_news, notice(NoticeKind::Failed, rollout, facts));
        }
        if let Some((kind, facts)) = new_status {
            self.queue_notice(notice(kind, rollout, facts));
        }
        if awaits_next(rollout) && !earlier.is_some_and(awaits_next) {
            self.queue_notice(notice(NoticeKind::NeedsApproval, rollout, facts_of(rollout)));
        }
        let is_blocked = rollout.is_stuck(self.state);
        if is_blocked && !told.is_blocked {
            self.queue_notice(notice(NoticeKind::Blocked, rollout, facts_of(rollout)));
        }
        // A check that fails, is repeated and fails again is one block. Only a step ends it.
        told.is_blocked = is_blocked || (told.is_blocked && rollout.in_flight.is_empty());
        Some(told).filter(|told| rollout.is_active() && *told != Told::default())
    }

    /// This entry's failure that no further attempt will repair by itself.
    fn failure_in(&self, earlier: Option<&Rollout>, rollout: &Rollout) -> Option<RolloutFacts> {
        let turns_back = rollout.going_back.is_some() && earlier.is_some_and(|earlier| earlier.going_back.is_none());
        let mut own = self.events.iter().filter(|event| event.rollout() == Some(rollout.id));
        let (name, detail) = own.find_map(|event| match event {
            Event::StepFailed { reason, .. } if matches!(reason.as_str(), "turned_back" | "superseded") => None,
            Event::StepFailed { node, name, reason, detail, output, .. }
                if turns_back || rollout.failed.contains_key(node) =>
            {
                Some((name, coded(reason, detail, output)))
            }
            Event::MemberWentBad { name, detail, .. } => Some((name, detail.clone())),
            _ => None,
        })?;
        Some(RolloutFacts { node: Some(name.clone()), detail, ..facts_of(rollout) })
    }

    fn new_status_of(&self, earlier: Option<&Rollout>, rollout: &Rollout) -> Option<(NoticeKind, RolloutFacts)> {
        let is_new = earlier.is_none_or(|it| it.status != rollout.status) || has_news_for_approvers(earlier, rollout);
        match rollout.status {
            RolloutStatus::Paused => {
                let is_new_cause = |cause: &&PauseCause| {
                    is_new
                        || (**cause != PauseCause::Operator
                            && earlier.is_some_and(|it| !it.pause_causes.contains(cause)))
                };
                let cause = *rollout.pause_causes.iter().find(is_new_cause)?;
                Some((NoticeKind::Paused, self.pause_facts(earlier, rollout, cause)))
            }
            _ if !is_new => None,
            RolloutStatus::AwaitingApproval => {
                let (by, reason) = (Some(rollout.started_by.clone()), rollout.reason.clone());
                Some((NoticeKind::NeedsApproval, RolloutFacts { by, reason, ..facts_of(rollout) }))
            }
            RolloutStatus::AwaitingPromotion => Some((NoticeKind::NeedsApproval, facts_of(rollout))),
            RolloutStatus::Running | RolloutStatus::RollingBack => None,
            // Each node that joins can start a catch-up.
            RolloutStatus::Succeeded | RolloutStatus::Superseded if rollout.kind == RolloutKind::CatchUp => None,
            RolloutStatus::Succeeded
            | RolloutStatus::Stopped
            | RolloutStatus::RolledBack
            | RolloutStatus::Superseded
            | RolloutStatus::Denied => {
                let detail = rollout.ended.as_ref().map(|ended| ended.why.clone()).unwrap_or_default();
                let by = rollout.end_request.as_ref().map(|request| request.by.clone());
                Some((NoticeKind::Finished, RolloutFacts { detail, by, ..facts_of(rollout) }))
            }
        }
    }

    fn pause_facts(&self, earlier: Option<&Rollout>, rollout: &Rollout, cause: PauseCause) -> RolloutFacts {
        let of_failed = |node: NodeId| {
            Some(rollout.steps[&node].failure.as_ref()?).map(|it| coded(&it.reason, &it.detail, &it.output))
        };
        let (node, detail) = match cause {
            PauseCause::StepFailed | PauseCause::FailureRatio | PauseCause::RollbackFailed => {
                let node = rollout.failed.keys().next().copied();
                (node, node.and_then(of_failed))
            }
            PauseCause::MemberUnhealthy => {
                let node = bad_members(self.state, rollout.id).keys().next().copied();
                (node, node.map(|node| self.health_detail(rollout.id, node)))
            }
            PauseCause::NodeAway => (away_members(self.state, rollout).first().copied(), None),
            PauseCause::ServiceKilled => {
                let kill = self.events.iter().find(|event| matches!(event, Event::ServiceKilled { .. }));
                (kill.and_then(Event::node).map(|(node, _)| node), None)
            }
            PauseCause::NoWayBack => {
                let node = rollout.copies.without_way_back.keys().next().copied();
                let service = node.and_then(|node| self.state.nodes.get(&node)?.services.get(&rollout.group));
                (node, service.map(|service| service.fetched.no_way_back.as_str().into()))
            }
            PauseCause::Operator | PauseCause::ProgressDeadline => (None, None),
        };
        let paused = rollout.paused_by.as_ref().filter(|_| cause == PauseCause::Operator);
        RolloutFacts {
            pause: Some(cause),
            waiting: earlier.and_then(|earlier| earlier.waiting.clone()).map(|waiting| waiting.on),
            node: node.map(|node| self.state.name_of(node)),
            detail: detail.unwrap_or_default(),
            by: paused.map(|paused| paused.by.clone()),
            reason: paused.and_then(|paused| paused.reason.clone()),
            ..facts_of(rollout)
        }
    }
}

fn notice(kind: NoticeKind, rollout: &Rollout, facts: RolloutFacts) -> Notice {
    let approvers = rollout.awaited_groups.iter().filter(|_| kind == NoticeKind::NeedsApproval);
    let groups = std::iter::once(&rollout.group).chain(approvers).cloned().collect();
    Notice { kind, groups, topic: Topic::Rollout(Box::new(facts)) }
}

/// Whether the members' package plans have arrived since the last message, or it is the turn of other groups to approve.
fn has_news_for_approvers(earlier: Option<&Rollout>, rollout: &Rollout) -> bool {
    let Some(earlier) = earlier.filter(|_| rollout.status == RolloutStatus::AwaitingApproval) else { return false };
    let has_more_groups = !rollout.awaited_groups.is_subset(&earlier.awaited_groups);
    if rollout.awaits_own_approval() {
        rollout.plans.is_complete() && (has_more_groups || !earlier.plans.is_complete())
    } else {
        has_more_groups || earlier.awaits_own_approval()
    }
}

fn awaits_next(rollout: &Rollout) -> bool {
    rollout.in_flight.is_empty() && rollout.waiting.as_ref().is_some_and(|waiting| waiting.on == WaitingOn::Next)
}

/// A failure's code, its detail, and the last line of the hook's output.
fn coded(code: &str, detail: &Reason, output: &str) -> Reason {
    let text = |text: &str| Cause::Text { text: text.to_owned() };
    let last_line = last_line_of(output).map(text);
    text(code).because(&detail.causes().iter().cloned().chain(last_line).collect::<Vec<_>>())
}

fn facts_of(rollout: &Rollout) -> RolloutFacts {
    RolloutFacts {
        id: rollout.id,
        kind: rollout.kind,
        target: rollout.target.clone(),
        status: rollout.status,
        done_count: rollout.tally.of(Phase::Succeeded) as u64,
        step_count: rollout.steps.len() as u64,
        pause: None,
        waiting: rollout.waiting.as_ref().map(|waiting| waiting.on.clone()),
        node: None,
        detail: Reason::default(),
        by: None,
        reason: None,
    }
}
