//! Previews a rollout by running the planner and the gates on a copy of the state, with steps that succeed.
//!
//! Steps end in the order of their grants, as they do if all take equally long.

use std::collections::{BTreeSet, VecDeque};

use rollcall_ident::{GroupName, Millis, NodeId, NodeName, ReleaseIdent, Revision, RolloutId, SetNames, WallTime};

use super::next_grant;
use super::notes::{PlanNote, not_checked, notes, on_downgrades};
use super::packages::on_known_plans;
use crate::model::answer::{Rejection, WaitingOn};
use crate::model::log::{Actor, Command, LogEntry, Proposal, RolloutVerb};
use crate::model::placement::domain_of;
use crate::model::policy::{Closed, covering, openness};
use crate::model::state::{Group, Rollout, RolloutKind, State, Upgrade, member_count};
use crate::rules::candidate::Candidate;
use crate::rules::fetched::known_blockers;
use crate::rules::gate::{Point, rollout_moves};

/// What a rollout would do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Preview {
    /// In order; steps of one round may be under way together.
    pub rounds: Vec<PlannedRound>,
    /// Members that run the target already.
    pub unchanged: Vec<NodeName>,
    /// What would block it now. The rounds assume that these blockers are gone.
    pub blockers: Vec<WaitingOn>,
    /// What else an operator should know.
    pub notes: Vec<PlanNote>,
    /// The rollout that is moving the group to this target already. The rounds are what is left to do.
    pub active: Option<RolloutId>,
    /// The estimated duration, from the group's earlier steps. `None` if there were none.
    pub takes: Option<Millis>,
    /// The window that it would run in. `None` without windows and freezes.
    pub window: Option<WindowFit>,
}

/// Steps that may be under way together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedRound {
    /// The batch of the policy that it belongs to, from 0 on.
    pub batch: u32,
    /// Whether a person must promote the batch before it.
    pub awaits_promotion: bool,
    /// The steps, in order.
    pub steps: Vec<PlannedStep>,
}

/// One step that would be taken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedStep {
    /// The node.
    pub node: NodeName,
    /// What it runs now.
    pub from: Option<ReleaseIdent>,
    /// The rule that determines its position.
    pub placed_by: &'static str,
    /// Its failure domain.
    pub domain: Option<String>,
    /// Its replica sets, if the group limits sets and they are known.
    pub sets: Option<SetNames>,
}

/// The window that a rollout would fall into.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WindowFit {
    /// When the window opens, or now if it is open.
    pub opens_at: WallTime,
    /// When it closes, if ever.
    pub closes_at: Option<WallTime>,
    /// Whether the rollout ends before that. `None` without an estimate.
    pub fits: Option<bool>,
}

/// Simulates a rollout of `group` to `target`.
///
/// # Errors
/// The rejection that starting the rollout would get.
pub fn preview(state: &State, group: &GroupName, target: &ReleaseIdent) -> Result<Preview, Rejection> {
    let start =
        Command::StartRollout { group: group.clone(), target: target.clone(), digest: None, kind: RolloutKind::Update };
    simulate(state, group, start)
}

/// Like [`preview`], for a rollout to a version of a system package.
///
/// # Errors
/// The rejection that starting the rollout would get.
pub fn preview_upgrade(state: &State, upgrade: &Upgrade) -> Result<Preview, Rejection> {
    simulate(state, &upgrade.group, Command::StartUpgrade(Box::new(upgrade.clone())))
}

fn simulate(real: &State, group: &GroupName, start: Command) -> Result<Preview, Rejection> {
    let mut state = real.clone();
    let active = match propose(&mut state, start.clone()) {
        Err(Rejection::AlreadyGoingThere { rollout, .. }) => {
            propose(&mut state, Command::Steer { rollout, verb: RolloutVerb::Stop })?;
            propose(&mut state, start).map(|()| Some(&real.rollouts[&rollout]))?
        }
        started => started.map(|()| None)?,
    };
    let started = state.active_rollout(group).or_else(|| state.latest_rollout(group)).expect("it was just started");
    let unchanged =
        started.unchanged.keys().filter_map(|id| state.nodes.get(id)).map(|node| node.name.clone()).collect();
    let is_approved = active.is_some_and(|rollout| rollout.approved_by.is_some());
    let paused =
        active.and_then(|it| rollout_moves(real, it).err()).filter(|on| matches!(on, WaitingOn::Paused { .. }));
    let mut preview = Preview {
        rounds: Vec::new(),
        unchanged,
        blockers: paused.into_iter().chain(known_blockers(real, &real.groups[group], &started.target)).collect(),
        notes: [on_downgrades(&state, started), notes(real, &real.groups[group])].concat(),
        active: active.map(|rollout| rollout.id),
        takes: None,
        window: None,
    };
    preview.notes.extend(on_known_plans(real, &real.groups[group], &started.target));
    if active.unwrap_or(started).awaits_own_approval() {
        preview.notes.extend(not_checked(real, &real.groups[group], &started.target));
    }
    // The simulated rollout has no limit.
    let waits_on = active.and_then(|it| it.waiting.as_ref()).map(|waiting| &waiting.on);
    preview.blockers.extend(waits_on.filter(|on| matches!(on, WaitingOn::RightsMissing { .. })).cloned());
    let mut simulation = Simulation { id: started.id, state, group: group.clone(), in_flight: VecDeque::new() };
    simulation.state.assume(|transition| transition.assume_fetched(simulation.id));
    if let Some(active) = active {
        simulation.state.assume(|transition| transition.assume_approved_like(simulation.id, active));
    }
    let (mut awaits_promotion, mut listed, mut round) = (false, BTreeSet::new(), 0);
    // BOUND: each iteration completes a step or removes a blocker, so three per member are enough.
    for _ in 0..=3 * simulation.member_count() {
        while let Some((step, batch)) = simulation.grant(round) {
            if preview.rounds.len() == round {
                let awaits_promotion = std::mem::take(&mut awaits_promotion);
                preview.rounds.push(PlannedRound { batch, awaits_promotion, steps: Vec::new() });
            }
            preview.rounds[round].steps.push(step);
        }
        if let Some(ended) = simulation.succeed_oldest() {
            round = ended + 1;
        } else if let Some(blocker) = simulation.blocker() {
            simulation.state.assume(|transition| transition.assume_unblocked(simulation.id, &blocker));
            match blocker {
                // These waits are a normal part of a rollout and are not listed as blockers.
                WaitingOn::Promotion { .. } => awaits_promotion = true,
                WaitingOn::Approval if is_approved => {}
                WaitingOn::Delay
                | WaitingOn::Next
                | WaitingOn::LeaderMoves { .. }
                | WaitingOn::EarlierWaiter { .. } => {}
                blocker if !listed.insert(format!("{blocker:?}")) => {}
                blocker => preview.blockers.push(blocker),
            }
        } else {
            break;
        }
    }
    if let Some(found) = simulation.state.groups.get(group) {
        preview.takes = takes(found, &preview.rounds);
        preview.window = window(&simulation.state, found, preview.takes);
    }
    Ok(preview)
}

pub(super) fn propose(state: &mut State, command: Command) -> Result<(), Rejection> {
    let proposal =
        Proposal { actor: Actor::coordinator(), reason: None, request_id: None, expected_revision: None, command };
    let revision = Revision(state.revision.0 + 1);
    state.apply_without_lint(revision, &LogEntry::new(state.now, proposal)).outcome.map(|_| ())
}

/// Estimates how long the rest of an active rollout takes once it moves, if all of the group's limits can be used.
#[must_use]
pub fn time_left(state: &State, rollout: &Rollout) -> Option<Millis> {
    let group = state.groups.get(&rollout.group).filter(|_| rollout.is_active())?;
    let (policy, members) = (&group.policy, member_count(group));
    let width = policy.max_parallel.of(members).min(policy.max_unavailable.of(members)).max(1);
    let open = rollout.queue.len() + rollout.in_flight.len() + rollout.failed.len();
    let waves = (open as u64).div_ceil(u64::from(width));
    let batch = policy.batches.last().map(|size| size.of(members).max(1));
    let pauses = match batch {
        Some(size) => (open as u64).div_ceil(u64::from(size)),
        None if policy.canary > 0 || policy.batch_per_domain => 0,
        None => waves,
    };
    Some(Millis(group.typical_step?.0 * waves + policy.delay.0 * pauses.saturating_sub(1)))
}

/// Estimates the duration of the rounds from the group's typical step.
fn takes(group: &Group, rounds: &[PlannedRound]) -> Option<Millis> {
    let step = group.typical_step?;
    let policy = &group.policy;
    let has_batches = policy.canary > 0 || !policy.batches.is_empty() || policy.batch_per_domain;
    let pauses = rounds.windows(2).filter(|pair| !has_batches || pair[0].batch != pair[1].batch).count();
    Some(Millis(step.0 * rounds.len() as u64 + policy.delay.0 * pauses as u64))
}

fn window(state: &State, group: &Group, takes: Option<Millis>) -> Option<WindowFit> {
    if group.windows.is_empty() && state.freezes.is_empty() {
        return None;
    }
    let at = |now| openness(group.windows.values(), covering(&state.freezes, &group.name), now);
    let now = state.now.wall_time;
    let opens_at = match at(now).closed {
        None => now,
        Some(Closed::OutsideWindow { opens_at }) => opens_at?,
        Some(Closed::Frozen { until, .. }) => until?,
    };
    let closes_at = at(opens_at).closes_at;
    let fits = takes.map(|takes| closes_at.is_none_or(|closes_at| opens_at.0 + takes.0 <= closes_at.0));
    Some(WindowFit { opens_at, closes_at, fits })
}

/// A copy of the state in which every step succeeds.
struct Simulation {
    state: State,
    group: GroupName,
    id: RolloutId,
    /// The granted steps with their rounds, oldest first.
    in_flight: VecDeque<(NodeId, usize)>,
}

impl Simulation {
    /// Makes the grant that the planner would make now. Returns the step and its batch.
    fn grant(&mut self, round: usize) -> Option<(PlannedStep, u32)> {
        let grant = next_grant(&self.state, self.state.groups.get(&self.group)?)?;
        let Command::GrantToken { node, .. } = grant else { return None };
        let planned = (self.planned(node)?, self.state.rollouts.get(&self.id)?.batch.number);
        propose(&mut self.state, grant).ok()?;
        self.in_flight.push_back((node, round));
        Some(planned)
    }

    fn planned(&self, node: NodeId) -> Option<PlannedStep> {
        let candidate = Candidate::new(&self.state, self.state.rollouts.get(&self.id)?, node)?;
        let placed_by = if candidate.is_repair() {
            "repairs_unhealthy_first"
        } else if candidate.is_held_back_as_primary() {
            "primary_last"
        } else {
            "by_order"
        };
        let Candidate { group, node, service, .. } = candidate;
        Some(PlannedStep {
            node: node.name.clone(),
            from: service.release.clone(),
            placed_by,
            domain: domain_of(&group.policy, node).map(str::to_owned),
            sets: group.layout.sets_of(node.id).filter(|_| group.policy.limits_sets()).cloned(),
        })
    }

    fn member_count(&self) -> usize {
        // The extra iterations are for blockers of the whole rollout.
        self.state.groups.get(&self.group).map_or(0, |group| group.members.len()) + 8
    }

    /// What the first in the order waits on.
    fn blocker(&self) -> Option<WaitingOn> {
        let rollout = self.state.active_rollout(&self.group)?;
        Candidate::first(&self.state, rollout)?.admit(Point::Grant).err()
    }

    /// Completes the oldest step in flight, and returns its round.
    fn succeed_oldest(&mut self) -> Option<usize> {
        let (node, round) = self.in_flight.pop_front()?;
        self.state.assume(|transition| transition.assume_succeeded(self.id, node));
        Some(round)
    }
}
