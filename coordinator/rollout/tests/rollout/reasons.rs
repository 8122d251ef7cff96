//! From level 6 on, `apply` stores reason codes with values. Below it, it stores the text of the released versions.

use bincode::{Encode, Kind};
use rollcall_rollout::{Event, EventCause, RolloutVerb};

use crate::script;
use crate::support::World;

fn stores_text(value: &impl Encode, text: &str) -> bool {
    String::from_utf8_lossy(&bincode::seal(Kind::SNAPSHOT, value)).contains(text)
}

/// Lets a step miss its `healthy_deadline`, and returns the event.
fn fail_a_step(level: u32) -> (World, Event) {
    let mut world = World::at_level(level);
    script::run(&mut world, "group");
    world.connect("a");
    world.start("1");
    world.run(false);
    let events = world.advance("5m".parse().unwrap()).record.events;
    (world, events.into_iter().find(|event| event.name() == "step_failed").unwrap())
}

#[test]
fn state_events_and_rejections_hold_text_only_below_level_6() {
    for (level, has_text) in [(5, true), (6, false)] {
        let (mut world, failed) = fail_a_step(level);
        assert_eq!(failed.to_string(), "a failed while verifying: healthy_deadline: its health is critical");
        assert_eq!(stores_text(&failed, "its health is"), has_text);
        assert_eq!(stores_text(&world.state, "its health is"), has_text);
        let refusal = world.steer(RolloutVerb::Resume { until: None }).outcome.unwrap_err();
        assert!(refusal.to_string().contains("rollcall rollout retry"), "{refusal}");
        assert_eq!(stores_text(&refusal, "rollcall rollout retry"), has_text);
    }
}

#[test]
fn events_carry_codes_and_values() {
    let cause =
        |code: &str, name, value: &str| EventCause { code: code.to_owned(), values: vec![(name, value.to_owned())] };
    let deadline = cause("healthy_deadline", "phase", "verifying");
    assert_eq!(fail_a_step(6).1.into_causes(), [deadline.clone(), cause("health", "health", "critical")]);
    assert_eq!(fail_a_step(5).1.into_causes(), [deadline, cause("text", "text", "its health is critical")]);
}
