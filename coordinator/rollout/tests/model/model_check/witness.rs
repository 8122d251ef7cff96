//! The rules for disruptions. They compare the log with what happens on the machines, where a drained member is down.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{ClusterTime, GroupName};
use rollcall_rollout::{Health, LockPhase, RolloutKind, Stage, Work, orders_for};

use super::serving::missing_beside;
use super::{Action, NAMES, OperatorCommand};
use crate::support::agent::{Effect, HookFault};
use crate::support::{Machine, Service, World};

/// What the rules remember of the path to a state.
#[derive(Clone, Default)]
pub struct Witness {
    /// The services that a command or a reboot has disturbed, and since when each is healthy again.
    soaks: BTreeMap<(String, GroupName), Option<ClusterTime>>,
    /// The machines that a fault has rebooted. No budget can prevent that, and their hooks could not run.
    crashed: BTreeSet<String>,
    /// The machines whose turn an operator has revoked by force. No rule protects their services.
    revoked: BTreeSet<String>,
}

impl Witness {
    pub fn view(&self) -> String {
        let soaks: Vec<_> = self.soaks.iter().map(|(key, since)| (key, since.is_some())).collect();
        format!("{soaks:?} {:?} {:?}", self.crashed, self.revoked)
    }

    /// Returns the violation, if any, in the transition from `before` to `after`.
    pub fn observe(&mut self, before: &World, after: &World, action: Action) -> Option<String> {
        match action {
            Action::Reboot(node) => drop(self.crashed.insert(NAMES[node].to_owned())),
            Action::Operator(OperatorCommand::Revoke(node)) => drop(self.revoked.insert(NAMES[node].to_owned())),
            _ => {}
        }
        let of_machine = |name: &String| {
            (!self.revoked.contains(name)).then_some(())?;
            turn_violation(after, name)
                .or_else(|| scope_violation(before, after, name).filter(|_| !self.crashed.contains(name)))
                .or_else(|| self.veto_violation(before, after, name))
                .or_else(|| self.soak_violation(before, after, name))
                .or_else(|| yield_violation(after, name))
        };
        let violation = after.machines.keys().find_map(of_machine).or_else(|| self.budget_violation(after));
        let waiting = waits_for_repair(after).filter(|_| action == Action::Plan);
        violation.or(waiting.map(|name| format!("the repair of {name} waits behind its own stuck turn")))
    }

    /// At most one member of a group is down, whatever their health. So is at most one node without a budget.
    fn budget_violation(&self, world: &World) -> Option<String> {
        let several = |is_down: &dyn Fn(&String, &Machine) -> bool| {
            let names: Vec<_> = world.machines.iter().filter(|(name, it)| is_down(name, it)).map(|it| it.0).collect();
            (names.len() > 1).then_some(names)
        };
        let is_uncovered = |machine: &Machine| machine.services.values().all(|service| service.release.is_none());
        if let Some(names) = several(&|_, machine| is_uncovered(machine) && machine.runs_command()) {
            return Some(format!("{names:?} have no budget and don't take turns"));
        }
        world.state.groups().keys().find_map(|group| {
            let is_excused = |name| self.crashed.iter().chain(&self.revoked).any(|excused| *excused == name);
            let names = several(&|name, machine| machine.is_down(group) && !is_excused(name.clone()))?;
            Some(format!("{names:?} of {group} are down at once"))
        })
    }

    /// A command, a reboot or the stop of a dependency begins only after each service has agreed and is drained, unless it awaits that repair.
    fn veto_violation(&self, before: &World, after: &World, name: &String) -> Option<String> {
        let (was, is) = (&before.machines[name], &after.machines[name]);
        (!is_at_work(was) && is_at_work(is) && !self.crashed.contains(name)).then_some(())?;
        let fence = before.state.disruptions().get(&is.id)?.fence;
        let has_agreed = |it: &Service| match it.passed {
            Some((passed, Stage::Drain)) => it.is_drained && (passed == fence || it.setback.is_none()),
            _ => false,
        };
        let (group, _) =
            is.services.iter().find(|(group, it)| was.services[*group].instance.is_some() && !has_agreed(it))?;
        Some(format!("{name} goes down without the consent of {group}"))
    }

    /// After a command or a reboot, each service stays healthy for its own `min_healthy_time` before it may undrain.
    fn soak_violation(&mut self, before: &World, after: &World, name: &String) -> Option<String> {
        let (was, machine) = (&before.machines[name], &after.machines[name]);
        let orders = orders_for(&after.state, machine.id)?.machine.sequence.services;
        for (group, service) in &machine.services {
            let key = (name.clone(), group.clone());
            if is_at_work(machine) && was.services[group].instance.is_some() && !self.crashed.contains(name) {
                self.soaks.insert(key, None);
                continue;
            }
            let Some(since) = self.soaks.get_mut(&key) else { continue };
            let is_well = service.health == Health::Healthy && service.instance == was.services[group].instance;
            *since = (service.health == Health::Healthy).then(|| since.filter(|_| is_well).unwrap_or(after.clock));
            let may_undrain = orders.iter().any(|it| it.group == *group && it.stage == Stage::Undrain);
            if may_undrain || after.state.disruptions().get(&machine.id).is_none_or(|open| !open.covers(group)) {
                let needed = after.state.groups()[group].policy.min_healthy_time;
                let is_soaked = since.is_some_and(|since| after.clock.since(since) >= needed);
                self.soaks.remove(&key);
                if !is_soaked && !is_waived(after) {
                    return Some(format!("{group} on {name} counts as back before the end of its own soak"));
                }
            }
        }
        None
    }
}

/// Whether an operator has given up the verification of a node.
fn is_waived(world: &World) -> bool {
    world.state.rollouts().values().flat_map(|rollout| rollout.steps.values()).any(|step| step.skipped.is_some())
}

fn is_at_work(machine: &Machine) -> bool {
    machine.runs_command() || machine.awaits_reboot() || machine.services.keys().any(|it| machine.lacks_dependency(it))
}

/// The turn lasts while the command runs or a reboot is pending, and a service uses its budget until it is undrained.
fn turn_violation(world: &World, name: &str) -> Option<String> {
    let machine = &world.machines[name];
    let open = world.state.disruptions().get(&machine.id);
    let is_counted = |group: &GroupName| open.is_some_and(|open| open.covers(group));
    if machine.runs_command() && open.is_none_or(|open| open.stage != Stage::Act) {
        return Some(format!("the turn of {name} ends while its command runs"));
    }
    // A service that soaks or undrains now would be back before the reboot.
    if machine.awaits_reboot() && open.is_none_or(|open| open.stage == Stage::Ended && !open.awaits_reboot) {
        return Some(format!("the turn of {name} ends while its reboot is pending"));
    }
    let (group, _) = machine.services.iter().find(|(group, service)| service.is_drained && !is_counted(group))?;
    Some(format!("{group} on {name} is drained and uses no budget"))
}

/// A lock or a reboot passes commit point B within every group's budget.
fn scope_violation(before: &World, after: &World, name: &str) -> Option<String> {
    let machine = &before.machines[name];
    let open = after.state.disruptions().get(&machine.id).filter(|open| open.stage == Stage::Act)?;
    before.state.disruptions().get(&machine.id).filter(|open| open.stage < Stage::Act)?;
    if let Work::Step(_, rollout) = open.work {
        (after.state.rollouts()[&rollout].kind == RolloutKind::Reboot).then_some(())?;
    }
    machine.services.iter().filter(|(_, service)| service.release.is_some()).find_map(|(group, _)| {
        if !open.covers(group) {
            return Some(format!("{name} reboots outside the budget of {group}"));
        }
        let other = missing_beside(before, name, group)?;
        Some(format!("{name} goes down while {group} on {other} is unhealthy"))
    })
}

/// A lock gives its turn away when a service says "not yet".
fn yield_violation(world: &World, name: &str) -> Option<String> {
    let machine = &world.machines[name];
    let (fence, _) = world.state.locks().get(&machine.id).filter(|lock| lock.phase == LockPhase::Preparing)?.grant?;
    let (group, _) =
        machine.services.iter().find(|(_, it)| it.setback == Some((fence, Stage::Ready, HookFault::Waits)))?;
    Some(format!("{name} keeps its turn while {group} is not ready"))
}

/// The node that has asked for a repair and waits, although no other node is down or has a turn.
fn waits_for_repair(world: &World) -> Option<&String> {
    let is_free = |it: &Machine| !world.state.disruptions().contains_key(&it.id) && it.connected;
    let waits = |it: &Machine| {
        let caller = it.agent.as_ref().and_then(|agent| agent.caller).filter(|it| it.effect == Effect::Repairs);
        let lock = world.state.locks().get(&it.id).filter(|lock| caller.is_some_and(|it| it.id == Some(lock.claim.id)));
        let is_ready = it.connected && it.services.values().all(|service| service.setback.is_none());
        is_ready && lock.is_some_and(|lock| lock.phase == LockPhase::Waiting)
    };
    let (name, _) = world.machines.iter().find(|(_, machine)| waits(machine))?;
    world.machines.iter().all(|(other, machine)| other == name || is_free(machine)).then_some(name)
}
