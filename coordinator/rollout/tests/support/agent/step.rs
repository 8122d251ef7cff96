//! The node's own step. It runs each hook after the passive services, and may reboot the machine.

use rollcall_ident::{BootId, GroupName};
use rollcall_rollout::{Go, Phase, RebootLeave, RolloutKind, Stage, StepEvent, StepOrder};

use super::super::shared_machines::REBOOTS;
use super::super::{World, release};
use super::{HookFault, groups_of, hooks, of, report_change};

fn order(world: &World, name: &str) -> Option<(GroupName, StepOrder)> {
    let groups = world.all_orders(name)?.groups;
    groups.into_iter().find_map(|orders| Some((orders.group, orders.step?)))
}

fn awaits_passive_hook(world: &World, name: &str) -> bool {
    hooks::progress(world, name).1.iter().any(|it| it.stage <= Stage::Drain && !it.is_done)
}

pub(super) fn stays_drained(world: &World, name: &str) -> bool {
    let orders = world.all_orders(name);
    orders.is_some_and(|orders| orders.groups.iter().any(|group| group.stays_drained))
}

pub(super) fn next_hook(world: &World, name: &str) -> Option<(GroupName, Stage)> {
    let ((group, order), machine) = (order(world, name)?, &world.machines[name]);
    let service = &machine.services[&group];
    let is_asked = !order.skip_hooks && !service.awaits_repair() && !awaits_passive_hook(world, name);
    let stage = match (order.go, order.phase) {
        (Go::Prepare, Phase::Preparing) if is_asked => Stage::Ready,
        (Go::Drain, _) if is_asked => Stage::Drain,
        (Go::Finish, _) if machine.finished != Some(order.fence) => Stage::Undrain,
        (Go::TurnBack, Phase::Draining) if service.is_drained && !stays_drained(world, name) => Stage::Undrain,
        _ => return None,
    };
    service.instance.is_some().then_some((group, stage))
}

/// Fails the step in its current phase. A drained service stays drained.
pub fn fail_step(world: &mut World, name: &str, reason: &str) -> bool {
    let Some((group, order)) = order(world, name) else { return false };
    let (phase, reason) = (order.phase, reason.to_owned());
    let failed = StepEvent::Failed { phase, reason, detail: String::new(), output: String::new() };
    world.within(&group, |world| world.report_step(name, failed)).unwrap();
    report_change(world, name);
    true
}

pub(super) fn act(world: &mut World, name: &str) -> bool {
    if groups_of(world, name).iter().any(|group| world.within(group, |world| world.prefetch(name))) {
        return true;
    }
    let Some((group, order)) = order(world, name) else { return swap_hooks(world, name) };
    world.within(&group, |world| {
        if let Some((_, stage)) = next_hook(world, name) {
            let was_waiting = world.service(name).setback_in(order.fence, stage).is_some();
            match world.service(name).call(order.fence, stage) {
                Some(HookFault::Waits) => return !was_waiting,
                Some(HookFault::Fails) => return fail_step(world, name, "hook_failed"),
                None => {}
            }
        }
        advance(world, name, &order)
    })
}

/// Takes a fetched release that changes only the hooks, and keeps the process.
fn swap_hooks(world: &mut World, name: &str) -> bool {
    let order = world.orders(name).and_then(|orders| orders.prefetch).filter(|order| order.may_swap);
    let Some(order) = order else { return false };
    let service = world.service(name);
    let is_due = service.fetches.is_swap && service.release.as_ref() != Some(&order.release);
    let Some(instance) = service.instance.as_mut().filter(|_| is_due) else { return false };
    instance.release = order.release.clone();
    service.release = Some(order.release);
    world.report_status(name).is_ok()
}

fn advance(world: &mut World, name: &str, order: &StepOrder) -> bool {
    let reboots = order.kind == RolloutKind::Reboot || (!order.kind.is_restart() && order.to == release(REBOOTS));
    let keeps_process = matches!(order.kind, RolloutKind::Reload | RolloutKind::Finalize);
    let is_down = world.service(name).instance.is_none();
    match (order.go, order.phase) {
        (Go::Prepare | Go::Drain, _) if awaits_passive_hook(world, name) => false,
        (Go::Replace, Phase::Installing) if reboots && order.reboots == 0 => reboot(world, name, order),
        (Go::Replace, Phase::Rebooting) => run_reboot_command(world, name, order),
        (Go::Replace, Phase::Verifying) if is_down => {
            let instance = world.start_process(name, &order.to);
            world.report_step(name, StepEvent::Started { instance }).is_ok()
        }
        (Go::Replace, Phase::Verifying) => false,
        (Go::Replace, Phase::Stopping) if keeps_process && !is_down => {
            world.report_step(name, StepEvent::Stopped { killed: false }).is_ok()
        }
        (Go::Replace, Phase::Starting) if keeps_process && !is_down => {
            let instance = world.service(name).instance.clone().unwrap();
            world.report_step(name, StepEvent::Started { instance }).is_ok()
        }
        (Go::Finish, _) if !is_down && world.machines[name].finished == Some(order.fence) => false,
        (_, phase) => {
            let service = world.service(name);
            service.is_drained |= phase == Phase::Stopping;
            service.is_sick &= phase != Phase::Starting;
            service.is_degraded &= phase != Phase::Starting;
            if phase == Phase::Starting && !order.kind.is_restart() {
                service.facts.drift.clear();
            }
            world.act(name, true)
        }
    }
}

fn reboot(world: &mut World, name: &str, order: &StepOrder) -> bool {
    let boot_id = BootId([world.machines[name].boot; 16]);
    match order.reboot {
        RebootLeave::ToBeAsked => {
            of(world, name).asked_to_reboot.replace(order.fence) != Some(order.fence)
                && world.report_step(name, StepEvent::RebootWanted { boot_id }).is_ok()
        }
        RebootLeave::Refused => {
            world.start_process(name, order.from.as_ref().unwrap());
            fail_step(world, name, "reboot_refused")
        }
        RebootLeave::Granted | RebootLeave::NotNeeded => run_reboot_command(world, name, order),
    }
}

fn run_reboot_command(world: &mut World, name: &str, order: &StepOrder) -> bool {
    let boot_id = BootId([world.machines[name].boot; 16]);
    of(world, name).pending_reboot.replace(order.fence) != Some(order.fence)
        && world.report_step(name, StepEvent::RebootBegun { boot_id }).is_ok()
}
