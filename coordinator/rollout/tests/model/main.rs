//! Model-checks the real state machine. Each test visits every state within its bounds.

#![allow(clippy::unwrap_used, reason = "a test that can't go on panics")]

mod model_check;
// Release builds have no planted faults.
#[cfg(debug_assertions)]
mod planted;
#[path = "../support/mod.rs"]
mod support;

use std::sync::{PoisonError, RwLock};

use model_check::Cluster;
use model_check::search::{
    Bounds, DEGRADED, DEGRADED_LOCKS, DEGRADED_VOTERS, DEPENDENTS, DOMAINS, FaultKind, LOCKS, NEIGHBOURS, ONE_COMMAND,
    ONE_FAULT, OUT, REBOOT, REPAIR, SETS, UNCOVERED, VOTERS, Work, exhaust,
};
use rollcall_rollout::FailureAction;
use support::agent::Suffers;

const TWO_NODES: Bounds = Bounds { nodes: 2, max_states: 2_000_000, ..ONE_FAULT };

/// A fault is planted for the whole process. A test that plants one holds this lock alone, and the others share it.
static PLANTING: RwLock<()> = RwLock::new(());

fn assert_holds(bounds: Bounds) {
    let _nothing_planted = PLANTING.read().unwrap_or_else(PoisonError::into_inner);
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
fn locks_hold_under_a_bad_hook() {
    assert_holds(LOCKS);
}

#[test]
fn locks_without_a_budget_hold_under_a_fault() {
    assert_holds(UNCOVERED);
}

#[test]
fn reboots_hold_under_a_bad_hook() {
    assert_holds(REBOOT);
}

#[test]
fn restart_and_lock_hold_when_members_need_their_neighbours() {
    assert_holds(NEIGHBOURS);
}

#[test]
fn repair_takes_over_when_members_need_their_neighbours() {
    assert_holds(REPAIR);
}

#[test]
fn rollback_replaces_a_broken_release_when_members_need_their_neighbours() {
    let (failure_action, suffers) = (FailureAction::Rollback, Suffers::FromBrokenNeighbour);
    assert_holds(Bounds { work: Work::BrokenRelease, failure_action, suffers, ..REPAIR });
}

#[test]
fn good_release_replaces_a_broken_one_when_members_need_their_neighbours() {
    assert_holds(Bounds { work: Work::BrokenRelease, commands: 1, ..REPAIR });
}

#[test]
fn soak_outlasts_a_command_that_ends_its_step() {
    assert_holds(Bounds { work: Work::SharedUpdate, commands: 1, fault_kind: FaultKind::Unnoticed, ..LOCKS });
}

#[test]
fn unannounced_reboots_hold() {
    assert_holds(Bounds { work: Work::RebootingRelease, ..REPAIR });
}

#[test]
fn voters_keep_their_majority() {
    assert_holds(VOTERS);
}

#[test]
fn dependents_hold_under_a_bad_hook() {
    assert_holds(DEPENDENTS);
}

#[test]
fn replica_sets_hold_while_a_replica_moves_or_becomes_unknown() {
    assert_holds(SETS);
}

#[test]
fn failure_domains_hold_under_a_fault() {
    assert_holds(DOMAINS);
}

#[test]
fn node_that_is_out_keeps_the_majority_and_catches_up() {
    assert_holds(OUT);
}

#[test]
fn member_that_fails_its_check_keeps_serving_beside_a_lost_one() {
    assert_holds(DEGRADED);
}

#[test]
fn lock_waits_on_a_member_that_fails_its_check_beside_a_lost_one() {
    assert_holds(DEGRADED_LOCKS);
}

#[test]
#[should_panic(expected = "did not exhaust")]
fn search_that_stops_early_fails() {
    assert_holds(Bounds { max_states: 10, ..ONE_COMMAND });
}

/// Only `scripts/test --full` runs these.
mod deep {
    use super::*;

    #[test]
    #[ignore = "needs minutes of an optimised build"]
    fn voter_that_fails_its_check_keeps_the_majority_beside_a_lost_one() {
        assert_holds(Bounds { max_states: 2_000_000, ..DEGRADED_VOTERS });
    }

    #[test]
    #[ignore = "needs minutes of an optimised build"]
    fn invariants_hold_under_two_faults() {
        assert_holds(Bounds { faults: 2, ..TWO_NODES });
    }

    #[test]
    #[ignore = "needs minutes of an optimised build"]
    fn invariants_hold_under_two_commands() {
        assert_holds(Bounds { commands: 2, faults: 0, ..TWO_NODES });
    }

    #[test]
    #[ignore = "needs minutes of an optimised build"]
    fn invariants_hold_under_a_fault_and_a_command_with_automatic_rollback() {
        assert_holds(Bounds { commands: 1, failure_action: FailureAction::Rollback, ..TWO_NODES });
    }

    #[test]
    #[ignore = "needs minutes of an optimised build"]
    fn locks_hold_under_a_fault_of_a_machine() {
        assert_holds(Bounds { fault_kind: FaultKind::Machine, ..LOCKS });
    }

    #[test]
    #[ignore = "needs minutes of an optimised build"]
    fn reboots_hold_under_a_fault_of_a_machine() {
        assert_holds(Bounds { fault_kind: FaultKind::Machine, ..REBOOT });
    }

    #[test]
    #[ignore = "needs minutes of an optimised build"]
    fn unannounced_reboots_hold_under_a_fault() {
        assert_holds(Bounds { work: Work::RebootingRelease, fault_kind: FaultKind::Any, ..REBOOT });
    }

    #[test]
    #[ignore = "needs minutes of an optimised build"]
    fn unannounced_reboots_hold_under_an_operator_command() {
        assert_holds(Bounds { work: Work::RebootingRelease, commands: 1, ..REPAIR });
    }

    #[test]
    #[ignore = "needs minutes of an optimised build"]
    fn repair_holds_under_a_fault() {
        assert_holds(Bounds { faults: 1, fault_kind: FaultKind::Any, ..REPAIR });
    }

    #[test]
    #[ignore = "needs minutes of an optimised build"]
    fn restart_and_lock_hold_under_a_bad_hook() {
        assert_holds(Bounds { faults: 1, ..NEIGHBOURS });
    }
}
