//! A lock or a step that is open when the level rises from 5 to 6 continues.

use rollcall_ident::Fence;

use super::fleet::{Fleet, groups};
use super::{Log, UPGRADE};
use crate::level_change::restored;

/// Each kind of work on node `a`, and what holds after it.
const WORK: [(&str, &str); 5] = [
    ("lock a", "? locks => - running"),
    ("rollout restart", "? steps => succeeded"),
    ("rollout reboot", "? steps => succeeded; ? boots => 2"),
    ("start 3", "? steps => succeeded; ? versions => 3"),
    ("start 2; announce", "? steps => succeeded; ? versions => 2; ? boots => 2"),
];

/// The fence under which `a` works.
fn fence(fleet: &Fleet) -> Option<Fence> {
    fleet.world.state.disruptions().get(&fleet.world.id("a")).map(|open| open.fence)
}

/// Lets `a` take one action, or else ends its command, or else lets a soak pass.
fn advance(fleet: &mut Fleet) {
    for command in ["act a", "end a", "clock 10s"] {
        let before = fleet.world.state.clone();
        fleet.expect(command);
        let state = &fleet.world.state;
        assert_eq!(restored(state), *state);
        let is_same = before.locks() == state.locks() && before.rollouts() == state.rollouts();
        if !is_same || before.nodes().values().zip(state.nodes().values()).any(|(was, is)| was.services != is.services)
        {
            return;
        }
    }
}

/// The fleet at level 5 after each action of the work, from the grant to the last action.
fn phases(work: &str) -> Vec<Fleet> {
    let mut fleet = Fleet::at_level(5);
    fleet.expect(work);
    fleet.expect("lock b; act a; act b; act c; act d; plan");
    let mut phases = Vec::new();
    while fence(&fleet).is_some() {
        phases.push(fleet.clone());
        advance(&mut fleet);
    }
    phases
}

/// Raises the level, and ends the work under its fence. No other node gets a turn until then.
fn raise_and_finish(mut fleet: Fleet, after_raise: &str, outcome: &str) -> Log {
    let granted = fence(&fleet);
    fleet.world.raise_level();
    assert_eq!(restored(&fleet.world.state), fleet.world.state);
    fleet.expect(after_raise);
    for _ in 0..40 {
        if fence(&fleet).is_none() {
            fleet.expect("run");
            fleet.expect(outcome);
            assert!(fleet.world.machines["a"].services.values().all(|service| !service.is_drained));
            return fleet.world.log;
        }
        assert_eq!(fence(&fleet), granted);
        fleet.expect("plan; ? open => a - - -");
        assert!(groups().iter().all(|group| fleet.down(group).len() <= 1));
        advance(&mut fleet);
    }
    panic!("the work never ends: {}", fleet.query("explain a"));
}

/// One log for each kind of work, with the raise in its middle.
pub fn logs() -> Vec<Log> {
    let log_of = |(work, outcome): (&str, &str)| {
        let mut phases = phases(work);
        raise_and_finish(phases.swap_remove(phases.len() / 2), UPGRADE, outcome)
    };
    WORK.map(log_of).into()
}

#[test]
fn open_work_continues_in_every_phase_with_either_agent() {
    for (work, outcome) in WORK {
        let phases = phases(work);
        assert!(phases.len() >= 7, "{work} has only {} phases", phases.len());
        for (number, fleet) in phases.into_iter().enumerate() {
            for after_raise in ["", "upgrade a"] {
                println!("{work}: raise after {number} actions; {after_raise}");
                raise_and_finish(fleet.clone(), after_raise, outcome);
            }
        }
    }
}

#[test]
fn receiver_of_all_kinds_keeps_its_list_at_level_8_and_gets_the_new_kinds() {
    let mut fleet = Fleet::at_level(7);
    fleet.expect("upgrade a b c d; receiver ops; receiver pager * paused; says a sets one");
    let before = fleet.world.state.receivers().clone();
    fleet.world.raise_level();
    assert_eq!(*fleet.world.state.receivers(), before);
    fleet.expect("task drain a; settle; ? queue ops => group_drained; ? queue pager => []");
}
