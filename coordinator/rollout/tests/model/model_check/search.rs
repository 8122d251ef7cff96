//! The bounds of the model check, and a search that visits every state within them.

use rollcall_rollout::FailureAction;
use stateright::{Checker as _, HasDiscoveries, Model as _};

use super::{Action, Cluster};
use crate::support::agent::Suffers;

/// What one path of the search may contain. Its length has no limit.
#[derive(Debug, Clone, Copy)]
pub struct Bounds {
    pub work: Work,
    pub nodes: usize,
    pub commands: u8,
    pub faults: u8,
    pub fault_kind: FaultKind,
    pub suffers: Suffers,
    pub failure_action: FailureAction,
    /// The search fails if it generates more states, repeats included.
    pub max_states: usize,
}

/// What the cluster has to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Work {
    /// One group updates, with agents of version 0.2.
    Update,
    /// Each node wants a lock.
    Locks,
    /// Each node wants a lock, and no budget covers it.
    UncoveredLocks,
    /// The first node's command breaks its services, and a second command repairs them.
    Repair,
    /// One group restarts, and the last node wants a lock.
    RestartAndLock,
    Reboot,
    /// One group updates to a release that reboots without announcing it.
    RebootingRelease,
    /// One group updates.
    SharedUpdate,
    /// One group updates to a release that never becomes healthy.
    BrokenRelease,
    /// Each node wants a lock. The members vote, and the policy would let two of them go down.
    LocksOfVoters,
    /// One group updates, and the other group's units stop with its own.
    UpdateWithDependents,
    /// Like `Update`, with one member of each replica set down at a time. Replicas move, or their sets become unknown.
    Sets,
    /// Like `Update`, with one failure domain down at a time.
    Domains,
    /// Like `Update`, while an operator takes the first node out and brings it in.
    Out,
}

impl Work {
    /// Whether [`super::placement`] has the rules for it.
    pub fn has_places(self) -> bool {
        matches!(self, Self::Sets | Self::Domains | Self::Out)
    }

    /// Whether agents run sequences, and two groups share each machine.
    pub fn has_sequences(self) -> bool {
        self != Self::Update && !self.has_places()
    }
}

/// The faults to choose from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultKind {
    /// A hook waits or fails, or a step fails.
    Hook,
    /// A session, a machine or a service's health fails.
    Machine,
    /// Any of those.
    Any,
    /// A service fails during its soak, and no check has noticed. Operator commands come only afterwards.
    Unnoticed,
    /// The first node is lost, or a service of the second one fails its check while it still serves.
    Degraded,
}

pub const ONE_FAULT: Bounds = Bounds {
    work: Work::Update,
    nodes: 3,
    commands: 0,
    faults: 1,
    fault_kind: FaultKind::Any,
    suffers: Suffers::Never,
    failure_action: FailureAction::Pause,
    max_states: 100_000,
};
pub const ONE_COMMAND: Bounds = Bounds { commands: 1, faults: 0, ..ONE_FAULT };

pub const LOCKS: Bounds = Bounds { work: Work::Locks, nodes: 2, fault_kind: FaultKind::Hook, ..ONE_FAULT };
pub const UNCOVERED: Bounds = Bounds { work: Work::UncoveredLocks, fault_kind: FaultKind::Any, ..LOCKS };
pub const REBOOT: Bounds = Bounds { work: Work::Reboot, ..LOCKS };
pub const REPAIR: Bounds = Bounds { work: Work::Repair, faults: 0, suffers: Suffers::FromAbsentNeighbour, ..LOCKS };
pub const VOTERS: Bounds = Bounds { work: Work::LocksOfVoters, nodes: 3, faults: 0, ..LOCKS };
pub const DEPENDENTS: Bounds = Bounds { work: Work::UpdateWithDependents, ..LOCKS };
pub const NEIGHBOURS: Bounds = Bounds { work: Work::RestartAndLock, ..REPAIR };

pub const SETS: Bounds = Bounds { work: Work::Sets, ..ONE_FAULT };
pub const DOMAINS: Bounds = Bounds { work: Work::Domains, ..ONE_FAULT };
pub const OUT: Bounds = Bounds { work: Work::Out, commands: 2, ..ONE_FAULT };
/// One node is lost, and another fails its check while it still serves.
pub const DEGRADED: Bounds = Bounds { commands: 1, faults: 2, ..OUT };
pub const DEGRADED_LOCKS: Bounds = Bounds { faults: 3, fault_kind: FaultKind::Degraded, ..LOCKS };
pub const DEGRADED_VOTERS: Bounds = Bounds { faults: 3, fault_kind: FaultKind::Degraded, ..VOTERS };

/// A broken rule, and a path to it.
#[derive(Debug)]
pub struct Counterexample {
    pub rule: String,
    pub path: Vec<Action>,
}

/// Returns the number of distinct states, all of which keep every rule.
///
/// # Panics
/// If the search stopped before it had visited every state.
pub fn exhaust(model: Cluster) -> Result<usize, Counterexample> {
    let bounds = model.bounds;
    // One thread, so that each run keeps the same one of two states that count as equal.
    let builder = model.checker().threads(1).finish_when(HasDiscoveries::AnyFailures);
    let checker = builder.target_state_count(bounds.max_states).spawn_bfs().join();
    // The first property holds the safety rules. A state that breaks one may break the other properties too.
    for property in checker.model().properties() {
        if let Some(path) = checker.discovery(property.name) {
            let rule = path.last_state().violation.clone().unwrap_or_else(|| property.name.to_owned());
            return Err(Counterexample { rule, path: path.into_actions() });
        }
    }
    assert!(checker.state_count() < bounds.max_states, "the search did not exhaust {bounds:?}");
    Ok(checker.unique_state_count())
}
