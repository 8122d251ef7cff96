//! Tests conditional writes. A write with an expected revision is rejected if its own object has changed since. Changes
//! to other objects do not affect it.

use rollcall_ident::Revision;
use rollcall_rollout::{Applied, Rejection};

use crate::script;
use crate::support::World;

/// Pairs of set-up lines and a write that changes the object they created or changed.
const WRITES: &[(&[&str], &str)] = &[
    (&[], "group delay=1s"),
    (&[], "start 2"),
    (&[], "undo"),
    (&["start 2"], "start 3"),
    (&["start 2"], "pause"),
    (&["start 2", "pause"], "resume"),
    (&["start 2"], "stop"),
    (&["group approval_required=true", "start 2"], "deny"),
    (&["group mode=manual", "start 2"], "next"),
    (&["start 2"], "skip b"),
    (&["start 2"], "promote-batch --full"),
    (&["promote 2"], "promote 3"),
    (&["promote 2"], "demote 2"),
    (&["quarantine 9"], "unquarantine 9"),
    (&[], "window add mon,tue 02:00 2h"),
    (&[], "hold a"),
    (&["hold a"], "release a"),
    (&[], "set-health a healthy"),
    (&["leave a"], "remove a"),
    (&["start 2", "grant"], "revoke a --force"),
];

fn say(world: &mut World, line: &str) -> Applied {
    if line == "grant" {
        for name in ["a", "b"] {
            world.prefetch(name);
        }
        return world.plan().pop().unwrap();
    }
    script::run(world, line)
}

/// Two members on release 1, which ran release 0 before.
fn settled() -> World {
    let mut world = World::new();
    say(&mut world, "group min_healthy_time=2s channel=stable auto_start=false").outcome.unwrap();
    for name in ["a", "b"] {
        world.connect(name).outcome.unwrap();
    }
    for target in ["0", "1"] {
        world.start(target).outcome.unwrap();
        world.run_to_end(true);
    }
    world
}

#[test]
fn a_write_that_expects_an_older_revision_is_refused() {
    for (before, write) in WRITES {
        let mut world = settled();
        before.iter().for_each(|line| drop(say(&mut world, line).outcome.unwrap()));
        let state = world.state.clone();
        let mut late = world.clone();
        late.expected_revision = Some(Revision(1));
        let refusal = say(&mut late, write).outcome.expect_err(write);
        assert_eq!(refusal.name(), "revision_moved", "{write}");
        assert_eq!((state.groups(), state.rollouts()), (late.state.groups(), late.state.rollouts()), "{write}");
        assert_eq!((state.channels(), state.nodes()), (late.state.channels(), late.state.nodes()), "{write}");
        assert_eq!((state.quarantine(), state.tokens()), (late.state.quarantine(), late.state.tokens()), "{write}");
        world.expected_revision = Some(world.state.revision());
        assert!(say(&mut world, write).outcome.is_ok(), "{write}");
    }
}

#[test]
fn freeze_is_lifted_with_the_revision_that_created_it() {
    let mut world = settled();
    say(&mut world, "freeze all").outcome.unwrap();
    let freeze = *world.state.freezes().keys().next().unwrap();
    let made_at = world.state.revision();
    say(&mut world, "hold a").outcome.unwrap();
    world.expected_revision = Some(Revision(made_at.0 - 1));
    assert_eq!(say(&mut world, &format!("lift {freeze}")).outcome.unwrap_err().name(), "revision_moved");
    world.expected_revision = Some(made_at);
    assert!(say(&mut world, &format!("lift {freeze}")).outcome.is_ok());
}

#[test]
fn deletion_counts_as_a_change_from_level_3_on() {
    for (create, delete) in
        [("group", "delete-group"), ("create-channel edge", "delete-channel edge"), ("quarantine 9", "unquarantine 9")]
    {
        for (level, is_raised) in [(2, false), (2, true), (3, false)] {
            let mut world = World::at_level(level);
            let expected = say(&mut world, create).revision;
            say(&mut world, delete).outcome.unwrap();
            if is_raised {
                world.raise_level();
            }
            let actual = world.state.revision();
            if world.state.feature_level() == 3 {
                world.expected_revision = Some(expected);
                assert_eq!(
                    say(&mut world, create).outcome,
                    Err(Rejection::RevisionMoved { expected, actual }),
                    "{create}"
                );
                world.expected_revision = Some(actual);
            } else {
                world.expected_revision = Some(expected);
            }
            assert!(say(&mut world, create).outcome.is_ok(), "{create}");
        }
    }
}

#[test]
fn other_writes_to_a_deleted_object_are_refused() {
    let mut world = World::new();
    world.connect("a");
    let seen = ["group", "start 1"].map(|line| say(&mut world, line).revision)[1];
    for line in ["stop", "leave a", "remove a", "delete-group", "delete-channel stable"] {
        say(&mut world, line).outcome.unwrap();
    }
    world.expected_revision = Some(seen);
    for write in
        ["start 2", "undo", "pause", "window add mon 02:00 2h", "freeze 1h 2h", "promote 2", "hold a", "delete-group"]
    {
        assert!(say(&mut world, write).outcome.unwrap_err().name().starts_with("unknown_"), "{write}");
    }
}

#[test]
fn conditional_write_still_starts_its_rollout() {
    for (level, starts) in [(2, false), (3, true)] {
        for (first, second, write) in
            [("group", "promote 1", "group channel=stable"), ("group", "group channel=stable", "promote 1")]
        {
            let mut world = World::at_level(level);
            let seen = say(&mut world, first).revision;
            say(&mut world, second).outcome.unwrap();
            world.expected_revision = Some(seen);
            say(&mut world, write).outcome.unwrap();
            assert_eq!(world.state.latest_rollout(&world.group).is_some(), starts, "{write} at level {level}");
        }
    }
}
