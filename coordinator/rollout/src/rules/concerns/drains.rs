//! Compares a drained machine with its record, and finds the work that it must do before it is in again.

use rollcall_ident::{NodeName, ReleaseIdent, Revision, RolloutId};

use crate::model::answer::WaitingOn;
use crate::model::state::{
    DrainProblem, DrainRecord, Group, Health, MissedWork, Node, Obstacle, Phase, Rollout, RolloutKind, RolloutStatus,
    SkipCause, State, Step, Way,
};
use crate::rules::gates::gate::{Point, rollout_moves};
use crate::rules::work::candidate::Candidate;

/// How the machine differs from what the cluster has recorded, if it does.
pub(crate) fn drain_mismatch(node: &Node) -> Option<DrainProblem> {
    if node.has_unrecorded_drain || node.drain.as_ref().is_some_and(|drain| drain.is_unconfirmed) {
        return Some(DrainProblem::Unrecorded);
    }
    let drain = node.drain.as_ref().filter(|it| node.is_drained() && !it.is_returning && !node.is_departed())?;
    node.services.iter().filter(|(_, service)| service.instance.is_some()).find_map(|(group, service)| {
        if service.primary && drain.promoted.contains(group) {
            Some(DrainProblem::Promoted { group: group.clone() })
        } else {
            drain.undrained.contains(group).then(|| DrainProblem::NotDrained { group: group.clone() })
        }
    })
}

/// A service that may still be drained after `node in`, unless a new turn runs its hooks.
pub(crate) fn unknown_undrain(state: &State, node: &Node) -> Option<DrainProblem> {
    let open = state.disruptions.get(&node.id).filter(|open| open.is_work_over() && node.drain.is_none())?;
    let (group, _) = open.services.iter().find(|(_, service)| service.lacks_undrain_proof())?;
    Some(DrainProblem::UndrainUnknown { group: group.clone() })
}

impl Node {
    /// Why it may serve, although `node drain` has taken it out.
    #[must_use]
    pub fn drain_problem(&self) -> Option<String> {
        let mismatch = drain_mismatch(self).filter(|problem| *problem != DrainProblem::Unrecorded);
        let is_skipped = self.is_drained() && self.drain.as_ref().is_some_and(|drain| drain.has_skipped_hooks);
        mismatch.map(|problem| problem.to_string()).or_else(|| is_skipped.then(|| "its drain was skipped".to_owned()))
    }
}

/// Whether a drained machine has come back, and nobody has brought it in.
pub(crate) fn runs_again(node: &Node) -> bool {
    let was_off = node.drain.as_ref().is_some_and(|drain| drain.has_departed || drain.booted_at > Revision(0));
    was_off && node.session().is_some() && node.is_drained() && !node.is_returning()
}

impl MissedWork {
    /// What a drained member misses with this step, unless it is an update. A catch-up can follow an update at any time.
    pub fn of(rollout: &Rollout, step: &Step, node: &Node) -> Option<Self> {
        let kind = match rollout.kind {
            _ if step.way == Way::Back => RolloutKind::Rollback,
            // Only a new process shows later that the member has read its files again.
            RolloutKind::Reload => RolloutKind::Restart,
            RolloutKind::Finalize => return None,
            kind => kind,
        };
        (kind == RolloutKind::Rollback || kind.is_restart()).then(|| Self {
            group: rollout.group.clone(),
            kind,
            rollout: rollout.id,
            release: node.services.get(&rollout.group).and_then(|service| service.release.clone()),
            limit: rollout.limit.clone(),
            done_by: None,
        })
    }

    /// Whether the member still has to do it.
    pub fn is_owed(&self, state: &State, node: &Node, drain: &DrainRecord) -> bool {
        let Some((group, service)) = state.groups.get(&self.group).zip(node.services.get(&self.group)) else {
            return false;
        };
        let is_after_request = |seen_at: Revision| seen_at.0 > self.rollout.0;
        let is_open = match self.kind {
            RolloutKind::Reboot => !is_after_request(drain.booted_at),
            RolloutKind::Finalize => false,
            RolloutKind::Restart | RolloutKind::Reload => {
                // The next process of a service that is stopped is a new one.
                let is_stopped = node.is_down(&self.group) && service.health == Health::Critical;
                !is_stopped && drain.processes.get(&self.group).is_some_and(|(_, seen_at)| !is_after_request(*seen_at))
            }
            RolloutKind::Update | RolloutKind::Rollback | RolloutKind::CatchUp => {
                let goes_back = state.active_update(&self.group).is_some_and(|it| it.going_back.is_some());
                service.release == self.release && (goes_back || group.target != self.release)
            }
        };
        is_open && service.release.is_some() && !self.is_given_up(state, node)
    }

    /// Whether an operator has skipped its step, or has stopped the restart before it had reached the member.
    fn is_given_up(&self, state: &State, node: &Node) -> bool {
        let Some(rollout) = self.done_by.and_then(|id| state.rollouts.get(&id)) else { return false };
        let is_stopped = rollout.id == self.rollout && rollout.status == RolloutStatus::Stopped;
        (is_stopped && self.kind.is_restart())
            || rollout.steps.get(&node.id).is_some_and(|step| step.skipped == Some(SkipCause::Operator))
    }

    /// The rollout that was to repeat a restart, if an operator has stopped it.
    pub fn stopped_by_operator(&self, state: &State) -> Option<RolloutId> {
        let is_stopped = |id: &_| state.status_of(*id).is_none_or(|status| status == RolloutStatus::Stopped);
        self.done_by.filter(|id| self.kind.is_restart() && is_stopped(id))
    }

    /// Whether the group and the agent allow a rollout that repeats a restart.
    pub fn can_be_repeated(&self, group: &Group, node: &Node) -> bool {
        node.capable_session.is_some() && (self.kind != RolloutKind::Reboot || group.policy.max_reboots > 0)
    }
}

/// Why the work that a returning node has missed can't begin, if it can't. Nothing needs a person while it has a turn.
pub(crate) fn blocked_return(state: &State, node: &Node) -> Option<DrainProblem> {
    let drain = node.drain.as_ref().filter(|drain| drain.is_returning && !state.has_running_turn(node.id))?;
    drain.missed.iter().find_map(|work| {
        let obstacle = obstacle_of(state, node, work)?;
        Some(DrainProblem::MissedWork { group: work.group.clone(), kind: work.kind, rollout: work.rollout, obstacle })
    })
}

fn obstacle_of(state: &State, node: &Node, work: &MissedWork) -> Option<Obstacle> {
    let group = state.groups.get(&work.group)?;
    if node.session().is_none() {
        return Some(Obstacle::Away);
    }
    if let Some(rollout) = state.active_rollout(&group.name) {
        let on = match Candidate::new(state, rollout, node.id).filter(|it| it.step.phase == Phase::Queued) {
            // The refusal of the grant has the names.
            Some(step) => step
                .admit(Point::AfterRunningTurns)
                .err()
                .filter(|on| !ends_soon(state, on))
                .map(|on| step.admit(Point::Grant).err().filter(|named| named.name() == on.name()).unwrap_or(on)),
            // The work follows that rollout, which may wait for this node.
            None => rollout_moves(state, rollout).err().or_else(|| {
                let on = &rollout.waiting.as_ref().filter(|_| rollout.in_flight.is_empty())?.on;
                (!ends_soon(state, on)).then(|| on.clone())
            }),
        };
        return on.map(|on| Obstacle::Waits(rollout.id, on));
    }
    if let Some(stopped) = work.stopped_by_operator(state) {
        Some(Obstacle::Stopped(stopped))
    } else if work.kind.is_restart() {
        (!work.can_be_repeated(group, node)).then_some(Obstacle::Forbidden)
    } else {
        (catch_up_target(state, group).is_none() || !group.astray.contains_key(&node.id)).then_some(Obstacle::NoCatchUp)
    }
}

/// Whether the wait is a usual part of a rollout that moves.
fn ends_soon(state: &State, on: &WaitingOn) -> bool {
    match on {
        WaitingOn::MachineNeeded { on, .. } => ends_soon(state, on),
        WaitingOn::Alerts(wait) => wait.is_expected(),
        on if on.is_about_budget() => {
            let has_turn = |name: &NodeName| state.node_named(name).is_some_and(|node| state.has_running_turn(node.id));
            on.nodes().iter().any(has_turn)
        }
        // The node has not reported in this session yet.
        WaitingOn::NodeAway { .. } => true,
        _ => matches!(
            on,
            WaitingOn::Nothing
                | WaitingOn::EarlierWaiter { .. }
                | WaitingOn::InTask { .. }
                | WaitingOn::NodeLocked { .. }
                | WaitingOn::TokenElsewhere { .. }
                | WaitingOn::OrderTurn { .. }
                | WaitingOn::Prefetching { .. }
                | WaitingOn::Downloading { .. }
                | WaitingOn::StepsInFlight { .. }
                | WaitingOn::FirstAlone { .. }
                | WaitingOn::BatchRuns { .. }
                | WaitingOn::Delay
                | WaitingOn::PrimaryLast { .. }
                | WaitingOn::PrimaryLastInSet { .. }
                | WaitingOn::LeaderMoves { .. }
        ),
    }
}

/// The target of the catch-up that starts by itself for the members that are off it, if one does.
pub(crate) fn catch_up_target<'a>(state: &State, group: &'a Group) -> Option<&'a ReleaseIdent> {
    let is_at_rest = group.active_rollout.is_none() && group.settled && group.policy.catch_up;
    group.target.as_ref().filter(|target| is_at_rest && state.quarantined(&group.name, target).is_none())
}
