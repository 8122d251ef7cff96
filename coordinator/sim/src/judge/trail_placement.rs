//! Checks one group's events against the order of replica sets, the plan, and the rules for nodes that are out.
//! [`super::Serving`] judges the budgets.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{ReleaseIdent, RolloutId, WallTime};
use rollcall_proto::v1;
use rollcall_rollout::{
    AfterTurnBack, Event, HistoryRecord, Phase, RolloutKind, RolloutStatus, SkipCause, State, plan,
};

use super::forecast::Forecast;
use super::logged_places::LoggedPlaces;
use super::trail_state::{LoggedRollout, Member};
use crate::placement::Budgets;

type Members = BTreeMap<String, Member>;

/// A broken rule, and how.
type Broken = (&'static str, String);

/// The part of a trail that only runs with a placement have.
pub(super) struct PlacementTrail {
    budgets: Budgets,
    pub places: LoggedPlaces,
    /// The counters to increment.
    pub counted: Vec<&'static str>,
    /// The deadline of each node that is out.
    out: BTreeMap<String, Option<WallTime>>,
    primaries: BTreeSet<String>,
    kinds: BTreeMap<RolloutId, RolloutKind>,
    /// The rollouts in which a step has succeeded.
    proved: BTreeSet<RolloutId>,
    /// The members that a rollout has skipped as out, until their next update.
    behind: BTreeSet<String>,
    /// The target of each member's last step, if that has succeeded and the member still runs it.
    updated_to: BTreeMap<String, ReleaseIdent>,
    /// The rollout that has stopped each member since it was taken out. That rollout may retry and undo its step.
    stopped_while_out: BTreeMap<String, RolloutId>,
    /// The revision of the latest state in which a member has made a new statement.
    moved_at: u64,
    forecast: Option<Forecast>,
    waits_for: &'static str,
    /// What a state has broken since the last record.
    broken: Option<Broken>,
}

impl PlacementTrail {
    pub fn new(group: &str, budgets: Budgets) -> Self {
        Self {
            budgets,
            places: LoggedPlaces::new(group.parse().expect("the name is well-formed")),
            counted: Vec::new(),
            out: BTreeMap::new(),
            primaries: BTreeSet::new(),
            kinds: BTreeMap::new(),
            proved: BTreeSet::new(),
            behind: BTreeSet::new(),
            updated_to: BTreeMap::new(),
            stopped_while_out: BTreeMap::new(),
            moved_at: 0,
            forecast: None,
            waits_for: "",
            broken: None,
        }
    }

    /// Checks and keeps a state, if it is newer than all before.
    pub fn reached(&mut self, state: &State) {
        if self.places.latest().is_some_and(|latest| latest.revision() >= state.revision()) {
            return;
        }
        let what = self.places.misrecorded(state).or_else(|| self.places.held_up(state));
        self.broken = self.broken.take().or(what.map(|what| ("I-43", format!("at {}, {what}", state.revision()))));
        if self.places.moved_in(state).next().is_some() {
            (self.moved_at, self.forecast) = (state.revision().0, None);
        }
        let waiting = state.active_rollout(&self.places.group).and_then(|rollout| rollout.waiting.as_ref());
        let reason = waiting.map_or("", |waiting| waiting.on.name());
        if std::mem::replace(&mut self.waits_for, reason) != reason {
            self.counted.extend(counter_of(reason));
        }
        self.places.add(state);
    }

    /// Keeps a plan that was made for the latest state, if that is calm.
    pub fn planned(&mut self, plan: &v1::PlanRolloutResponse) {
        let is_current = self.places.latest().is_some_and(|state| state.revision().0 == plan.revision);
        self.forecast = (is_current && self.places.is_calm()).then(|| Forecast::new(plan));
    }

    /// Checks what must hold after a record.
    pub fn end_record(&mut self, record: &HistoryRecord) -> Option<Broken> {
        self.places.forget_before(record.revision.0);
        let overdue = self.out.iter().find(|(_, until)| until.is_some_and(|at| at <= record.stamp.wall_time));
        let overdue = overdue.map(|(node, _)| ("I-45", format!("{node} is still out after its deadline")));
        self.broken.take().or(overdue)
    }

    /// Checks an event. `members` and `rollouts` hold what came before it.
    pub fn follow(
        &mut self,
        record: &HistoryRecord,
        event: &Event,
        members: &Members,
        rollouts: &BTreeMap<RolloutId, LoggedRollout>,
    ) -> Option<Broken> {
        let revision = record.revision.0;
        let broken = match event {
            Event::TokenGranted { rollout, name, .. } => {
                let (node, logged) = (name.as_str(), rollouts.get(rollout)?);
                self.count_grant(revision, node, *rollout, members);
                let is_own_update = self.stopped_while_out.get(node) == Some(rollout);
                self.check_grant(node, *rollout, logged, members)
                    .or_else(|| self.check_out(revision, node, members).filter(|_| !is_own_update))
                    .or_else(|| self.check_primary(revision, node, (*rollout, logged), members))
            }
            Event::StepEntered { rollout, name, phase: Phase::Draining | Phase::Stopping, .. } => {
                self.check_primary(revision, name.as_str(), (*rollout, rollouts.get(rollout)?), members)
            }
            Event::StepTurned { name, turn: AfterTurnBack::GiveBack, .. } => {
                self.count_turn_back(revision, name.as_str(), members);
                None
            }
            Event::StepSkipped { name, cause: SkipCause::Out, .. } => {
                self.counted.push("members skipped as out");
                self.behind.insert(name.to_string());
                let is_due = members.get(name.as_str()).is_some_and(|it| it.is_out && it.is_unavailable());
                (!is_due).then(|| ("I-45", format!("{name} is skipped, although it is available or not out")))
            }
            _ => None,
        };
        self.remember(record, event, rollouts);
        broken.or(self.follow_forecast(revision, event, members).map(|what| ("plan", what)))
    }

    fn remember(&mut self, record: &HistoryRecord, event: &Event, rollouts: &BTreeMap<RolloutId, LoggedRollout>) {
        match event {
            Event::NodeTakenOut { name, until, .. } => {
                self.counted.push("nodes taken out");
                self.out.insert(name.to_string(), *until);
                self.stopped_while_out.remove(name.as_str());
            }
            Event::StepEntered { rollout, name, phase: Phase::Stopping, .. }
                if self.out.contains_key(name.as_str()) =>
            {
                self.stopped_while_out.insert(name.to_string(), *rollout);
            }
            Event::NodeReturning { name, .. } => drop(self.out.insert(name.to_string(), None)),
            Event::NodeBroughtIn { name, .. } => {
                let until = self.out.remove(name.as_str()).flatten();
                self.counted.extend(until.filter(|at| *at <= record.stamp.wall_time).map(|_| "nodes in by deadline"));
            }
            Event::RoleChanged { name, primary: true, .. } => drop(self.primaries.insert(name.to_string())),
            Event::RoleChanged { name, .. } => drop(self.primaries.remove(name.as_str())),
            Event::RolloutStarted { rollout, kind, .. } => drop(self.kinds.insert(*rollout, *kind)),
            Event::ReleaseChanged { name, .. } => drop(self.updated_to.remove(name.as_str())),
            Event::StepEntered { rollout, name, phase: Phase::Succeeded, .. } => {
                self.proved.insert(*rollout);
                let forward = rollouts.get(rollout).filter(|it| !it.goes_back && !self.is_restart(*rollout));
                if let Some(target) = forward.and_then(|logged| logged.target.clone()) {
                    self.updated_to.insert(name.to_string(), target);
                    if self.behind.remove(name.as_str()) && self.kinds[rollout] == RolloutKind::CatchUp {
                        self.counted.push("catch-ups after out");
                    }
                }
            }
            _ => {}
        }
    }

    fn is_restart(&self, rollout: RolloutId) -> bool {
        matches!(
            self.kinds.get(&rollout),
            Some(RolloutKind::Restart | RolloutKind::Reboot | RolloutKind::Reload | RolloutKind::Finalize)
        )
    }

    /// Checks that the first step goes alone, and that no member catches up twice.
    fn check_grant(&mut self, node: &str, id: RolloutId, logged: &LoggedRollout, members: &Members) -> Option<Broken> {
        let updated_to = self.updated_to.remove(node);
        let is_healthy = members.get(node).is_some_and(|member| !member.is_broken());
        if self.kinds.get(&id) == Some(&RolloutKind::CatchUp)
            && !logged.goes_back
            && is_healthy
            && updated_to == logged.target
        {
            return Some(("I-45", format!("{node} catches up in {id}, although its last step has brought it there")));
        }
        let (other, _) = logged.steps.iter().find(|(name, step)| *name != node && step.phase.holds_token())?;
        self.counted.push("steps that overlapped");
        let is_trial = self.budgets.per_set.is_some() && !logged.goes_back && !self.proved.contains(&id);
        is_trial.then(|| ("I-43", format!("{node} is granted a token of {id} while {other} goes first")))
    }

    /// Checks that a member that is out and unavailable gets a step only to continue an open turn, or after `node in`.
    fn check_out(&self, revision: u64, node: &str, members: &Members) -> Option<Broken> {
        let member = members.get(node)?;
        let [before, _] = self.places.around(revision)?;
        let was_open = before.revision().0 + 1 < revision
            || before.disruptions().keys().any(|id| before.nodes()[id].name.as_str() == node);
        (member.is_out && member.is_unavailable() && !was_open && !member.is_returning)
            .then(|| ("I-45", format!("{node} is admitted, but it is out and unavailable")))
    }

    /// Checks that a healthy primary waits for the queued replicas of its sets, or of its group if that limits no sets.
    fn check_primary(
        &self,
        revision: u64,
        node: &str,
        (id, logged): (RolloutId, &LoggedRollout),
        members: &Members,
    ) -> Option<Broken> {
        let is_sound = |member: &Member| member.release.is_some() && !member.is_unavailable() && !member.is_broken();
        (self.primaries.contains(node) && !logged.goes_back && is_sound(members.get(node)?)).then_some(())?;
        // The replicas wait for the end of the turn that it continues.
        (!self.places.continues_turn(revision, node)).then_some(())?;
        let is_ahead = |name: &str| {
            !self.primaries.contains(name)
                && self.places.stays_queued(revision, id, name)
                && (self.budgets.per_set.is_none() || self.places.share_a_set(revision, [node, name]))
        };
        let ahead = members.iter().filter(|(name, member)| is_sound(member) && is_ahead(name));
        let ahead: Vec<_> = ahead.map(|(name, _)| name).collect();
        (!ahead.is_empty())
            .then(|| ("I-43", format!("the primary {node} is admitted, and its replicas {ahead:?} are queued")))
    }

    /// Whether a member of one of the node's sets is down, and that may block the node.
    fn is_in_blocked_set(&self, revision: u64, node: &str, members: &Members) -> bool {
        let mut down = members.iter().filter(|(name, member)| *name != node && member.is_disrupted());
        self.budgets.per_set.is_some() && down.any(|(name, _)| self.places.share_a_set(revision, [node, name]))
    }

    fn count_grant(&mut self, revision: u64, node: &str, id: RolloutId, members: &Members) {
        let mut queued = members.keys().filter(|name| *name != node && self.places.stays_queued(revision, id, name));
        if queued.any(|name| self.is_in_blocked_set(revision, name, members)) {
            self.counted.push("grants past a blocked set");
        }
        if members.values().any(|member| member.is_unavailable() && !member.is_disrupted()) {
            self.counted.push("grants past a discounted member");
        }
    }

    /// Counts a step that turns back while its set is blocked, if a replica has moved since its grant.
    fn count_turn_back(&mut self, revision: u64, node: &str, members: &Members) {
        let has_moved = members.get(node).and_then(|member| member.token).is_some_and(|fence| fence.0 < self.moved_at);
        if has_moved && self.is_in_blocked_set(revision, node, members) {
            self.counted.push("turn-backs after a move");
        }
    }

    /// Compares an event with the plan, or drops the plan if the event is none of a rollout without faults.
    fn follow_forecast(&mut self, revision: u64, event: &Event, members: &Members) -> Option<String> {
        let forecast = self.forecast.as_mut()?;
        match event {
            Event::RolloutStarted { rollout, kind: RolloutKind::Update, .. } if forecast.rollout.is_none() => {
                forecast.rollout = Some(*rollout);
            }
            Event::TokenGranted { name, .. } => {
                self.counted.extend(forecast.is_as_assumed.then_some("grants predicted exactly"));
                return forecast.granted(name.as_str());
            }
            Event::TokenEnded { name, .. } => {
                let before = self.places.around(revision).map(|[before, _]| before);
                let is_fetching = |state: &State| {
                    let target = state.active_rollout(&self.places.group).map(|rollout| &rollout.target);
                    let next = self.places.members(state).find(|(node, _)| Some(node.name.as_str()) == forecast.next());
                    next.is_some_and(|(_, service)| service.prefetch.as_ref().map(|it| &it.release) != target)
                };
                let is_early = before.is_none_or(|before| {
                    let has_ended = |id: &_| members[before.nodes()[id].name.as_str()].token.is_none();
                    before.revision().0 + 1 < revision
                        || before.disruptions().keys().any(has_ended)
                        || is_fetching(before)
                        || !plan(before).is_empty()
                });
                forecast.ended(name.as_str(), is_early);
            }
            Event::RolloutEnded { status: RolloutStatus::Succeeded, .. } => {
                self.counted.push("plans compared");
                return self.forecast.take()?.succeeded(self.budgets.per_set.is_some());
            }
            Event::HealthChanged { name, .. } | Event::SessionClosed { name, .. }
                if members.get(name.as_str()).is_some_and(|it| it.is_out && !it.is_present) => {}
            Event::HealthChanged { name, .. } if members.get(name.as_str()).is_some_and(|it| it.token.is_some()) => {}
            Event::HealthChanged { .. }
            | Event::SessionOpened { .. }
            | Event::SessionClosed { .. }
            | Event::RoleChanged { .. }
            | Event::Lock { .. }
            | Event::Task(_)
            | Event::NodeHeld { .. }
            | Event::NodeTakenOut { .. }
            | Event::NodeBroughtIn { .. }
            | Event::StepFailed { .. }
            | Event::RolloutStarted { .. }
            | Event::RolloutPaused { .. }
            | Event::RolloutEnded { .. } => self.forecast = None,
            _ => {}
        }
        None
    }
}

fn counter_of(reason: &str) -> Option<&'static str> {
    match reason {
        "set_budget_exhausted" => Some("waits for a set"),
        "sets_unknown" => Some("waits for unknown sets"),
        "other_domain" => Some("waits for a domain"),
        "out_majority" => Some("waits for a majority"),
        _ => None,
    }
}
