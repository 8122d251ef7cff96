//! The gates that read only the node itself: it is connected, no operator holds it back, it has no other work, and its
//! services can be drained.

use rollcall_ident::{Feature, GroupName};

use crate::model::answer::WaitingOn;
use crate::model::disruption::Stage;
use crate::model::state::{Health, Node, Service, State};
use crate::model::task::JobKind;
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::gates::hooks::services_have_hooks;
use crate::rules::gates::task_step::TaskStep;
use crate::rules::gates::waiter::Waiter;
use crate::rules::work::candidate::Candidate;

/// Checks that the node is connected, and that no operator keeps steps away from it.
pub(crate) fn is_reachable(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    if candidate.is_set_aside() {
        return Err(WaitingOn::NodeOut { node: candidate.node.name.clone() });
    }
    is_not_held(candidate.node).and_then(|()| is_present(candidate.node))
}

pub(crate) fn is_idle(candidate: &Candidate<'_>) -> Result<(), WaitingOn> {
    if candidate.may_take_over() { Ok(()) } else { has_no_other_work(candidate.state, candidate.node) }
}

pub(in crate::rules) fn is_not_held(node: &Node) -> Result<(), WaitingOn> {
    match &node.hold {
        Some(_) if is_planted(Planted::HoldIgnored) => Ok(()),
        Some(hold) => {
            Err(WaitingOn::NodeHeld { node: node.name.clone(), by: hold.by.0.clone(), reason: hold.reason.clone() })
        }
        None => Ok(()),
    }
}

pub(crate) fn is_present(node: &Node) -> Result<(), WaitingOn> {
    if node.session().is_some() {
        return Ok(());
    }
    Err(WaitingOn::NodeAway { node: node.name.clone(), departed: node.is_departed() })
}

/// INVARIANT I-58: a drained node takes a turn only for another drain, or for the work that it has missed.
pub(in crate::rules) fn is_not_drained(waiter: &Waiter<'_>) -> Result<(), WaitingOn> {
    let node = waiter.node();
    let is_drained = node.is_drained() || node.is_returning() || node.has_unrecorded_drain;
    match waiter {
        _ if !is_drained => Ok(()),
        Waiter::Step(step) if node.returns_for(&step.group.name) => Ok(()),
        Waiter::Task(step) if step.task.kind == JobKind::Drain && node.drain.is_some() => Ok(()),
        _ => Err(WaitingOn::NodeOut { node: node.name.clone() }),
    }
}

/// In a restored cluster, only the agent's first report of a session says whether its machine is drained.
pub(in crate::rules) fn has_reported_since_restore(state: &State, node: &Node) -> Result<(), WaitingOn> {
    if node.last_sequence_report == 0 && node.knows(Feature::DrainFacts) && state.restored_at().is_some() {
        return Err(WaitingOn::NodeAway { node: node.name.clone(), departed: node.is_departed() });
    }
    Ok(())
}

/// INVARIANT I-02: a node has at most one step or lock at a time, over all its groups.
pub(in crate::rules) fn has_no_other_work(state: &State, node: &Node) -> Result<(), WaitingOn> {
    let open =
        state.disruptions.get(&node.id).filter(|open| open.stage != Stage::Ended || is_planted(Planted::NoTakeOver));
    match open.map(|open| open.step()) {
        Some(Some((group, rollout))) => {
            Err(WaitingOn::TokenElsewhere { node: node.name.clone(), group: group.clone(), rollout })
        }
        Some(None) => Err(match state.task_of(node.id) {
            Some(rollout) => WaitingOn::InTask { node: node.name.clone(), rollout },
            None => WaitingOn::NodeLocked { node: node.name.clone() },
        }),
        None => Ok(()),
    }
}

/// Checks that no service which the waiter takes down would only wait in `drain`. It would use the budget meanwhile.
pub(crate) fn can_be_drained(waiter: &Waiter<'_>) -> Result<(), WaitingOn> {
    let (state, node) = (waiter.state(), waiter.node());
    let would_wait = |(group, _): &(&GroupName, &Service)| {
        is_undrainable(state, node, group) && !waiter.skips_drain() && waiter.takes_down(group)
    };
    let Some((group, service)) = node.services.iter().find(would_wait).filter(|_| node.session().is_some()) else {
        return Ok(());
    };
    let why = service.facts.cannot_drain.clone();
    Err(WaitingOn::CannotDrain { node: node.name.clone(), group: group.clone(), why })
}

/// Whether the member says that it can't be drained, and may well serve. One that is critical, or that its own turn has
/// left with a warning, must get its repair.
///
/// The gate and the end of a waiting turn both ask this. If they disagreed, the member would get its turn back at once.
pub(crate) fn is_undrainable(state: &State, node: &Node, group: &GroupName) -> bool {
    let Some(service) = node.services.get(group).filter(|it| !it.facts.cannot_drain.is_empty()) else { return false };
    match node.health_of(service) {
        Health::Healthy => true,
        Health::Warning => !state.disruptions.get(&node.id).is_some_and(|open| open.has_disturbed(group)),
        Health::Critical | Health::Unknown | Health::Unprovisioned => false,
    }
}

impl Candidate<'_> {
    /// Whether only `--skip-drain` lets this step begin.
    pub fn needs_skip_drain(&self) -> bool {
        self.can_be_drained().is_err() || services_have_hooks(&Waiter::Step(*self)).is_err()
    }

    /// [`can_be_drained`] for this step.
    pub fn can_be_drained(&self) -> Result<(), WaitingOn> {
        can_be_drained(&Waiter::Step(*self))
    }
}

impl TaskStep<'_> {
    /// Whether only `--skip-drain` lets this step begin.
    pub fn needs_skip_drain(&self) -> bool {
        let waiter = Waiter::Task(*self);
        can_be_drained(&waiter).is_err() || services_have_hooks(&waiter).is_err()
    }
}
