//! `group delete --unassign`, which releases the units of a group.

use rollcall_rollout::{AssignmentPatch, Command, orders_changed};

use super::super::fleet::Fleet;
use super::super::{Log, UPGRADE, run_on};
use crate::access::script::Scenario;
use crate::support::group;

const SCENARIOS: &str = "\
# A patch that has waited for the group's budget goes on, and the machine that was off returns.
in etcd.main; group max_unavailable=2; in redis.default; leave d; clock 3m
needs abc app.service; task patch abc; settle; ? task steps => a queued, b queued, c queued
delete-group => group_has_members; delete-group --unassign; in etcd.main; settle; ? task status => succeeded
connect d

# Only a member is undrained.
task drain d; settle; delete-group --unassign => member_in_turn; node-in d; settle; delete-group --unassign

job c slow; task run c; run; delete-group --unassign => member_in_turn

start 3; delete-group --unassign => group_busy

# Its agent's own config names the group.
joins x; delete-group --unassign => group_has_members";

fn fleet_with_units() -> Fleet {
    let mut fleet = Fleet::new();
    let names = Some(vec!["[a-d]".parse().unwrap()]);
    let patch = AssignmentPatch { names, unit: Some("postfix.service".to_owned()), ..AssignmentPatch::default() };
    fleet.world.propose(Command::Assign { group: group(), patch: patch.into() }).outcome.unwrap();
    fleet
}

pub fn logs() -> Vec<Log> {
    run_on(fleet_with_units(), UPGRADE, SCENARIOS)
}

#[test]
fn scenarios_with_released_units_hold() {
    logs();
}

#[test]
fn every_released_member_gets_new_orders() {
    let mut fleet = fleet_with_units();
    let before = fleet.world.state.clone();
    fleet.expect("delete-group --unassign");
    assert_eq!(orders_changed(&before, &fleet.world.state).len(), 4);
}

#[test]
fn releasing_units_needs_an_admin_and_level_9() {
    Fleet::at_level(8).expect("delete-group --unassign => level_too_low");
    Scenario::run(
        "secure-cluster
         person ona operator
         ada group
         ona delete-group --unassign => role_missing
         ada delete-group --unassign",
    );
}
