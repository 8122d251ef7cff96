//! Model-checks the real state machine. Each test visits every state within its bounds.

#![allow(clippy::unwrap_used, reason = "a test that can't go on panics")]

mod model_check;
mod support;

use model_check::Cluster;
use model_check::search::{Bounds, ONE_COMMAND, ONE_FAULT, exhaust};
use rollcall_rollout::FailureAction;

const TWO_NODES: Bounds = Bounds { nodes: 2, max_states: 2_000_000, ..ONE_FAULT };

fn assert_holds(bounds: Bounds) {
    // The model lints each state itself.
    #[cfg(debug_assertions)]
    rollcall_rollout::disable_linter();
    match exhaust(Cluster::new(bounds)) {
        Ok(states) => println!("{states} states within {bounds:?}"),
        Err(found) => panic!("{} after {:?}", found.rule, found.path),
    }
}

#[test]
fn invariants_hold_under_a_fault_and_a_faulty_planner() {
    assert_holds(ONE_FAULT);
}

#[test]
fn invariants_hold_under_an_operator_command() {
    assert_holds(ONE_COMMAND);
}

#[test]
fn invariants_hold_with_automatic_rollback() {
    assert_holds(Bounds { failure_action: FailureAction::Rollback, ..TWO_NODES });
}

#[test]
#[should_panic(expected = "did not exhaust")]
fn search_that_stops_early_fails() {
    assert_holds(Bounds { max_states: 10, ..ONE_COMMAND });
}

#[test]
#[ignore = "needs an optimised build"]
fn invariants_hold_under_two_faults() {
    assert_holds(Bounds { faults: 2, ..TWO_NODES });
}

#[test]
#[ignore = "needs an optimised build"]
fn invariants_hold_under_two_commands() {
    assert_holds(Bounds { commands: 2, faults: 0, ..TWO_NODES });
}

#[test]
#[ignore = "needs an optimised build"]
fn invariants_hold_under_a_fault_and_a_command_with_automatic_rollback() {
    assert_holds(Bounds { commands: 1, failure_action: FailureAction::Rollback, ..TWO_NODES });
}
