//! Tests for states that no command can produce. The others are in `tests/rollout/doctor.rs`.

use rollcall_ident::{NodeId, Revision, WallTime};

use super::*;
use crate::model::log::{Actor, Command, LogEntry, Proposal};
use crate::model::policy::{PolicyPatch, Window};
use crate::model::state::GroupPatch;

fn names(state: &State) -> Vec<&'static str> {
    diagnose(state, Stamp { cluster_time: state.clock(), wall_time: WallTime(0) })
        .into_iter()
        .map(|it| it.check)
        .collect()
}

#[test]
fn broken_invariant_is_reported() {
    let mut state = State::default();
    assert_eq!(names(&state), Vec::<&str>::new());
    state.node_names.insert("ghost".parse().unwrap(), NodeId([1; 16]));
    assert_eq!(names(&state), ["state_unsound"]);
}

/// A later time zone database may drop a zone.
#[test]
fn window_in_an_unknown_zone_never_opens() {
    let mut state = State::default();
    let name: rollcall_ident::GroupName = "redis.default".parse().unwrap();
    let patch = GroupPatch {
        name: name.clone(),
        package: Some("acme/redis".parse().unwrap()),
        channel: None,
        update_condition: None,
        policy: PolicyPatch::default(),
        config: None,
        windows: None,
    };
    let command = Command::DeclareGroup { patch: patch.into() };
    let actor = Actor::coordinator();
    let proposal = Proposal { actor, reason: None, request_id: None, expected_revision: None, command };
    assert!(state.apply(Revision(1), &LogEntry::new(Stamp::default(), proposal)).outcome.is_ok());
    let mut window = |time_zone: &str| {
        let length = Millis::from_secs(60);
        let window = Window { days: [].into(), start_minute: 0, length, time_zone: time_zone.to_owned() };
        state.groups.get_mut(&name).unwrap().windows.insert(rollcall_ident::WindowId(1), window);
        names(&state).contains(&"window_never_opens")
    };
    assert!(window("Mars/Olympus"));
    assert!(!window("UTC"));
}
