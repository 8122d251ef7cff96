//! Who serves, according to the machines. A process that runs serves, whatever its check says.

use rollcall_ident::GroupName;
use rollcall_rollout::Health;

use crate::support::{Machine, World};

pub fn serves(machine: &Machine, group: &GroupName) -> bool {
    machine.connected && machine.services[group].instance.is_some()
}

pub fn is_healthy(machine: &Machine, group: &GroupName) -> bool {
    serves(machine, group) && machine.services[group].health == Health::Healthy
}

/// Whether the group may need `own` because of `other`. Nobody can tell which of two members serves if both fail their check.
pub fn seems_worse(other: &Machine, own: &Machine, group: &GroupName) -> bool {
    !serves(other, group) || (!is_healthy(other, group) && is_healthy(own, group))
}

/// A member that the group misses if `name` stops serving. The repair of an unhealthy member's own turn may always go.
pub fn missing_beside<'a>(world: &'a World, name: &str, group: &GroupName) -> Option<&'a String> {
    let own = &world.machines[name];
    let continues_turn = world.state.disruptions().get(&own.id).is_some_and(|open| open.first_fence < open.fence);
    if !serves(own, group) || (continues_turn && !is_healthy(own, group)) {
        return None;
    }
    let members = world.machines.iter().filter(|(_, machine)| world.state.nodes().contains_key(&machine.id));
    members.filter(|(_, other)| seems_worse(other, own, group)).map(|(other, _)| other).next()
}
