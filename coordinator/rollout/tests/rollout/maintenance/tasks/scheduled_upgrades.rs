//! The upgrades of schedules.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use rollcall_ident::{ReleaseIdent, ScheduleName};
use rollcall_rollout::{
    Adoption, Applied, AssignmentPatch, Command, GroupOutcome, GroupVerdict, PendingUpdates, PlannedUpgrade, Report,
    ScheduleVerb,
};

use super::super::fleet::Fleet;
use super::super::properties::{FACTS, FAULTS, HARMLESS, history, perform as try_line};
use super::super::{Log, SUBSCRIBED, run};
use super::schedules::TIMES;
use crate::access::releases;
use crate::advice::assert_messages_are_sound;
use crate::level_change::restored;
use crate::support::{World, release, shared_machines};

/// The group is adopted, and the window has just opened.
const EVENING: &str = "needs abcd redis.default; pending a 0; pending b 0; pending c 0; pending d 0; schedule store 1; schedule adopt; schedule set daily 03:00 3h; clock 3h";

/// Noise that no person has to answer, and that fails no step past commit point B.
const NOISE: &[&str] = &[
    "leave N",
    "connect N;claim N",
    "connect N;claim N",
    "hold N",
    "release N",
    "hook N ready waits",
    "hook N drain fails",
    "hook N passes",
    "fetches N preflight_failed full",
    "fetches N no_way_back gone",
    "fetches N well",
    "says N primary true",
    "says N primary false",
    "clock 20s",
    "clock 2m",
    "clock 20m",
];

/// What becomes of a night's upgrade. `V` stands for its version.
const COURSES: &[&str] = &[
    "schedule upgrade 1 V;fetches abcd well;settle",
    "schedule upgrade 1 V;fetches abcd well;plan;act a;act a;act a;act a;fail a;sick a;settle",
    "schedule upgrade 1 V;fetches abcd plan;plan;act a;act a;act a;act a;fail a;settle",
    "schedule upgrade 1 V;fetches abcd well;run;clock 10s;run;sick a;settle",
    "schedule upgrade 1 V;fetches abcd well;run;clock 10s;run;stop;settle",
    "schedule upgrade 1 V;fetches abcd well;run;clock 10s;run;abort;settle",
    "schedule upgrade 1 V;fetches abcd well;fetches b preflight_failed full;settle",
    "schedule group left",
    "schedule group withheld",
];

/// What people do before a night ends, or between two.
const INTERVENTIONS: &[&str] = &[
    "plan",
    "pause",
    "stop",
    "abort;settle",
    "retry;settle",
    "undo;settle",
    "well a",
    "leave b",
    "hold b",
    "node-out b",
    "quarantine V",
    "rollout restart;pause",
    "group scheduled_upgrades=false",
    "group scheduled_rollbacks=false",
    "needs c +libssl3;job c fails;task patch c;settle",
];

/// What its scans find.
const FINDINGS: &[&str] = &[
    "abcd=adopted:redis@V",
    "bcd=adopted:redis@V",
    "abcd=adopted:redis@1.2.0",
    "c=blocked:curl d=failed",
    "c=risk:shop c=reboot b=held:libc6",
];

/// Performs `store VERSION [HOP…]` and `adopt`, or what the leader has found for the group: `upgrade BASE VERSION [excess]`, or
/// `group OUTCOME [older-hooks]`.
pub fn perform(world: &mut World, name: &ScheduleName, words: &[&str], unasked: Option<&str>) -> Applied {
    let schedule = world.state.schedules().get(name).cloned();
    let occurrence =
        schedule.as_ref().and_then(|schedule| Some(schedule.running.as_ref()?.revision)).unwrap_or_default();
    let verdict = |outcome, why: &str| GroupVerdict {
        outcome,
        why: why.to_owned(),
        has_older_hooks: words.contains(&"older-hooks"),
    };
    match words {
        ["store", rest @ ..] => world.propose(releases::command(world, &[&["upload-pack"], rest].concat()).unwrap()),
        ["adopt", unit @ ..] => {
            let unit = unit.first().copied().unwrap_or("redis");
            let adoption = Adoption { unit: unit.to_owned(), release: release("1") };
            let patch = AssignmentPatch {
                names: Some(["a".parse().unwrap()].into()),
                is_systemd: Some(true),
                unit: Some(adoption.unit.clone()),
                adopted: [(world.id("a"), adoption)].into(),
                ..AssignmentPatch::default()
            };
            // A group that has had a rollout adopts only a member without a release.
            world.start_process("a", &ReleaseIdent::PLACEHOLDER.parse().unwrap());
            let assigned = world.propose(Command::Assign { group: world.group.clone(), patch: patch.into() });
            world.start_process("a", &release("1"));
            shared_machines::become_well(world, "a");
            assigned
        }
        ["upgrade", rest @ ..] => {
            let Some(Command::StartUpgrade(mut upgrade)) = releases::command(world, &[&["copy"], rest].concat()) else {
                panic!("no upgrade in {words:?}");
            };
            upgrade.request = None;
            let planned = PlannedUpgrade {
                occurrence,
                versions: format!("redis {}", upgrade.target.version()),
                upgrade: *upgrade,
                unplanned_nodes: unasked.into_iter().map(|node| world.id(node)).collect(),
                verdict: verdict(GroupOutcome::UpToDate, ""),
            };
            world.propose_as(schedule.unwrap().proposal_of_setter(name, ScheduleVerb::StartUpgrade(planned.into())))
        }
        ["group", outcome, ..] => {
            let verdict = match *outcome {
                "left" => verdict(GroupOutcome::Left, "2 has failed"),
                "withheld" => verdict(GroupOutcome::Withheld, "redis is held"),
                "waiting" => verdict(GroupOutcome::Waiting, "its updates wait"),
                "planning" => verdict(GroupOutcome::Planning, "no member answers"),
                _ => verdict(GroupOutcome::UpToDate, ""),
            };
            world.propose(ScheduleVerb::NoteGroup { occurrence, group: world.group.clone(), verdict }.on(name))
        }
        _ => panic!("unknown command {words:?}"),
    }
}

pub fn logs() -> Vec<Log> {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/maintenance/scheduled_upgrades.txt");
    run(&format!("{SUBSCRIBED}; {EVENING}"), &std::fs::read_to_string(path).unwrap())
}

#[test]
fn scenarios_with_scheduled_upgrades_hold() {
    logs();
}

#[test]
fn scenarios_with_the_way_back_of_a_nights_upgrade_hold() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/maintenance/upgrade_way_back.txt");
    run(&evening_with_rollbacks(), &std::fs::read_to_string(path).unwrap());
}

#[test]
fn messages_of_nights_say_what_is_down_and_what_to_do() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/maintenance/night_messages.txt");
    run(&evening_with_rollbacks(), &std::fs::read_to_string(path).unwrap());
}

#[test]
fn preview_has_the_command_for_a_group_whose_failed_upgrade_would_pause() {
    let evening = EVENING.replace("schedule adopt", "schedule adopt shop").replace("03:00 3h", "03:00 3h rollback");
    run(
        &format!("{evening}; group scheduled_rollbacks=false"),
        "? schedule preview => run `rollcall adopt redis.default --on-failure rollback`",
    );
}

/// The group runs version 1.0.1 of its package.
fn evening_with_rollbacks() -> String {
    let evening = EVENING.replace("store 1", "store 1 version=1.0.1").replace("03:00 3h", "03:00 3h rollback");
    format!("{SUBSCRIBED}; schedule scanning abcd; {evening}; group scheduled_rollbacks=true; schedule no-work")
}

fn fleet_in_upgrade(patch: &str) -> Fleet {
    let mut fleet = Fleet::new();
    fleet.expect(&format!("{SUBSCRIBED}; {EVENING}; schedule {patch}; schedule upgrade 1 4"));
    fleet
}

#[test]
fn fault_that_no_check_has_seen_yet_does_not_count_against_the_version() {
    let mut fleet = fleet_in_upgrade("no-work");
    fleet.expect("group max_unavailable=2");
    fleet.world.service("a").is_flaky = true;
    fleet.expect("settle; clock 1h; settle; ? release a => 1; ? rollout => running");
}

#[test]
fn security_update_from_before_the_upgrade_is_unknown_if_it_may_be_excluded() {
    upgrades_after_a_security_update();
}

pub fn upgrades_after_a_security_update() -> Vec<Log> {
    let mut logs = Vec::new();
    for (option, check) in [
        ("", "? schedule last => not security"),
        (" exclude=linux-*", "? schedule last => unknown whether security updates remain on a"),
    ] {
        let mut fleet = Fleet::new();
        fleet.expect(&format!("{SUBSCRIBED}; {EVENING}; schedule set daily 03:00 3h{option}; clock 1d"));
        let groups_with_updates = vec![fleet.world.group.clone()];
        let pending = PendingUpdates { security_count: 1, groups_with_updates, ..PendingUpdates::default() };
        fleet.world.report("a", Report::Pending(pending.into())).unwrap();
        fleet.expect("schedule no-work; schedule upgrade 1 4; settle; ? schedule last => has upgraded 1 group");
        fleet.expect(check);
        logs.push(fleet.world.log);
    }
    logs
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(64), rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    #[test]
    fn commands_in_the_messages_of_nights_work_as_printed(
        version in prop::sample::select(&["1.0.2", "1.1.0"][..]),
        course in prop::sample::select(COURSES),
        nights in prop::collection::vec((prop::sample::select(INTERVENTIONS), prop::sample::select(FINDINGS)), 3),
    ) {
        let mut fleet = Fleet::new();
        fleet.expect(&evening_with_rollbacks());
        try_line(&mut fleet, &course.replace('V', version));
        for (intervention, findings) in nights {
            let night = format!("{intervention};clock 3h;schedule scans {findings};clock 21h;schedule no-work;schedule group left");
            try_line(&mut fleet, &night.replace('V', version));
        }
        assert_messages_are_sound(&fleet.world);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(24), rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    /// The judge sees only what the machines run.
    #[test]
    fn noise_pauses_no_upgrade_and_what_it_has_held_up_follows_only_in_the_next_night(
        before in prop::collection::vec((prop::sample::select(NOISE), 0..4_usize), 5),
        during in prop::collection::vec((prop::sample::select(NOISE), 0..4_usize), 8),
    ) {
        let names = ["a", "b", "c", "d"];
        let mut fleet = fleet_in_upgrade("no-work");
        fleet.expect("group max_unavailable=2");
        for (index, (line, node)) in before.iter().chain(&during).enumerate() {
            try_line(&mut fleet, &line.replace('N', names[*node]));
            if index >= before.len() {
                fleet.expect("settle");
            }
        }
        (0..8).for_each(|_| fleet.expect("clock 30m; settle"));
        fleet.expect("? rollout => succeeded; ? schedule outcomes => not running");
        let in_the_morning = fleet.query("versions");
        for name in names {
            try_line(&mut fleet, &"connect N;claim N;release N;hook N passes;fetches N no_way_back".replace('N', name));
        }
        fleet.expect(&format!("settle; clock 1h; settle; ? versions => {in_the_morning}"));
        let base = if in_the_morning.contains('4') { 4 } else { 1 };
        fleet.expect(&format!("schedule start; schedule upgrade {base} 4; settle; ? versions => 4 4 4 4"));
    }

    /// The judge sees only what the machines run. Nobody types a command.
    #[test]
    fn night_takes_no_member_back_to_an_earlier_series(
        version in prop::sample::select(&["1.0.2", "1.1.0"][..]),
        lines in history([NOISE, &["run", "plan", "act N", "act N", "fail N", "sick N", "well N", "clock 6m"]].concat()),
    ) {
        let mut fleet = Fleet::new();
        fleet.expect(&format!("{}; schedule upgrade 1 {version}; fetches abcd plan", evening_with_rollbacks()));
        let mut upgraded_count = 0;
        for line in lines {
            try_line(&mut fleet, &line);
            let count = fleet.query("versions").matches("1.1.0").count();
            prop_assert!(count >= upgraded_count, "after {line}");
            upgraded_count = count;
        }
        prop_assert_eq!(&restored(&fleet.world.state), &fleet.world.state);
    }

    /// The linter runs after every entry.
    #[test]
    fn scheduled_upgrades_keep_the_invariants_under_faults_and_survive_snapshots(
        lines in history([
            HARMLESS, FAULTS, FACTS, NOISE, &TIMES[..2],
            &["schedule start;schedule upgrade 1 4;schedule upgrade 4 5"; 4],
        ].concat()),
    ) {
        let mut fleet = fleet_in_upgrade("work");
        fleet.expect("fetches abc plan");
        for line in lines {
            try_line(&mut fleet, &line);
        }
        prop_assert_eq!(&restored(&fleet.world.state), &fleet.world.state);
    }
}
