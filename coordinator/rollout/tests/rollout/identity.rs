//! One identity is one disk, also while its node is away for a moment.

use rollcall_ident::{Millis, PeerId};
use rollcall_rollout::{Command, Rejection};

use crate::support::World;

#[test]
fn a_copy_does_not_get_in_while_its_original_is_restarted() {
    let mut world = World::new();
    world.connect("a").outcome.unwrap();
    let hello = world.hello("a");
    let copy = |world: &mut World| {
        let hello = rollcall_rollout::Hello { identity_locus: "another disk".to_owned(), ..hello.clone() };
        world.propose(Command::OpenSession { host: PeerId(2), hello }).outcome
    };
    assert!(matches!(copy(&mut world), Err(Rejection::IdentityInUse { .. })), "it is there");
    world.disconnect("a", Millis(0)).outcome.unwrap();
    assert!(matches!(copy(&mut world), Err(Rejection::IdentityInUse { .. })), "it is being restarted");
    world.connect("a").outcome.unwrap();
    // A folder that was moved: nobody else is there any more.
    world.disconnect("a", Millis(0)).outcome.unwrap();
    world.advance(Millis::from_secs(11)).outcome.unwrap();
    copy(&mut world).unwrap();
}

#[test]
fn a_hello_that_was_overtaken_opens_nothing() {
    let mut world = World::new();
    world.connect("a").outcome.unwrap();
    // On its way while the agent goes elsewhere, and says how the node is by now.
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
