//! Model-checks the real state machine over every order of events within the bounds.
//!
//! `ROLLCALL_FULL=1` explores more states than CI.

#![allow(clippy::unwrap_used, reason = "a test that can't go on panics")]

mod model_check;
mod support;

use model_check::{Bounds, Cluster};
use rollcall_rollout::{FailureAction, PolicyPatch};
use stateright::{Checker as _, Model as _};

fn explore(bounds: Bounds, policy: PolicyPatch, states: usize) -> usize {
    let checker = Cluster::new(bounds, policy).checker().threads(2).target_state_count(states).spawn_bfs().join();
    if let Some((property, path)) = checker.discoveries().into_iter().next() {
        let violation = path.last_state().violation.clone();
        let actions = path.into_actions();
        panic!("{property}: {violation:?} after {actions:#?}");
    }
    checker.unique_state_count()
}

fn states(sampled: usize, full: usize) -> usize {
    if std::env::var_os("ROLLCALL_FULL").is_some() { full } else { sampled }
}

#[test]
fn invariants_hold_under_faults_and_a_faulty_planner() {
    let bounds = Bounds { commands: 0, faults: 2, liveness_every: 64 };
    let seen = explore(bounds, PolicyPatch::default(), states(20_000, 4_000_000));
    println!("{seen} states");
}

#[test]
fn invariants_hold_under_operator_commands() {
    let bounds = Bounds { commands: 2, faults: 0, liveness_every: 64 };
    let seen = explore(bounds, PolicyPatch::default(), states(20_000, 4_000_000));
    println!("{seen} states");
}

#[test]
fn invariants_hold_with_automatic_rollback() {
    let bounds = Bounds { commands: 1, faults: 1, liveness_every: 64 };
    let policy = PolicyPatch { failure_action: Some(FailureAction::Rollback), ..PolicyPatch::default() };
    let seen = explore(bounds, policy, states(20_000, 4_000_000));
    println!("{seen} states");
}
