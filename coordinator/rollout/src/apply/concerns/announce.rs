//! Decides what receivers hear of, by comparing the state before and after an entry.
//!
//! A rollout is announced when its status changes, and not for each step, so its size does not matter.
//! `mod.rs` adds the concerns that no such change starts, and the end of every concern.

use rollcall_ident::{ClusterTime, Feature, Millis, NodeId, RolloutId};

use crate::apply::Transition;
use crate::apply::concerns::Sources;
use crate::model::alerts::AlertEvent;
use crate::model::concern::Subject;
use crate::model::history::Event;
use crate::model::map::Map;
use crate::model::notify::{Notice, NoticeKind, RolloutFacts, Told, Topic};
use crate::model::state::{
    DeadlineKey, LONG_LOCK, Lock, LockChange, PauseCause, Rollout, RolloutKind, RolloutStatus, State,
};
use crate::rules::concerns::notices::{
    approval_facts, coded, pause_facts, rollout_facts, rollout_notice, stuck_lock_notice,
};

/// The parts of the state that are compared.
pub(in crate::apply) struct Watched {
    /// `None` while there is no receiver.
    rollouts: Option<Map<RolloutId, Rollout>>,
    /// Empty while nobody needs to know of a long lock.
    locks: Map<NodeId, Lock>,
    /// `None` below feature level 7.
    concerns: Option<Sources>,
    delay_ends_at: Option<ClusterTime>,
}

impl Watched {
    pub fn of(state: &State) -> Self {
        let has_receivers = !state.receivers().is_empty();
        Self {
            rollouts: has_receivers.then(|| state.rollouts().clone()),
            locks: watched_locks(state),
            concerns: state.has(Feature::Concerns).then(|| Sources::of(state)),
            delay_ends_at: state.deadlines.get(&DeadlineKey::MessageDelay),
        }
    }
}

fn watched_locks(state: &State) -> Map<NodeId, Lock> {
    let is_watched = state.has(Feature::Concerns) || !state.receivers().is_empty();
    if is_watched { state.locks.clone() } else { Map::default() }
}

impl Transition<'_> {
    /// The last stage of an entry.
    pub(in crate::apply) fn announce(&mut self, before: &Watched) {
        self.time_long_locks(&before.locks, &watched_locks(self.state));
        let changed = self.record_concerns(before.concerns.as_ref());
        self.announce_news(before.rollouts.as_ref());
        self.announce_concerns(&changed);
        if before.delay_ends_at.is_some_and(|at| at <= self.clock()) {
            self.announce_delayed_concerns();
        }
    }

    /// Announces what this entry has done to rollouts, adoptions and locks.
    fn announce_news(&mut self, earlier: Option<&Map<RolloutId, Rollout>>) {
        let Some(earlier) = earlier.filter(|_| !self.state.receivers().is_empty()) else {
            self.state.notifications.told = Map::default();
            return;
        };
        let rollouts = self.state.rollouts().clone();
        for (id, earlier, rollout) in earlier.changes(&rollouts) {
            let is_news = earlier.is_none_or(Rollout::is_active);
            let told = rollout.filter(|_| is_news).and_then(|rollout| self.announce_rollout(earlier, rollout));
            self.state.notifications.told.put(*id, told);
        }
        let notices: Vec<_> = self.events.iter().filter_map(|event| self.notice_of(event)).collect();
        notices.into_iter().for_each(|(subject, notice)| self.tell(subject, notice));
    }

    fn notice_of(&self, event: &Event) -> Option<(Subject, Notice)> {
        match event {
            Event::AssignmentProposed { group } => {
                let topic = Topic::Adoption { by: self.actor.clone() };
                let notice = Notice { kind: NoticeKind::NeedsApproval, groups: vec![group.clone()], topic };
                Some((Subject::Group(group.clone()), notice))
            }
            Event::Lock { node, purpose, change: LockChange::Overdue, .. } => {
                Some((Subject::Node(*node), stuck_lock_notice(self.state, *node, purpose, true)))
            }
            _ => None,
        }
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

    /// From feature level 7 on, the deadline only opens the lock's concern.
    pub(in crate::apply) fn announce_long_lock(&mut self, node: NodeId) {
        if let Some(lock) = self.state.held_lock(node).filter(|it| !it.is_overdue && !self.state.has(Feature::Concerns))
        {
            self.queue_notice(stuck_lock_notice(self.state, node, &lock.claim.purpose, false));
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
            self.queue_notice_unless(same_news, rollout_notice(NoticeKind::Failed, rollout, facts));
        }
        if let Some((kind, facts)) = new_status {
            self.tell(Subject::Rollout(rollout.id), rollout_notice(kind, rollout, facts));
        }
        if rollout.awaits_next() && !earlier.is_some_and(Rollout::awaits_next) {
            let notice = rollout_notice(NoticeKind::NeedsApproval, rollout, rollout_facts(rollout));
            self.tell(Subject::Rollout(rollout.id), notice);
        }
        // From feature level 7 on, the record of its concern says whether a block is news.
        let is_blocked = !self.state.has(Feature::Concerns) && rollout.is_blocked(self.state);
        if is_blocked && !told.is_blocked {
            self.queue_notice(rollout_notice(NoticeKind::Blocked, rollout, rollout_facts(rollout)));
        }
        // A check that fails, is repeated and fails again is one block. Only a step ends it.
        told.is_blocked = is_blocked || (told.is_blocked && rollout.in_flight.is_empty());
        Some(told).filter(|told| rollout.is_active() && *told != Told::default())
    }

    /// This entry's failure that no further attempt will repair by itself.
    fn failure_in(&self, earlier: Option<&Rollout>, rollout: &Rollout) -> Option<RolloutFacts> {
        let turns_back = rollout.going_back.is_some() && earlier.is_some_and(|earlier| earlier.going_back.is_none());
        let mut own = self.events.iter().filter(|event| event.rollout() == Some(rollout.id));
        let is_of_alert =
            |event: &Event| matches!(event, Event::Alerts(it) if matches!(**it, AlertEvent::AlertFailedRollout { .. }));
        if own.clone().any(is_of_alert) {
            return Some(RolloutFacts { detail: rollout.alerts.failure.clone(), ..rollout_facts(rollout) });
        }
        // The night's result tells of it, as it does of a patch that has gone back.
        let terms = rollout.upgrade_terms.as_ref().filter(|_| turns_back);
        if terms.is_some_and(|terms| terms.went_back_for.is_some() && !terms.outlasts_occurrence) {
            return None;
        }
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
        Some(RolloutFacts { node: Some(name.clone()), detail, ..rollout_facts(rollout) })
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
                Some((NoticeKind::Paused, self.facts_of_new_pause(earlier, rollout, cause)))
            }
            _ if !is_new => None,
            RolloutStatus::AwaitingApproval => Some((NoticeKind::NeedsApproval, approval_facts(rollout))),
            RolloutStatus::AwaitingPromotion => Some((NoticeKind::NeedsApproval, rollout_facts(rollout))),
            RolloutStatus::Running | RolloutStatus::RollingBack => None,
            // The result of its occurrence tells of it.
            _ if rollout.upgrade_terms.as_ref().is_some_and(|terms| !terms.outlasts_occurrence) => None,
            // Each node that joins can start a catch-up.
            RolloutStatus::Succeeded | RolloutStatus::Superseded if rollout.kind == RolloutKind::CatchUp => None,
            RolloutStatus::Succeeded
            | RolloutStatus::Stopped
            | RolloutStatus::RolledBack
            | RolloutStatus::Superseded
            | RolloutStatus::Denied => {
                let detail = rollout.ended.as_ref().map(|ended| ended.why.clone()).unwrap_or_default();
                let by = rollout.end_request.as_ref().map(|request| request.by.clone());
                Some((NoticeKind::Finished, RolloutFacts { detail, by, ..rollout_facts(rollout) }))
            }
        }
    }

    fn facts_of_new_pause(&self, earlier: Option<&Rollout>, rollout: &Rollout, cause: PauseCause) -> RolloutFacts {
        let mut facts = pause_facts(self.state, rollout, cause);
        facts.waiting = earlier.and_then(|earlier| earlier.waiting.clone()).map(|waiting| waiting.on);
        if cause == PauseCause::ServiceKilled {
            let kill = self.events.iter().find(|event| matches!(event, Event::ServiceKilled { .. }));
            facts.node = kill.and_then(Event::node).map(|(node, _)| self.state.name_of(node));
        }
        facts
    }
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
