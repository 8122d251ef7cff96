//! Tests of steps and drains that have gone on between a snapshot and its restore.

use rollcall_ident::{ClusterId, Fence, PeerId};
use rollcall_rollout::{Actor, Command, Recovery, known_level};

use super::UPGRADE;
use super::fleet::Fleet;

/// A restored cluster in which the step of `a` is in `phase`.
fn restored_in(phase: &str, level: u32, has_later_grant: bool) -> Fleet {
    let mut fleet = Fleet::at_level(level);
    fleet.expect(&format!("start 3; plan; act a; act b; act c; act d; until a {phase}"));
    fleet.expect("? advice => not revoke");
    let world = &mut fleet.world;
    let last = world.state.revision();
    let wall_time = world.wall_time();
    let recovery = Recovery { cluster_id: ClusterId([8; 16]), peer: Some(PeerId(1)), address: String::new() };
    world.state.recover(last, wall_time, &Actor::coordinator(), None, &recovery);
    let mut hello = world.hello("a");
    if has_later_grant {
        hello.highest_fence = Fence(last.0 + 1);
    }
    world.propose(Command::OpenSession { host: PeerId(1), hello }).outcome.unwrap();
    fleet
}

#[test]
fn explain_offers_to_revoke_a_step_from_before_the_restore() {
    let mut fleet = restored_in("installing", known_level(), true);
    fleet.expect("? advice => [wait revoke]; ? explain => if the step of a had ended before the cluster was restored");
}

#[test]
fn revocation_does_not_wait_for_an_agent_that_may_be_further_than_the_snapshot() {
    for has_later_grant in [false, true] {
        restored_in("draining", known_level(), has_later_grant).expect("revoke a --force; ? steps => failed queued");
        restored_in("draining", 6, has_later_grant).expect("revoke a --force; ? steps => draining queued");
    }
}

/// A cluster that is restored from a snapshot taken between the two scripts, without its freeze.
fn restored_between(before: &str, after: &str) -> Fleet {
    let mut fleet = Fleet::new();
    fleet.expect(&format!("{UPGRADE}; {before}"));
    let snapshot = fleet.world.state.clone();
    fleet.expect(after);
    let world = &mut fleet.world;
    let (last, wall_time) = (std::mem::replace(&mut world.state, snapshot).revision(), world.wall_time());
    let recovery = Recovery { cluster_id: ClusterId([8; 16]), peer: Some(PeerId(1)), address: String::new() };
    world.state.recover(last, wall_time, &Actor::coordinator(), None, &recovery);
    let freeze = *world.state.freezes().keys().next().unwrap();
    fleet.expect(&format!("connect a; connect b; connect c; connect d; lift {freeze}; settle"));
    fleet
}

#[test]
fn drain_that_a_restore_has_lost_lasts_until_a_person_ends_it() {
    restored_between("run", "task drain a; settle").expect(
        "? drained => a - - -; ? task out => a drained; ? concerns => drain_mismatch
         ? explain a => the restore has lost its `node drain`
         node-in a; settle; ? drained => - - - -; ? concerns => []",
    );
}

#[test]
fn restored_drain_of_a_machine_that_serves_again_changes_nothing_on_it() {
    restored_between("task drain a; settle", "node-in a; settle").expect(
        "? drained => - - - -; ? concerns => drain_mismatch
         task drain a; settle; ? drained => a - - -; ? concerns => []",
    );
}
