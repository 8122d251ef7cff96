//! The bounds of the model check, and a search that visits every state within them.

use rollcall_rollout::FailureAction;
use stateright::{Checker as _, HasDiscoveries, Model as _};

use super::{Action, Cluster};

/// What one path of the search may contain. Its length has no limit.
#[derive(Debug, Clone, Copy)]
pub struct Bounds {
    pub nodes: usize,
    pub commands: u8,
    pub faults: u8,
    pub failure_action: FailureAction,
    /// The search fails if it generates more states, repeats included.
    pub max_states: usize,
}

pub const ONE_FAULT: Bounds =
    Bounds { nodes: 3, commands: 0, faults: 1, failure_action: FailureAction::Pause, max_states: 100_000 };
pub const ONE_COMMAND: Bounds = Bounds { commands: 1, faults: 0, ..ONE_FAULT };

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
