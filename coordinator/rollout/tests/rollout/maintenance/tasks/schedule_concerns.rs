//! The problems that the state tells, and what derives from them.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use rollcall_rollout::{
    Command, Concern, ConcernSeverity, Event, LastingErrors, Loss, NoticeKind, PendingUpdates, ProblemKey,
    ProblemSubject, Report, Severity, State, Subject, Topic, concerns, diagnose, explain,
};

use super::super::fleet::Fleet;
use super::super::notify::records;
use super::super::{Log, SUBSCRIBED, run};
use crate::level_change::restored;
use crate::support::World;

const NIGHT_HAS_BEGUN: &str = "schedule scanning abcd; schedule set daily 03:00 3h; schedule ping; clock 3h";
const EXAMINE: &str = "examine; clock 20s; examine";

pub fn logs() -> Vec<Log> {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/maintenance/schedule_concerns.txt");
    run(&format!("{SUBSCRIBED}; {NIGHT_HAS_BEGUN}"), &std::fs::read_to_string(path).unwrap())
}

fn fleet_in_its_first_night(mut fleet: Fleet) -> Fleet {
    fleet.expect(&format!("{SUBSCRIBED}; {NIGHT_HAS_BEGUN}"));
    fleet
}

#[test]
fn scenarios_with_concerns_of_schedules_hold() {
    logs();
}

#[test]
fn logged_problem_goes_on_after_the_raise_without_a_message() {
    let mut fleet = fleet_in_its_first_night(Fleet::at_level(10));
    fleet.expect(&format!("clock 3h; ? concerns => []; {EXAMINE}; ? queue ops => [problem]; clock 1m"));
    fleet.world.raise_level();
    fleet.expect(&format!("? concern => schedule nightly for 1m; {EXAMINE}"));
    fleet.expect("? concerns => [error problem]; ? queue ops => [problem]");
    fleet.expect(
        "schedule start; schedule no-work; schedule scans; ? concerns => []; ? queue ops => [problem resolved]",
    );
}

#[test]
fn problem_that_a_leader_has_found_before_the_raise_is_told_once() {
    let mut fleet = fleet_in_its_first_night(Fleet::at_level(10));
    let mut errors = LastingErrors::default();
    let [_, changes] = ["clock 3h", "clock 20s"].map(|line| {
        fleet.expect(line);
        let state = &fleet.world.state;
        errors.follow(state, state.clock(), &diagnose(state, state.now()))
    });
    assert_eq!(changes.started.len(), 1);
    fleet.world.raise_level();
    fleet.world.propose(Command::NoteProblems(Box::new(changes))).outcome.unwrap();
    fleet.expect("? concerns => [error problem]; ? queue ops => [problem]");
}

#[test]
fn what_a_night_of_level_10_has_left_is_a_concern_from_the_next_night_on() {
    let mut fleet = fleet_in_its_first_night(Fleet::at_level(10));
    fleet.expect("schedule no-work; schedule scans a=held:libc6; ? concerns => []");
    fleet.world.raise_level();
    fleet.expect("? concerns => []; ? queue ops => [finished]");
    fleet.expect("clock 1d; schedule no-work; schedule scans a=held:libc6; ? concerns => [decision problem]");
    fleet.world.report("a", Report::Pending(PendingUpdates::default().into())).unwrap();
    fleet.expect("? concerns => []");
}

#[test]
fn lost_service_is_a_concern_of_its_node_and_its_groups_from_its_report_on() {
    let mut fleet = Fleet::new();
    fleet.expect(SUBSCRIBED);
    let loss = Loss { names: vec!["shop.service".to_owned()], detail: "shop has failed".to_owned(), ..Loss::default() };
    fleet.world.report("a", Report::Losses(vec![loss.clone()])).unwrap();
    fleet.expect("? concerns => []");
    fleet.world.report("a", Report::Losses(vec![Loss { is_lasting: true, ..loss }])).unwrap();
    fleet.expect(&format!("? concern => node a for; ? message ops => shop has failed; {EXAMINE}"));
    let chain = explain(&fleet.world.state, &Subject::Group(fleet.world.group.clone())).unwrap();
    assert!(chain.iter().any(|link| link.text == "shop has failed"), "{chain:?}");
    fleet.world.report("a", Report::Losses(Vec::new())).unwrap();
    fleet.expect("? concerns => []; ? queue ops => [problem resolved]");
}

#[test]
fn machine_that_a_night_could_not_see_stays_unknown_until_it_refreshes_its_lists() {
    let mut fleet = fleet_in_its_first_night(Fleet::new());
    let report_fresh_lists = |world: &mut World| {
        let pending = PendingUpdates { lists_refreshed_at: Some(world.wall_time()), ..PendingUpdates::default() };
        world.report("a", Report::Pending(pending.into())).unwrap();
    };
    let is_unknown = |world: &World| world.state.has_unknown_updates(&world.state.nodes()[&world.id("a")]);
    report_fresh_lists(&mut fleet.world);
    assert!(!is_unknown(&fleet.world));
    fleet.expect("schedule no-work; schedule scans a=silent; ? schedule picture => a unknown; clock 1h");
    assert!(is_unknown(&fleet.world));
    report_fresh_lists(&mut fleet.world);
    assert!(!is_unknown(&fleet.world));
}

#[test]
fn subject_of_a_problem_has_the_bytes_and_the_order_of_its_text() {
    let texts =
        ["cluster", "group web.default", "node a", "peer 07", "peer 10", "peer 9", "rollout r5", "schedule s", "store"];
    let subjects = texts.map(|text| ProblemSubject::from(text.to_owned()));
    assert!(subjects.is_sorted());
    assert_eq!(subjects.iter().filter(|subject| matches!(subject, ProblemSubject::Other(_))).count(), 2);
    for (subject, text) in subjects.iter().zip(texts) {
        let kind = bincode::Kind::SNAPSHOT;
        assert_eq!(bincode::seal(kind, subject), bincode::seal(kind, &text.to_owned()));
    }
}

const NIGHTS: &[&str] = &[
    "clock 1d",
    "clock 1d; schedule no-work; schedule scans",
    "clock 1d; schedule no-work; schedule scans a=held:libc6",
    "clock 1d; schedule no-work; schedule scans b=dead-source c=failed",
    "clock 1d; schedule work; settle; clock 3h; run; schedule scans a=pending:libc6; clock 21h",
    "clock 1d; schedule work; task stop; settle; schedule scans d=pending:libc6",
    "schedule set daily 03:00 3h exclude=libc6",
    "schedule set daily 03:00 3h nodes=a",
    "schedule set daily 03:00 3h",
    "task patch abcd; settle",
    "job a fails",
    "hold b",
    "release b",
    "leave d",
    "connect d",
    "node-out a",
    "node-in a",
    "freeze all",
    "wall ahead 14d",
    "wall back 20d",
    EXAMINE,
    EXAMINE,
];

fn problems_of_schedules(state: &State) -> Vec<(ProblemKey, Concern)> {
    let keyed = concerns(state, state.clock()).into_iter().filter_map(|concern| match &concern.subject {
        Subject::Problem(key) if concern.subject.schedule().is_some() => Some(((**key).clone(), concern)),
        _ => None,
    });
    keyed.collect()
}

/// Follows the log. A result and its ping agree with the list, and the messages with every error in it.
fn assert_results_pings_and_messages_agree(world: &World) {
    let mut told = BTreeSet::new();
    let mut last_result = None;
    for (record, state) in records(world) {
        for notice in record.events.iter().filter_map(Event::notice) {
            match &notice.topic {
                Topic::Problem(problem) => assert!(told.insert(problem.key.clone()), "{notice:?} is a duplicate"),
                Topic::ProblemOfState(key) => assert!(told.insert((**key).clone()), "{notice:?} is a duplicate"),
                Topic::ProblemEnded { problem, .. } => {
                    assert_eq!(notice.kind, NoticeKind::Resolved);
                    assert!(told.remove(&**problem) && !state.has_problem(&problem.check, &problem.subject));
                }
                _ => {}
            }
        }
        let listed = problems_of_schedules(&state);
        for (key, _) in listed.iter().filter(|(_, concern)| concern.severity == ConcernSeverity::Error) {
            assert!(told.contains(key), "nobody was told of {key}");
        }
        let Some(schedule) = state.schedules().values().next() else { continue };
        let Some(result) = schedule.results.last() else { continue };
        if last_result.replace(result.clone()).as_ref() != Some(result) && result.ended_at == state.now().wall_time {
            let is_pinged = schedule.ping.as_ref().is_some_and(|ping| ping.due_since.is_some());
            assert_eq!(is_pinged, !result.needs_person);
            assert!(!result.needs_person || !concerns(&state, state.clock()).is_empty(), "{result:?} is no concern");
            // The leader ends its own problems a moment after a night that has run.
            let is_logged = |key: &ProblemKey| {
                ["machines_overdue", "updates_held", "machines_out", "schedule_needs_person"].contains(&&*key.check)
            };
            let is_outdated = |key| result.outcome.has_run() && is_logged(key);
            assert!(!is_pinged || listed.iter().all(|(key, _)| is_outdated(key)), "a ping hides {listed:?}");
        }
    }
}

fn assert_list_and_doctor_agree(state: &State) {
    let findings = diagnose(state, state.now());
    let listed = problems_of_schedules(state);
    let told_by_state = ["schedule_halted", "occurrence_missed", "machines_left", "night_needs_person"];
    let found = findings.iter().filter(|finding| told_by_state.contains(&finding.check));
    let found: BTreeSet<_> =
        found.map(|finding| (finding.check, finding.severity == Severity::Error, finding.text.clone())).collect();
    let of_state = listed.iter().filter(|(key, _)| told_by_state.contains(&&*key.check));
    let of_state = of_state.map(|(key, concern)| {
        (&*key.check, concern.severity == ConcernSeverity::Error, concern.text(state).message.cause)
    });
    assert_eq!(of_state.collect::<BTreeSet<_>>(), found);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(32), rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    #[test]
    fn list_doctor_results_pings_and_messages_agree(lines in prop::collection::vec(select(NIGHTS), 14)) {
        let mut fleet = fleet_in_its_first_night(Fleet::new());
        fleet.expect("needs abcd redis.default; schedule no-work; schedule scans");
        for command in lines.iter().flat_map(|line| line.split("; ")) {
            drop(fleet.perform(command));
            assert_list_and_doctor_agree(&fleet.world.state);
        }
        assert_results_pings_and_messages_agree(&fleet.world);
        prop_assert_eq!(&restored(&fleet.world.state), &fleet.world.state);
    }
}
