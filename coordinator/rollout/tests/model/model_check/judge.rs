//! The rules for steps and rollouts.

use rollcall_ident::NodeId;
use rollcall_rollout::{Command, Health, Node, PauseCause, Phase, RolloutStatus, State};

use super::serving::missing_beside;
use super::{Action, NAMES};
use crate::support::{World, group};

/// Returns the violation, if any, in the transition from `before` to `after`, where one step may run at a time.
pub fn find_violation(before: &World, after: &World, action: Action) -> Option<String> {
    if let Action::StaleReport(node) = action {
        return Some(format!("a report of {} with a stale fence was accepted", NAMES[node]));
    }
    if after.state.tokens().len() > 1 {
        return Some("two hold a token, and max_parallel is 1".to_owned());
    }
    let granted = after.state.tokens().keys().copied().find(|node| !before.state.tokens().contains_key(node));
    if let Some(node) = granted.and_then(|node| before.state.nodes().get(&node)).filter(|node| node.hold.is_some()) {
        return Some(format!("{} got a token while it is held", node.name));
    }
    let stops = NAMES[..after.machines.len()].iter().find(|name| {
        let id = after.id(name);
        phase(&before.state, id) < Some(Phase::Stopping) && phase(&after.state, id) == Some(Phase::Stopping)
    });
    if let Some(name) = stops
        && let Some(violation) = stop_violation(before, name)
    {
        return Some(format!("{action:?}: {violation}"));
    }
    outcome_violation(before, after)
}

/// The phase of a token holder's step.
pub fn phase(state: &State, node: NodeId) -> Option<Phase> {
    let token = state.tokens().get(&node)?.clone();
    Some(state.rollouts().get(&token.rollout)?.steps.get(&node)?.phase)
}

/// A service may stop only while its rollout is moving. One that serves also needs all others.
fn stop_violation(before: &World, name: &str) -> Option<String> {
    let token = before.state.tokens().get(&before.id(name))?.clone();
    let rollout = before.state.rollouts().get(&token.rollout)?;
    if !rollout.status.is_moving() {
        return Some(format!("{name} goes down while its rollout is {}", rollout.status));
    }
    missing_beside(before, name, &group()).map(|other| format!("{name} goes down while {other} is unhealthy"))
}

/// Checks that a step succeeds only on a healthy machine that runs its target, that an ended or paused rollout does not
/// restart on its own, and that no timeout takes a token from a node that may be down.
pub fn outcome_violation(before: &World, after: &World) -> Option<String> {
    for (id, rollout) in after.state.rollouts().iter() {
        let Some(earlier) = before.state.rollouts().get(id) else { continue };
        if !earlier.is_active() && earlier.status != rollout.status {
            return Some(format!("{id} was {} and is {}", earlier.status, rollout.status));
        }
        let turned_round = earlier.going_back.is_none()
            && rollout.going_back.is_some()
            && !earlier.pause_causes.contains(&PauseCause::Operator);
        if earlier.status == RolloutStatus::Paused
            && !turned_round
            && rollout.status.is_moving()
            && !after.log.iter().any(|(_, entry)| match entry.proposal.command {
                Command::TakeNodeOut { .. } => earlier.pause_causes.iter().all(|cause| *cause == PauseCause::NodeAway),
                Command::Steer { .. } | Command::AdvanceClock => true,
                _ => false,
            })
        {
            return Some(format!("{id} resumed without a command"));
        }
        for step in rollout.steps.values() {
            let node = after.state.nodes().get(&step.node);
            let is_bad = |node: &&Node| node.session().is_none() || node.services[&group()].health != Health::Healthy;
            if let Some(node) =
                node.filter(is_bad).filter(|_| step.phase == Phase::Verifying && step.healthy_since.is_some())
            {
                return Some(format!("the soak of {} continues after a bad sample", node.name));
            }
            let was = earlier.steps.get(&step.node).map(|step| step.phase);
            if step.phase == Phase::Succeeded && was != Some(Phase::Succeeded) {
                let (name, machine) = after.machines.iter().find(|(_, machine)| machine.id == step.node)?;
                let service = &machine.services[&group()];
                let is_there = service.release.as_ref() == Some(rollout.target_of(step));
                if !is_there || service.health != Health::Healthy {
                    return Some(format!("{name} succeeded, and is {} on {:?}", service.health, service.release));
                }
            }
        }
    }
    for (node, token) in before.state.tokens().iter() {
        let is_silent = before.machines.values().any(|machine| machine.id == *node && !machine.connected);
        let is_asked = after.log.iter().any(|(_, entry)| !matches!(entry.proposal.command, Command::AdvanceClock));
        // Before commit point A the service is undisturbed, and the node cannot pass A without the log.
        let may_be_down = phase(&before.state, *node) >= Some(Phase::Draining);
        if is_silent && may_be_down && !is_asked && after.state.tokens().get(node) != Some(token) {
            return Some(format!("{node} lost its token to a timeout while it was away"));
        }
    }
    None
}
