//! A cluster below level 6 stores what the released versions can read, and keeps its work when the level rises.

use bincode::Kind;
use proptest::collection::vec;
use proptest::prelude::*;
use rollcall_ident::Feature;
use rollcall_rollout::released::Sections;
use rollcall_rollout::{Command, GroupPatch, KeyTooNew, KillAction, PolicyPatch, Proposal, State, known_level};

use crate::history::{NAMES, action, perform};
use crate::script;
use crate::support::{World, group};

fn patch(kill_action: Option<KillAction>) -> GroupPatch {
    let (package, policy) = ("acme/redis".parse().ok(), PolicyPatch { kill_action, ..PolicyPatch::default() });
    GroupPatch { name: group(), package, channel: None, update_condition: None, policy, config: None, windows: None }
}

/// The state of a peer that starts from a snapshot.
pub fn restored(state: &State) -> State {
    if state.has(Feature::TaggedRecords) {
        bincode::open(Kind::SNAPSHOT, &bincode::seal(Kind::SNAPSHOT, state)).unwrap()
    } else {
        Sections::from(state).into()
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::sampled(12)))]

    #[test]
    fn snapshots_lose_nothing_while_the_level_rises_during_rollouts(stages in vec(vec(action(), 60), known_level() as usize)) {
        let mut world = World::at_level(1);
        script::run(&mut world, "group channel=stable min_healthy_time=2s");
        for name in NAMES {
            world.connect(name);
        }
        world.start("1");
        world.run_to_end(true);
        for actions in stages {
            for action in &actions {
                perform(&mut world, action);
                prop_assert_eq!(&restored(&world.state), &world.state);
            }
            if world.state.feature_level() < known_level() {
                let tokens = world.state.tokens().clone();
                world.raise_level();
                prop_assert_eq!(world.state.tokens(), tokens);
                world.confirms = true;
            }
        }
    }
}

#[test]
fn retry_of_a_declaration_is_recognised_across_the_raise() {
    let mut world = World::at_level(5);
    let declare = |world: &mut World, kill_action| {
        let command = Command::declare_group(patch(Some(kill_action)), world.state.feature_level()).unwrap();
        let applied = world.propose_as(Proposal { request_id: "one".parse().ok(), ..Proposal::internal(command) });
        applied.outcome.map(|_| applied.revision).map_err(|rejection| rejection.name())
    };
    let first = declare(&mut world, KillAction::Continue).unwrap();
    world.raise_level();
    assert_eq!(declare(&mut world, KillAction::Continue), Ok(first));
    assert_eq!(declare(&mut world, KillAction::Pause), Err("request_id_reused"));
}

#[test]
fn key_below_its_level_may_only_ask_for_the_earlier_behaviour() {
    let at_level_1 = |kill_action| Command::declare_group(patch(kill_action), 1);
    assert_eq!(at_level_1(Some(KillAction::Continue)).unwrap(), at_level_1(None).unwrap());
    assert_eq!(
        at_level_1(Some(KillAction::Pause)),
        Err(KeyTooNew { key: "kill_action", feature: Feature::KillAction })
    );
}

#[test]
fn group_keeps_the_default_of_the_level_that_created_it() {
    for (level, expected) in [(1, KillAction::Continue), (2, KillAction::Pause), (6, KillAction::Pause)] {
        let mut world = World::at_level(level);
        world.declare(patch(None)).outcome.unwrap();
        (level..known_level()).for_each(|_| world.raise_level());
        world.declare(patch(None)).outcome.unwrap();
        assert_eq!(restored(&world.state).groups()[&group()].policy.kill_action, expected, "level {level}");
    }
}
