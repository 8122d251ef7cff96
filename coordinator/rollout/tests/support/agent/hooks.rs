//! `ready-to-update`, `drain` and `undrain`.

use rollcall_ident::{Fence, GroupName};
use rollcall_rollout::{Health, ServiceOrder, ServiceProgress, Stage};

use super::super::{Service, World};
use super::{machine_orders, step};

/// How a hook does not succeed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum HookFault {
    /// It asks to be called again.
    Waits,
    Fails,
}

impl Service {
    /// Whether earlier work has drained it and left it broken. The agent then skips its hooks.
    pub(super) fn awaits_repair(&self) -> bool {
        self.is_drained && self.passed.is_some_and(|(_, stage)| stage == Stage::Drain) && self.health != Health::Healthy
    }

    /// Calls the hook of `stage`, and returns its setback.
    pub(super) fn call(&mut self, fence: Fence, stage: Stage) -> Option<HookFault> {
        let setback = self.bad_hook.filter(|(hook, _)| *hook == stage).map(|(_, setback)| setback);
        self.setback = setback.map(|setback| (fence, stage, setback));
        self.is_drained = stage == Stage::Drain || (self.is_drained && (stage == Stage::Ready || setback.is_some()));
        self.has_lost_drain &= stage == Stage::Ready;
        if setback.is_none() && stage <= Stage::Drain {
            self.passed = Some((fence, stage));
        }
        setback
    }

    pub(super) fn setback_in(&self, fence: Fence, stage: Stage) -> Option<HookFault> {
        self.setback.filter(|it| (it.0, it.1) == (fence, stage)).map(|(.., setback)| setback)
    }

    /// A failed `ready-to-update` or `drain` is not called again under the same grant.
    pub(super) fn has_failed(&self, fence: Fence) -> bool {
        self.setback.is_some_and(|it| it.0 == fence && it.1 <= Stage::Drain && it.2 == HookFault::Fails)
    }

    fn is_done(&self, fence: Fence, order: &ServiceOrder) -> bool {
        if order.stage > Stage::Drain {
            let is_reminded = order.stage >= Stage::Verify && order.drained_under > Fence(0);
            return !self.is_drained || (self.has_lost_drain && !is_reminded);
        }
        let is_skipped = order.skips_hook || self.instance.is_none() || (self.awaits_repair() && !order.serves_again);
        !self.has_failed(fence) && (is_skipped || self.passed >= Some((fence, order.stage)))
    }
}

/// The orders of the passive services. A lock whose caller has left or skips the drain runs no hooks.
fn orders(world: &World, name: &str) -> (Fence, Vec<ServiceOrder>) {
    let Some(orders) = machine_orders(world, name) else { return Default::default() };
    let caller = world.machines[name].agent.as_ref().unwrap().caller;
    let held = orders.lock.filter(|lock| lock.phase.is_held());
    let skips = held.is_some_and(|lock| caller.is_none_or(|it| it.id != Some(lock.id) || it.skips_drain));
    let sequence = orders.sequence;
    // An agent before 0.5 does not read the cluster's record of a drain.
    let is_older = world.machines[name].agent.as_ref().unwrap().version.is_some();
    let services = sequence.services.into_iter().map(|order| ServiceOrder {
        skips_hook: order.skips_hook || skips,
        drained_under: if is_older { Fence(0) } else { order.drained_under },
        ..order
    });
    (sequence.fence, services.collect())
}

pub(super) fn progress(world: &World, name: &str) -> (Fence, Vec<ServiceProgress>) {
    let (fence, orders) = orders(world, name);
    let progress_of = |order: ServiceOrder| {
        let service = &world.machines[name].services[&order.group];
        let is_done = service.is_done(fence, &order);
        let hook = if order.stage > Stage::Drain { Stage::Undrain } else { order.stage };
        let setback = service.setback_in(fence, hook).filter(|_| !is_done);
        ServiceProgress {
            group: order.group,
            stage: order.stage,
            is_done,
            says: setback.map_or("", |it| if it == HookFault::Waits { "not yet" } else { "exit code 1" }).to_owned(),
            failure: (setback == Some(HookFault::Fails)).then(|| "hook_failed".to_owned()),
        }
    };
    (fence, orders.into_iter().map(progress_of).collect())
}

/// The next hook of a passive service whose call would change something. Services undrain in reverse order.
fn next_passive_hook(world: &World, name: &str) -> Option<(GroupName, Fence, Stage)> {
    let (fence, orders) = orders(world, name);
    let service = |order: &ServiceOrder| &world.machines[name].services[&order.group];
    let is_due = |order: &&ServiceOrder| {
        let service = service(order);
        let is_repeated =
            service.setback_in(fence, order.stage).is_some_and(|it| service.bad_hook == Some((order.stage, it)));
        service.instance.is_some() && !is_repeated && (order.stage == Stage::Undrain || !service.has_failed(fence))
    };
    let open = || orders.iter().filter(|order| !service(order).is_done(fence, order));
    let undrain = open().rev().filter(|order| order.stage == Stage::Undrain).find(is_due);
    let order = undrain.or(open().find(|order| order.stage <= Stage::Drain).filter(is_due))?;
    Some((order.group.clone(), fence, order.stage))
}

/// The hook that the agent calls next, of a passive service or of the step's own.
pub fn next_hook(world: &World, name: &str) -> Option<(GroupName, Stage)> {
    next_passive_hook(world, name).map(|(group, _, stage)| (group, stage)).or_else(|| step::next_hook(world, name))
}

pub(super) fn call_next(world: &mut World, name: &str) -> bool {
    let Some((group, fence, stage)) = next_passive_hook(world, name) else { return false };
    world.machine(name).services.get_mut(&group).unwrap().call(fence, stage);
    true
}

/// Undrains a service that the cluster has stopped waiting for.
pub(super) fn undrain_without_orders(world: &mut World, name: &str) -> bool {
    let is_free = !world.state.disruptions().contains_key(&world.machines[name].id) && orders(world, name).1.is_empty();
    let is_free = is_free && unrecorded_drain(world, name) == Fence(0);
    let mut services = world.machine(name).services.values_mut().filter(|it| is_free && !it.has_lost_drain);
    services.find(|it| it.is_drained && it.bad_hook.is_none()).map(|it| it.call(Fence(0), Stage::Undrain)).is_some()
}

/// The grant of a drain from before a restore that the orders don't know, or zero.
pub(super) fn unrecorded_drain(world: &World, name: &str) -> Fence {
    let sequence = machine_orders(world, name).map(|orders| orders.sequence).unwrap_or_default();
    let Some(restored_at) = sequence.restored_at else { return Fence(0) };
    let recorded = sequence.services.iter().map(|order| order.drained_under).max().unwrap_or_default();
    let drains = world.machines[name].services.values().filter(|it| it.is_drained).filter_map(|it| it.passed);
    drains.map(|(fence, _)| fence).find(|fence| recorded < *fence && fence.0 < restored_at.0).unwrap_or_default()
}
