//! Runs the planner and the gates on a copy of the state, with steps that succeed.
//!
//! Steps end in the order of their grants, as they do if all take equally long.

use std::collections::{BTreeSet, VecDeque};

use rollcall_ident::{GroupName, NodeId, NodeName, ReleaseIdent, Revision, RolloutId, SetNames};

use super::next_grant;
use crate::model::answer::{Rejection, WaitingOn};
use crate::model::log::{Actor, Command, LogEntry, Proposal};
use crate::model::placement::domain_of;
use crate::model::state::State;
use crate::rules::gates::gate::Point;
use crate::rules::work::candidate::Candidate;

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

/// A copy of the state in which every step succeeds.
pub(super) struct Simulation {
    pub state: State,
    group: GroupName,
    id: RolloutId,
    /// The granted steps with their rounds, oldest first.
    in_flight: VecDeque<(NodeId, usize)>,
}

impl Simulation {
    pub fn new(mut state: State, id: RolloutId) -> Self {
        if !state.alerting.gated_groups.is_empty() {
            state.assume(|transition| transition.assume_no_alerts());
        }
        Self { group: state.rollouts[&id].group.clone(), state, id, in_flight: VecDeque::new() }
    }

    /// Runs the rollout until it ends, or until `is_enough` accepts the rounds that are complete. Also returns what has
    /// blocked it on the way.
    pub fn run(&mut self, is_enough: impl Fn(&[PlannedRound]) -> bool) -> (Vec<PlannedRound>, Vec<WaitingOn>) {
        let mut rounds: Vec<PlannedRound> = Vec::new();
        let mut blockers = Vec::new();
        let mut listed = BTreeSet::new();
        let mut awaits_promotion = false;
        let mut round = 0;
        // BOUND: each iteration completes a step or removes a blocker, so three per member are enough.
        for _ in 0..=3 * self.member_count() {
            if rounds.len() == round && is_enough(&rounds) {
                break;
            }
            while let Some((step, batch)) = self.grant(round) {
                if rounds.len() == round {
                    let awaits_promotion = std::mem::take(&mut awaits_promotion);
                    rounds.push(PlannedRound { batch, awaits_promotion, steps: Vec::new() });
                }
                rounds[round].steps.push(step);
            }
            if let Some(ended) = self.succeed_oldest() {
                round = ended + 1;
            } else if let Some(blocker) = self.blocker() {
                self.state.assume(|transition| transition.assume_unblocked(self.id, &blocker));
                match blocker {
                    // These waits are a normal part of a rollout and are not listed as blockers.
                    WaitingOn::Promotion { .. } => awaits_promotion = true,
                    WaitingOn::Delay
                    | WaitingOn::Next
                    | WaitingOn::LeaderMoves { .. }
                    | WaitingOn::EarlierWaiter { .. } => {}
                    blocker if !listed.insert(format!("{blocker:?}")) => {}
                    blocker => blockers.push(blocker),
                }
            } else {
                break;
            }
        }
        (rounds, blockers)
    }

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

pub(super) fn propose(state: &mut State, command: Command) -> Result<(), Rejection> {
    let proposal =
        Proposal { actor: Actor::coordinator(), reason: None, request_id: None, expected_revision: None, command };
    let revision = Revision(state.revision.0 + 1);
    state.apply_without_lint(revision, &LogEntry::new(state.now, proposal)).outcome.map(|_| ())
}
