//! Tests that only one data folder can use a node's identity, even while the node is briefly away.

use rollcall_ident::{Millis, PeerId};
use rollcall_rollout::{Command, Rejection};

use crate::support::World;

#[test]
fn copy_is_refused_while_the_original_restarts() {
    let mut world = World::new();
    world.connect("a").outcome.unwrap();
    let hello = world.hello("a");
    let copy = |world: &mut World| {
        let hello = rollcall_rollout::Hello { identity_locus: "another disk".to_owned(), ..hello.clone() };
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
