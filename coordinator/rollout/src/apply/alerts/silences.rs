//! Begins and ends the silences of turns. The leader makes Alertmanager's silences match these records.
//!
//! ```text
//! ─asks for A→ awaited ─made, or 5 s→ held ─the work ends→ grace ─deadline, or the member breaks→ removed
//!                                       │                    └─ one of several members breaks → lifted ─deadline→ removed
//!                                       └─ failure, pause or maximum → ended ─the work ends→ removed
//! ```

use rollcall_ident::{Feature, Fence, GroupName, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::alerts::{AlertEvent, SILENCE_WAIT, Silence, SilenceStage};
use crate::model::disruption::{Disruption, Scope, Stage, Work};
use crate::model::state::{DeadlineKey, Node, State, Way};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::work::aftermath::Aftermath;

/// A node, and the grant of its turn.
type Turn = (NodeId, Fence);

impl Transition<'_> {
    /// Whether commit point A must wait for the silence of the node's turn. The first call asks for that silence.
    pub(in crate::apply) fn awaits_silence(&mut self, node: NodeId) -> bool {
        let state = &*self.state;
        let Some(open) = state.disruptions.get(&node).filter(|_| state.alerting.connection.is_some()) else {
            return false;
        };
        let (turn, scope) = ((node, open.fence), open.scope.clone());
        let silence = match state.alerting.silences.get(&turn) {
            Some(known) if known.stage == SilenceStage::Ended => return false,
            Some(known) if known.scope == scope || known.scope == Scope::Machine => {
                return known.stage == SilenceStage::Awaited && !is_planted(Planted::DrainBeforeSilence);
            }
            Some(known) => Silence { scope, stage: SilenceStage::Awaited, ..known.clone() },
            None if !needs_silence(state, &state.nodes[&node], open) => return false,
            None => Silence {
                rollout: state.work_of(node),
                scope,
                comment: comment_on(state, &state.nodes[&node], open),
                latest_end: self.clock() + state.alerting.settings.max_silence,
                stage: SilenceStage::Awaited,
            },
        };
        self.put_silence(turn, Some(silence));
        !is_planted(Planted::DrainBeforeSilence)
    }

    pub(super) fn note_silences(&mut self, turns: &[Turn], problem: &str) {
        self.note_silence_problem(Some(problem).filter(|problem| !problem.is_empty()));
        turns.iter().for_each(|turn| self.stop_awaiting_silence(*turn));
    }

    /// The record stays as it is, so the gate still ignores what the silence has matched.
    pub(super) fn note_expired_silence(&mut self, turn: Turn, list: &str) {
        let alerting = &mut self.state.alerting;
        let Some(comment) = alerting.silences.get(&turn).map(|silence| silence.comment.clone()) else { return };
        let mut lists = alerting.expired_silences.get(&turn).cloned().unwrap_or_default();
        if lists.insert(list.to_owned()) {
            alerting.expired_silences.insert(turn, lists);
            self.emit_alert(AlertEvent::SilenceExpired { comment });
        }
    }

    fn note_silence_problem(&mut self, problem: Option<&str>) {
        let before = self.state.alerting.silence_failure.take();
        let since = before.as_ref().map_or(self.now, |(since, _)| *since);
        self.state.alerting.silence_failure = problem.map(|problem| (since, problem.to_owned()));
        match (before, problem) {
            (None, Some(problem)) => self.emit_alert(AlertEvent::SilencesFailed { problem: problem.to_owned() }),
            (Some(_), None) => self.emit_alert(AlertEvent::SilencesRecovered),
            _ => {}
        }
    }

    /// Passes the commit point that has waited for the silence. Its gates are asked again.
    fn stop_awaiting_silence(&mut self, turn @ (node, fence): Turn) {
        let awaited = self.state.alerting.silences.get(&turn).filter(|it| it.stage == SilenceStage::Awaited);
        let Some(silence) = awaited.cloned() else { return };
        self.put_silence(turn, Some(Silence { stage: SilenceStage::Held, ..silence }));
        let is_waiting = |open: &Disruption| open.fence == fence && open.stage == Stage::Ready;
        if self.state.disruptions.get(&node).is_some_and(is_waiting) {
            self.repeat_commit_point(node);
        }
    }

    pub(in crate::apply) fn time_out_silence(&mut self, turn: Turn) {
        match self.state.alerting.silences.get(&turn).map(|silence| silence.stage) {
            Some(SilenceStage::Awaited) => {
                if self.state.alerting.silence_failure.is_none() {
                    self.note_silence_problem(Some(&format!("none was made within {SILENCE_WAIT}")));
                }
                self.stop_awaiting_silence(turn);
            }
            _ => self.end_silence(turn),
        }
    }

    /// Starts the grace when the work of the node's turn ends.
    pub(in crate::apply) fn begin_silence_grace(&mut self, node: NodeId) {
        let Some(turn) = self.state.disruptions.get(&node).map(|open| (node, open.fence)) else { return };
        let Some(silence) = self.state.alerting.silences.get(&turn).cloned() else { return };
        let end = (self.clock() + self.state.alerting.settings.grace).min(silence.latest_end);
        match silence.stage {
            SilenceStage::Grace(_) | SilenceStage::Lifted(_) => {}
            SilenceStage::Ended => self.put_silence(turn, None),
            SilenceStage::Awaited | SilenceStage::Held => {
                let has_grace = end > self.clock();
                self.put_silence(turn, has_grace.then_some(Silence { stage: SilenceStage::Grace(end), ..silence }));
            }
        }
    }

    /// Ends the node's silences at once, because it may be broken. INVARIANT I-60
    pub(in crate::apply) fn end_silences_of_node(&mut self, node: NodeId) {
        let own = self.state.alerting.silences.range((node, Fence(0))..=(node, Fence(u64::MAX)));
        for turn in own.map(|(turn, _)| *turn).collect::<Vec<Turn>>() {
            self.end_silence(turn);
        }
    }

    /// Ends the grace of a member that has broken after its turn, whatever the work was. INVARIANT I-60
    pub(in crate::apply) fn end_grace_if_broken(&mut self, node: NodeId, name: &GroupName) {
        let state = &*self.state;
        if state.alerting.silences.is_empty() || !state.has(Feature::AlertSources) {
            return;
        }
        let own = state.alerting.silences.range((node, Fence(0))..=(node, Fence(u64::MAX)));
        let graces =
            own.filter(|(_, silence)| matches!(silence.stage, SilenceStage::Grace(_)) && silence.scope.contains(name));
        let is_broken = || {
            let member = state.nodes.get(&node).filter(|member| member.services.contains_key(name));
            state
                .groups
                .get(name)
                .zip(member)
                .is_some_and(|(group, member)| Aftermath::of(state, group, member).needs_repair())
        };
        let rest_of = |silence: &Silence| {
            let SilenceStage::Grace(end) = silence.stage else { return None };
            let covers_another = state.group_names_of(node).iter().any(|it| it != name && silence.scope.contains(it));
            covers_another.then(|| Silence { stage: SilenceStage::Lifted(end), ..silence.clone() })
        };
        let rests: Vec<_> = graces.filter(|_| is_broken()).map(|(turn, silence)| (*turn, rest_of(silence))).collect();
        rests.into_iter().for_each(|(turn, rest)| self.put_silence(turn, rest));
    }

    /// Ends the silences of a rollout that needs a person. INVARIANT I-60
    pub(in crate::apply) fn end_silences_of_rollout(&mut self, id: RolloutId) {
        let own = self.state.alerting.silences.iter().filter(|(_, silence)| silence.rollout == Some(id));
        for turn in own.map(|(turn, _)| *turn).collect::<Vec<Turn>>() {
            self.end_silence(turn);
        }
    }

    /// The record stays while its turn runs, so that the turn gets no new silence.
    fn end_silence(&mut self, turn @ (node, fence): Turn) {
        let is_running = |open: &Disruption| open.fence == fence && open.stage != Stage::Ended;
        let silence = self.state.alerting.silences.get(&turn).cloned();
        let ended = silence.filter(|_| self.state.disruptions.get(&node).is_some_and(is_running));
        self.put_silence(turn, ended.map(|silence| Silence { stage: SilenceStage::Ended, ..silence }));
    }

    /// Moves the end of the node's silence, after the node has left or returned.
    pub(in crate::apply) fn follow_presence_with_silence(&mut self, node: NodeId) {
        let Some(turn) = self.state.disruptions.get(&node).map(|open| (node, open.fence)) else { return };
        if let Some(silence) = self.state.alerting.silences.get(&turn).filter(|it| it.stage == SilenceStage::Held) {
            self.put_silence(turn, Some(silence.clone()));
        }
    }

    fn put_silence(&mut self, turn @ (node, fence): Turn, silence: Option<Silence>) {
        let due = silence.as_ref().and_then(|silence| match silence.stage {
            SilenceStage::Awaited => Some(self.clock() + SILENCE_WAIT),
            // A machine that stays away for `reboot_timeout` pages, whatever its turn is for.
            SilenceStage::Held => [Some(silence.latest_end), self.latest_return_of(node)].into_iter().flatten().min(),
            SilenceStage::Grace(end) | SilenceStage::Lifted(end) => Some(end),
            SilenceStage::Ended => None,
        });
        let key = DeadlineKey::Silence(node, fence);
        // A rollout's watch may wait for the former end. Every entry reconciles the tasks.
        if self.state.deadline(&key).is_some_and(|former| Some(former) != due) {
            self.touched.extend(self.state.group_names_of(node));
        }
        self.state.deadlines.put(key, due);
        if silence.is_none() {
            self.state.alerting.expired_silences.remove(&turn);
        }
        self.state.alerting.silences.put(turn, silence);
    }
}

/// A member that an earlier turn has left broken must keep paging, also while a retry or a rollback repairs it.
fn needs_silence(state: &State, node: &Node, open: &Disruption) -> bool {
    let in_scope = || state.groups_of(node).map(|(group, _)| group).filter(|group| open.scope.contains(&group.name));
    let goes_back = matches!(&open.work, Work::Step(_, id) if state.rollouts[id].steps[&node.id].way == Way::Back);
    let is_left_broken =
        (goes_back || open.first_fence != open.fence) && in_scope().any(|group| state.needs_repair(group, node));
    let has_matchers = in_scope().any(|group| !group.policy.silence_alerts.is_empty())
        || (open.scope == Scope::Machine && !state.alerting.settings.machine_silences.is_empty());
    has_matchers && !is_left_broken && !state.work_of(node.id).is_some_and(|id| state.has_failed(id))
}

fn comment_on(state: &State, node: &Node, open: &Disruption) -> String {
    let (work, reason) = match &open.work {
        Work::Step(group, id) => {
            let rollout = &state.rollouts[id];
            (format!("{} {id} of {group}", rollout.kind), rollout.reason.clone())
        }
        Work::Task(id) => (format!("{} {id}", state.tasks[id].kind), state.tasks[id].reason.clone()),
        Work::Command => ("lock".to_owned(), state.locks.get(&node.id).map(|lock| lock.claim.purpose.clone())),
    };
    format!("{work} on {}{}", node.name, reason.map(|reason| format!(": {reason}")).unwrap_or_default())
}
