//! What the clients of a group lose in a member's turn, although every budget holds.

use crate::model::state::{Group, Service};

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
    outage.into_iter().chain(forgotten).reduce(|first, second| format!("{first}; {second}"))
}
