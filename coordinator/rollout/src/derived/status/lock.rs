//! What agents and operators are told about a lock.

use rollcall_ident::{Fence, Revision};

use crate::legacy;
use crate::model::answer::WaitingOn;
use crate::model::state::{Lock, LockPhase, Node, State};
use crate::rules::budget::is_uncovered;
use crate::rules::gates::gate::Point;
use crate::rules::gates::node_gates::is_present;
use crate::rules::gates::recheck::awaited_rechecks;
use crate::rules::gates::waiter::Waiter;

const EARLIER_REQUESTS: &str = "nodes that asked for a lock earlier";

/// The order for a node's lock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockOrder {
    /// The claim that it belongs to.
    pub id: u64,
    /// What the agent may do.
    pub phase: LockPhase,
    /// The grant.
    pub fence: Option<Fence>,
    /// What the lock waits for.
    pub waiting_on: String,
    /// Requests a health check of each service.
    pub confirm: Option<Revision>,
    /// A timeout of the policy has passed.
    pub is_overdue: bool,
    /// It waits for something other than the grant itself.
    pub is_blocked: bool,
    /// No group's budget covers the node.
    pub is_uncovered: bool,
}

pub(crate) fn order_for(state: &State, node: &Node) -> Option<LockOrder> {
    let lock = state.locks().get(&node.id)?;
    // Otherwise each grant would change the orders of the whole queue.
    let is_behind = lock.place.as_ref().is_some_and(|place| !place.is_first(state));
    let is_refused =
        || !matches!(Waiter::Lock(state, node).admit(Point::Grant), Ok(()) | Err(WaitingOn::LeaderMoves { .. }));
    let soaks = state.disruptions.get(&node.id).into_iter().flat_map(|open| open.services.values());
    Some(LockOrder {
        id: lock.claim.id,
        phase: lock.phase,
        fence: lock.grant.map(|(fence, _)| fence),
        waiting_on: if is_behind { EARLIER_REQUESTS.to_owned() } else { lock_waits_for(state, node, lock) },
        confirm: soaks.filter_map(|service| service.soak.request()).max().or(lock.legacy_soak.request()),
        is_blocked: lock.phase == LockPhase::Waiting && (is_behind || lock.place.is_none() || is_refused()),
        is_uncovered: is_uncovered(state, node),
        is_overdue: lock.is_overdue,
    })
}

/// What the node's lock waits for, as text.
#[must_use]
pub fn lock_waits_for(state: &State, node: &Node, lock: &Lock) -> String {
    let with = |what: &str, detail: &str| if detail.is_empty() { what.to_owned() } else { format!("{what}: {detail}") };
    if let Err(away) = is_present(node) {
        return away.to_string();
    }
    let open = state.disruptions.get(&node.id).filter(|_| lock.phase.is_held());
    if let Some(on) = open.and_then(|open| open.waits_for(node)).or_else(|| legacy::lock_waits_for(state, node, lock)) {
        return on.to_string();
    }
    if let Some(on) = open.and_then(|_| awaited_rechecks(state, node)) {
        return on.to_string();
    }
    match lock.phase {
        LockPhase::Waiting if lock.place.is_none() => {
            lock.yielded_for.as_ref().map_or_else(|| "a report from the agent".to_owned(), ToString::to_string)
        }
        LockPhase::Waiting => match Waiter::Lock(state, node).admit(Point::Grant) {
            Ok(()) => "the grant".to_owned(),
            Err(WaitingOn::MachineNeeded { group, on, .. }) => format!("{group}: {on}{}", held_by(state, &on)),
            Err(on) => format!("{on}{}", held_by(state, &on)),
        },
        LockPhase::Preparing => with("the services to be ready", &lock.claim.detail),
        LockPhase::Draining => with("the services to drain", &lock.claim.detail),
        LockPhase::Running => with("the command", &lock.claim.detail),
        LockPhase::Verifying => "the services to stay healthy through their soak".to_owned(),
        LockPhase::Finishing | LockPhase::TurningBack | LockPhase::Revoked => {
            with("the services to undrain", &lock.claim.detail)
        }
    }
}

/// Says that a node in `on` has its turn, which the budget counts like ill health.
fn held_by(state: &State, on: &WaitingOn) -> String {
    let held = on.nodes().into_iter().find_map(|name| Some((state.held_lock(state.node_named(&name)?.id)?, name)));
    held.map(|(lock, name)| format!("; {name} holds a lock for {:?}", lock.claim.purpose)).unwrap_or_default()
}
