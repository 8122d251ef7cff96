//! The checks that an agent takes for the turn of another node.

use rollcall_ident::{GroupName, Revision};

use super::true_health;
use crate::support::World;

/// Lets every agent that is not silent answer its requests. Returns whether one has reported anything.
pub fn answer_rechecks(world: &mut World) -> bool {
    let mut has_reported = false;
    for (name, group) in members(world) {
        has_reported |= world.within(&group, |world| answer(world, &name, &group));
    }
    has_reported
}

fn members(world: &World) -> Vec<(String, GroupName)> {
    let answering =
        world.machines.iter().filter(|(_, it)| it.connected && it.agent.as_ref().is_some_and(|it| !it.is_silent));
    answering.flat_map(|(name, it)| it.services.keys().map(move |group| (name.clone(), group.clone()))).collect()
}

fn answer(world: &mut World, name: &str, group: &GroupName) -> bool {
    let Some(orders) = world.orders(name) else { return false };
    let service = &world.machines[name].services[group];
    let request: Option<Revision> = orders.recheck_request.filter(|asked| service.confirmed < *asked);
    let passes = true_health(world, name, group, service).is_good(orders.on_warning) && !service.is_flaky;
    let is_healthy = service.health.is_good(orders.on_warning);
    let answer = (
        request.filter(|_| passes && is_healthy).unwrap_or(service.confirmed),
        request.is_some() && is_healthy && !passes,
    );
    if answer == (service.confirmed, service.facts.has_failed_recheck) {
        return false;
    }
    let service = world.service(name);
    (service.confirmed, service.facts.has_failed_recheck) = answer;
    world.report_status(name).is_ok()
}
