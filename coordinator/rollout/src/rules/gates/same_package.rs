//! One budget for the generic groups with the same package, in the work of a schedule.
//!
//! The generic pack knows nothing of replication, so such groups may be parts of one cluster. Ceph's monitors have a unit
//! with another name on each machine, for example.

use rollcall_ident::{Feature, NodeId};

use crate::model::answer::WaitingOn;
use crate::model::state::{Group, State};
use crate::model::task::PatchWait;
use crate::rules::gates::waiter::Waiter;
use crate::rules::releases::hops::{pack_release_of, system_package_of};

/// The package of a group with the generic pack.
pub(crate) fn generic_package_of<'a>(state: &'a State, group: &Group) -> Option<&'a String> {
    let pack = state.store.get(pack_release_of(group)?)?.settings.get("pack")?;
    if pack == "generic" { system_package_of(state, group) } else { None }
}

/// The gate. A retry passes, because it may be a repair. `is_back` says which other nodes count as up in any case.
pub(crate) fn others_are_up(waiter: &Waiter<'_>, is_back: impl Fn(NodeId) -> bool) -> Result<(), WaitingOn> {
    let is_scheduled = match waiter {
        Waiter::Step(step) => step.upgrade_terms().is_some(),
        Waiter::Task(step) => step.task.queued_since.is_some() && step.step.failures == 0,
        Waiter::Lock(..) => false,
    };
    let (state, node) = (waiter.state(), waiter.node());
    if !is_scheduled || !state.has(Feature::SamePackageBudget) {
        return Ok(());
    }
    for (own, _) in state.groups_of(node) {
        let Some(package) = generic_package_of(state, own).filter(|_| waiter.uses_budget_of(&own.name)) else {
            continue;
        };
        for other in state.groups.values().filter(|other| other.name != own.name) {
            let down = members_down(other, own).find(|id| *id != node.id && !is_back(*id));
            if let Some(down) = down.filter(|_| generic_package_of(state, other) == Some(package)) {
                let wait = PatchWait::SamePackageDown { node: state.name_of(down), group: other.name.clone() };
                return Err(WaitingOn::Patch(wait));
            }
        }
    }
    Ok(())
}

/// The members of `other` that hold up `own`. A larger group has its own spare members, so only its turns count. Otherwise one
/// machine that is off would keep the updates from unrelated groups.
fn members_down<'a>(other: &'a Group, own: &Group) -> impl Iterator<Item = NodeId> + use<'a> {
    let are_single = other.members.len() == 1 && own.members.len() == 1;
    let in_turn = other.disrupted.keys().filter(move |id| are_single || other.open.contains_key(id));
    in_turn.chain(other.guarded.keys().filter(move |_| are_single)).copied()
}
