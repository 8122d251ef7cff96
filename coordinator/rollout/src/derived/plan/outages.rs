//! What the clients of a group lose in a member's turn, although every budget holds.

use rollcall_ident::{GroupName, has_database_pack};

use crate::model::state::{Group, Node, Service, State};
use crate::rules::work::needed_units::assigned_unit;

/// How a turn takes a member down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    /// An update, or a patch without a reboot. A member that switches in place keeps serving.
    IfNeeded,
    /// Any other turn.
    Always,
}

/// The loss in plain words, if there is one.
#[must_use]
pub fn loss_of_clients(group: &Group, member: &Service, stop: Stop) -> Option<String> {
    let (name, facts) = (&group.name, &member.facts);
    member.instance.as_ref()?;
    let outage = if stop == Stop::IfNeeded && facts.switches_in_place {
        None
    } else if group.members.len() - group.unprovisioned.len() == 1 {
        Some(format!("clients lose {name} while it is down, because it is the only member"))
    } else {
        (!facts.outage.is_empty()).then(|| format!("while it is down, the clients of {name} {}", facts.outage))
    };
    let forgotten =
        (!facts.forgets.is_empty()).then(|| format!("in a restart or a reload, {name} forgets {}", facts.forgets));
    let losses = [outage, forgotten, unguarded_database(group, member)];
    losses.into_iter().flatten().reduce(|first, second| format!("{first}; {second}"))
}

/// What the clients of the node's groups lose while these units, and those of these groups, restart.
#[must_use]
pub fn losses_by_needed_units(state: &State, node: &Node, units: &[String], groups: &[GroupName]) -> Vec<String> {
    let of_groups = groups.iter().filter_map(|name| assigned_unit(state.groups.get(name)?, node));
    let restarted: Vec<&String> = units.iter().chain(of_groups).collect();
    let loss = |(group, member): (&Group, &Service)| {
        let unit = restarted.iter().find(|unit| group.policy.needs_any_of(std::slice::from_ref(unit)))?;
        let keeps_its_clients = member.instance.is_some() && !member.facts.safeguards?.drains;
        keeps_its_clients.then(|| {
            format!("while {unit} restarts, the clients of {} get errors, because nothing drains it", group.name)
        })
    };
    state.groups_of(node).filter_map(loss).collect()
}

/// The generic pack knows nothing of a database's files or replicas.
fn unguarded_database(group: &Group, member: &Service) -> Option<String> {
    let name = &group.name;
    let unit = group.assignment.as_ref()?.unit.as_deref()?;
    (member.facts.pack == "generic" && has_database_pack(unit)).then(|| {
        format!(
            "{name} is a database under the generic pack, so a restart can lose data; \
             `rollcall upgrade {name} --pack auto` changes its pack"
        )
    })
}
