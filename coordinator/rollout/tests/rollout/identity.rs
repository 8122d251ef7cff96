//! Tests that only one data folder can use a node's identity, even while the node is briefly away.

use proptest::prelude::*;
use rollcall_ident::{BootId, Millis, NodeId, PeerId, Revision};
use rollcall_rollout::{Command, Hello, LogEntry, Rejection, Report};

use crate::advice::findings;
use crate::maintenance::Fleet;
use crate::support::World;

#[test]
fn copy_is_refused_while_the_original_restarts() {
    let mut world = World::new();
    world.connect("a").outcome.unwrap();
    let hello = world.hello("a");
    let copy = |world: &mut World| {
        let hello = Hello { identity_locus: "another disk".to_owned(), ..hello.clone() };
        world.propose(Command::OpenSession { host: PeerId(2), hello }).outcome
    };
    assert!(matches!(copy(&mut world), Err(Rejection::IdentityInUse { .. })), "the node is connected");
    world.disconnect("a", Millis(0)).outcome.unwrap();
    assert!(matches!(copy(&mut world), Err(Rejection::IdentityInUse { .. })), "the node is restarting");
    world.connect("a").outcome.unwrap();
    // A moved folder is accepted once the original has stayed away.
    world.disconnect("a", Millis(0)).outcome.unwrap();
    world.advance(Millis::from_secs(11)).outcome.unwrap();
    copy(&mut world).unwrap();
}

#[test]
fn delayed_hello_opens_no_session() {
    let mut world = World::new();
    world.connect("a").outcome.unwrap();
    // This hello is delayed while the agent opens a newer session.
    let (late, seen) = (world.hello("a"), world.state.revision());
    world.connect("a").outcome.unwrap();
    let latest = world.state.clone();
    world.expected_revision = Some(seen);
    let outcome = world.propose(Command::OpenSession { host: PeerId(2), hello: late.clone() }).outcome;
    assert!(matches!(outcome, Err(Rejection::RevisionMoved { .. })), "{outcome:?}");
    assert_eq!(world.state.nodes(), latest.nodes());
    world.expected_revision = Some(latest.revision());
    world.propose(Command::OpenSession { host: PeerId(2), hello: late }).outcome.unwrap();
}

#[test]
fn three_clones_stop_taking_the_session_from_each_other() {
    let mut world = World::new();
    world.connect("a").outcome.unwrap();
    let accepted = [2, 3, 1, 2, 3].map(|boot| {
        world.machine("a").boot = boot;
        world.connect("a").outcome.is_ok()
    });
    assert_eq!(accepted, [true, true, false, false, true]);
}

const PAST_STALE_AFTER: Millis = Millis::from_secs(11);

/// Whether the disk of `a`, or a copy of it, gets a session under this name and in this boot.
fn connects_as(world: &mut World, name: &str, boot: u8) -> bool {
    let hello = Hello { name: name.parse().unwrap(), boot_id: BootId([boot; 16]), ..world.hello("a") };
    match world.propose(Command::OpenSession { host: PeerId(1), hello }).outcome {
        Ok(_) => true,
        Err(Rejection::IdentityInUse { .. }) => false,
        Err(other) => panic!("{other}"),
    }
}

/// The node `a` has answered after its copy `b` was refused.
fn world_with_copy() -> World {
    let mut world = World::new();
    world.connect("a").outcome.unwrap();
    assert!(!connects_as(&mut world, "b", 200));
    world.report("a", Report::HeardAfter(world.state.revision())).unwrap();
    assert!(!connects_as(&mut world, "b", 200));
    world
}

fn switch_off(world: &mut World) {
    world.disconnect("a", Millis(0)).outcome.unwrap();
    world.advance(PAST_STALE_AFTER);
}

/// A log for the recording of a level.
pub fn log() -> Vec<(Revision, LogEntry)> {
    let mut world = world_with_copy();
    world.report("a", Report::AheadOfLog(Revision(1_000))).unwrap();
    switch_off(&mut world);
    assert_eq!([connects_as(&mut world, "b", 201), connects_as(&mut world, "c", 2)], [false, true]);
    world.log
}

#[test]
fn renamed_machine_is_accepted_once_its_old_name_is_stale() {
    for boot in [1, 2] {
        let mut world = World::new();
        world.connect("a").outcome.unwrap();
        assert!(!connects_as(&mut world, "b", boot));
        switch_off(&mut world);
        assert!(connects_as(&mut world, "b", boot));
        assert!(!findings(&world.state).contains("cloned_node"));
    }
}

#[test]
fn rename_that_was_taken_back_can_be_repeated() {
    let mut world = World::new();
    world.connect("a").outcome.unwrap();
    assert!(!connects_as(&mut world, "b", 1));
    world.connect("a").outcome.unwrap();
    assert_eq!(world.state.unanswered_claim(world.id("a")), None);
    switch_off(&mut world);
    assert!(connects_as(&mut world, "b", 1));
}

#[test]
fn finding_ends_when_the_copy_stops_or_joins_as_a_new_node() {
    let mut stopped = world_with_copy();
    assert!(findings(&stopped.state).contains("cloned_node"));
    let mut joined = stopped.clone();
    stopped.advance(Millis::from_secs(61));
    let hello = Hello { node: NodeId([9; 16]), name: "b".parse().unwrap(), ..joined.hello("a") };
    joined.propose(Command::OpenSession { host: PeerId(1), hello }).outcome.unwrap();
    for world in [stopped, joined] {
        assert!(!findings(&world.state).contains("cloned_node"));
    }
}

#[test]
fn refused_original_takes_its_identity_back_as_the_advice_says() {
    let mut world = world_with_copy();
    switch_off(&mut world);
    world.machine("a").boot = 200;
    world.connect("a").outcome.unwrap();
    switch_off(&mut world);
    assert!(connects_as(&mut world, "b", 200));
}

#[test]
fn known_copy_stays_refused_when_it_changes_its_name() {
    let mut world = world_with_copy();
    assert!(!connects_as(&mut world, "a", 200));
    switch_off(&mut world);
    assert_eq!([200, 201].map(|boot| connects_as(&mut world, "b.example", boot)), [false, false]);
    world.connect("a").outcome.unwrap();
}

#[test]
fn wait_for_an_agent_that_is_ahead_of_the_log_names_the_revert() {
    let mut fleet = Fleet::new();
    fleet.expect("upgrade a b c d; run");
    fleet.clone().expect("start 3; ? explain => wait for the download");
    fleet.world.report("a", Report::AheadOfLog(Revision(1_000))).unwrap();
    fleet.expect("start 3; ? explain => cluster recover; ? explain => not wait for the download");
    fleet.expect("task patch a; ? task explain => cluster recover");
}

#[test]
fn copies_past_the_bound_stay_refused() {
    let mut world = World::new();
    world.connect("a").outcome.unwrap();
    let any_connects = |world: &mut World| (100..140).any(|boot| connects_as(world, &format!("copy-{boot}"), boot));
    assert!(!any_connects(&mut world));
    world.report("a", Report::HeardAfter(world.state.revision())).unwrap();
    switch_off(&mut world);
    assert!(!any_connects(&mut world));
}

proptest! {
    #[test]
    fn known_copy_never_connects_and_the_original_always_does(actions in prop::collection::vec(0..5, 30)) {
        let mut world = world_with_copy();
        for (action, boot) in actions.into_iter().zip(2..) {
            match action {
                0 => prop_assert!(!connects_as(&mut world, "b", 200 + boot)),
                1 => drop(world.disconnect("a", Millis(0))),
                2 => drop(world.advance(Millis::from_secs(300))),
                3 => world.machine("a").boot = boot,
                _ => prop_assert!(world.connect("a").outcome.is_ok()),
            }
        }
    }
}
