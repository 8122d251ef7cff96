//! Gates for steps that reboot their machine. A reboot stops every service there, so each of those groups must allow
//! it.
//!
//! A release is known to reboot once it announces that (`reboots = true`) or its `install` hook asks for a reboot. No
//! step waits for a machine while it holds a token, so two groups can't deadlock.

use rollcall_ident::{GroupName, NodeId, RolloutId};

use crate::gate::{Candidate, has_room_for, primaries_go_last};
use crate::planted::{Planted, is_planted};
use crate::schedule::covering;
use crate::state::{Group, Node, Rollout, RolloutKind, Service, Step};
use crate::{Closed, Openness, State, WaitingOn, openness};

/// Whether the step is known to reboot its machine.
pub(crate) fn reboots(state: &State, rollout: &Rollout, step: &Step) -> bool {
    if rollout.kind.is_restart() {
        return rollout.kind == RolloutKind::Reboot;
    }
    let known = &state.rebooting_releases;
    !known.is_empty() && known.contains_key(&rollout.target_of(step).bare())
}

/// Whether the step of `node` in `rollout` is known to reboot.
pub(crate) fn reboots_by(state: &State, rollout: RolloutId, node: NodeId) -> bool {
    let rollout = state.rollouts.get(&rollout);
    rollout.is_some_and(|rollout| rollout.steps.get(&node).is_some_and(|step| reboots(state, rollout, step)))
}

/// Whether a lock, or another group's reboot, may stop the service of group `name` on `node`.
pub(crate) fn goes_down_for_another(state: &State, node: NodeId, name: &GroupName) -> bool {
    if state.held_lock(node).is_some() {
        return true;
    }
    let token = state.tokens.get(&node).filter(|token| token.group != *name);
    !is_planted(Planted::RebootUnasked) && token.is_some_and(|token| reboots_by(state, token.rollout, node))
}

/// The other groups on the machine of `node`, with their services there.
fn neighbours<'a>(
    state: &'a State,
    node: &'a Node,
    own: &'a GroupName,
) -> impl Iterator<Item = (&'a Group, &'a Service)> {
    let others = node.services.iter().filter(move |(name, _)| *name != own);
    others.filter_map(|(name, service)| Some((state.groups.get(name)?, service)))
}

/// Whether the step would reboot the machine of another group's primary. Those machines go last.
pub(crate) fn takes_another_primary(candidate: &Candidate<'_>) -> bool {
    reboots(candidate.state, candidate.rollout, candidate.step)
        && neighbours(candidate.state, candidate.node, &candidate.group.name)
            .any(|(group, service)| group.policy.primary_last && service.primary)
}

/// Checks that every other group on the machine allows the step's reboot, if it has one.
///
/// INVARIANT I-24: a machine is rebooted only while each group on it is open and has room in its `max_unavailable`.
pub(crate) fn can_be_spared(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    if !reboots(candidate.state, candidate.rollout, candidate.step) || is_planted(Planted::RebootUnasked) {
        return Ok(());
    }
    for (group, service) in neighbours(candidate.state, candidate.node, &candidate.group.name) {
        spares(candidate.state, candidate.node, group, service)?;
    }
    Ok(())
}

/// Checks an `install` hook's request to reboot.
pub(crate) fn may_reboot(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    if takes_another_primary(candidate) {
        primaries_go_last(candidate)?;
    }
    can_be_spared(candidate)
}

/// Whether a group may be disturbed now, and when that changes.
pub(crate) fn openness_of(state: &State, group: &Group) -> Openness {
    openness(group.windows.values(), covering(&state.freezes, &group.name), state.now.wall_time)
}

/// Checks that a group allows the machine of `node` to go down.
pub(crate) fn spares(state: &State, node: &Node, group: &Group, service: &Service) -> Result<(), WaitingOn> {
    // `closed` is kept up to date only while a group has a rollout.
    let verdict = match openness_of(state, group).closed {
        Some(Closed::OutsideWindow { opens_at }) => Err(WaitingOn::OutsideWindow { opens_at }),
        Some(Closed::Frozen { freeze, until, reason }) => Err(WaitingOn::Frozen { freeze, until, reason }),
        None => has_room_for(state, group, node, service),
    };
    verdict.map_err(|on| WaitingOn::MachineNeeded {
        node: node.name.clone(),
        group: group.name.clone(),
        on: crate::InnerWait(Box::new(on)),
    })
}
