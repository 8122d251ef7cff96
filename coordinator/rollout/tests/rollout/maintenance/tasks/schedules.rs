//! Schedules.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use rollcall_ident::{Millis, ScheduleName};
use rollcall_rollout::{
    Applied, Command, Follow, PatchJob, PatchRules, PendingUpdates, Proposal, Report, ScheduleSpec, ScheduleVerb,
    Selector, machine_results, machines_worst_first, schedule_effects, schedule_obstacles, schedule_warnings,
};

use super::super::fleet::Fleet;
use super::super::properties::{FAULTS, HARMLESS, history, perform as try_line};
use super::super::{Log, SUBSCRIBED, UPGRADE};
use super::keep_going::run_file;
use super::{TASK_FAULTS, remainders};
use crate::level_change::restored;
use crate::script;
use crate::support::{MIDNIGHT, World};

const NIGHTLY: &str = "schedule set daily 03:00 3h";

const OPTIONS: [&str; 7] = ["follow=", "min-age=", "name=", "nodes=", "exclude=", "accept=", "unasked="];

pub const TIMES: &[&str] = &[
    "clock 1h",
    "clock 3h",
    "clock 23h",
    "wall ahead 1h",
    "wall ahead 2d",
    "wall back 10m",
    "wall back 2h",
    "wall back 1d",
];

fn nightly() -> ScheduleName {
    "nightly".parse().unwrap()
}

/// Performs what follows `schedule`: `set DAYS START LENGTH [ZONE] [nodes=PATTERN] [name=NAME] [exclude=PATTERN] [exclusive]
/// [security] [rollback] [accept=RISK]`,
/// `start` or `remove`, or what the leader has found: `work [VERSION]`, `no-work` or `problem`, each with an optional `unasked=NODE`.
/// `follow=NAME` and `min-age=TIME` are further options of `set`, and `staging.rs` has their commands.
/// `scanning NODES`, `scans FINDING…`, `ping` and `pinged [PROBLEM]` are in `remainders.rs`. `lacks NODE` reports a security update.
pub fn perform(world: &mut World, words: &[&str]) -> Applied {
    let option = |key| words.iter().find_map(|word| word.strip_prefix(key));
    let name = option("name=").map_or_else(nightly, |name| name.parse().unwrap());
    let schedule = world.state.schedules().get(&name).cloned();
    let running = schedule.as_ref().and_then(|schedule| schedule.running.as_ref());
    let occurrence = running.map(|running| running.revision).unwrap_or_default();
    let asked = world.state.nodes().values().filter(|node| Some(node.name.as_str()) != option("unasked="));
    let planned_nodes = asked.map(|node| node.id).collect();
    let is_option = |word: &str| {
        ["exclusive", "security", "rollback"].contains(&word) || OPTIONS.iter().any(|option| word.starts_with(option))
    };
    let plain: Vec<&str> = words.iter().copied().filter(|word| !is_option(word)).collect();
    match plain[..] {
        ["set", ref window @ ..] => {
            let names = option("nodes=").map(|pattern| pattern.parse().unwrap()).into_iter().collect();
            let excluded = option("exclude=").into_iter().map(str::to_owned).collect();
            let rules = PatchRules {
                excluded,
                is_security_only: words.contains(&"security"),
                accepted_risks: option("accept=").into_iter().map(str::to_owned).collect(),
                rolls_back_on_failure: words.contains(&"rollback"),
                ..PatchRules::default()
            };
            let spec = ScheduleSpec {
                window: script::window(window),
                selector: Selector { names, ..Selector::default() },
                patch: PatchJob { rules, ..PatchJob::default() },
                is_exclusive: words.contains(&"exclusive"),
                parallel: 1,
                follows: option("follow=").map(|staging| Follow {
                    staging: staging.parse().unwrap(),
                    min_age: option("min-age=").unwrap_or("20h").parse().unwrap(),
                }),
                overdue_after: "14d".parse().unwrap(),
            };
            world.propose(ScheduleVerb::Set(spec.into()).on(&name))
        }
        ["scanning", names] => {
            remainders::upgrade_agents(world, names);
            world.propose_as(Proposal::internal(Command::AdvanceClock))
        }
        ["lacks", node] => {
            world
                .report(node, Report::Pending(PendingUpdates { security_count: 1, ..Default::default() }.into()))
                .unwrap();
            world.propose_as(Proposal::internal(Command::AdvanceClock))
        }
        ["scans", ref findings @ ..] => remainders::bring_scans(world, &name, findings),
        ["ping"] => remainders::add_ping(world, &name),
        ["pinged", ref problem @ ..] => remainders::note_ping(world, &name, problem.first().copied()),
        ["start"] => world.propose(ScheduleVerb::Start.on(&name)),
        ["remove"] => world.propose(ScheduleVerb::Remove.on(&name)),
        ["work", ref version @ ..] => {
            let version = version.first().copied().unwrap_or("2.0");
            let versions = [("debian-12/amd64".to_owned(), [("libssl3".to_owned(), version.to_owned())].into())].into();
            world.propose_as(
                schedule
                    .unwrap()
                    .proposal_of_setter(&name, ScheduleVerb::StartPatch { occurrence, versions, planned_nodes }),
            )
        }
        ["no-work"] => {
            world.propose_as(Proposal::internal(ScheduleVerb::NoteNoWork { occurrence, planned_nodes }.on(&name)))
        }
        ["problem"] => {
            world.propose(ScheduleVerb::NoteProblem { occurrence, problem: "too many versions".to_owned() }.on(&name))
        }
        _ => super::staging::perform(world, &name, &plain)
            .unwrap_or_else(|| super::scheduled_upgrades::perform(world, &name, &plain, option("unasked="))),
    }
}

pub fn query(world: &World, query: &str) -> String {
    let state = &world.state;
    let schedule = &state.schedules()[&nightly()];
    match query {
        "outcomes" => {
            let ended = schedule.results.iter().map(|result| result.outcome.to_string());
            format!(
                "[{}]",
                Vec::from_iter(ended.chain(schedule.running.iter().map(|_| "running".to_owned()))).join(" ")
            )
        }
        "last" => {
            schedule.results.last().map(|last| format!("[{}; {}]", last.summary(), last.details().join("; "))).unwrap()
        }
        "picture" => {
            let rows = machines_worst_first(state, schedule).into_iter().map(|node| {
                let cells = machine_results(state, schedule, node).into_iter().map(|cell| cell.status);
                format!("{} {}", node.name, Vec::from_iter(cells).join(" "))
            });
            Vec::from_iter(rows).join(", ")
        }
        "offers" => super::staging::offers_in_words(world, &nightly()),
        "machines" => format!("[{}]", String::from_iter(schedule.machines_in(state).map(|node| node.name.as_str()))),
        "of-staging" => state.schedules()[&"staging".parse().unwrap()]
            .results
            .last()
            .map(|last| format!("{}: {}", last.outcome, last.details().join("; ")))
            .unwrap(),
        "first-detail" => format!("[{}]", schedule.results.last().unwrap().details()[0]),
        "needs-person" => schedule.results.last().unwrap().needs_person.to_string(),
        "ping" => if schedule.ping.as_ref().unwrap().due_since.is_some() { "due" } else { "idle" }.to_owned(),
        "next" => format!("[{}]", Millis(schedule.next_opening(world.wall_time()).unwrap().0 - MIDNIGHT)),
        "starter" => state.tasks()[&schedule.running.as_ref().unwrap().patch.unwrap()].started_by.0.clone(),
        "preview" => [
            schedule_effects(state, schedule),
            schedule_obstacles(state, schedule, world.wall_time()),
            schedule_warnings(state, &nightly(), world.wall_time()),
        ]
        .concat()
        .join("; "),
        _ => panic!("unknown query {query}"),
    }
}

pub fn logs() -> Vec<Log> {
    [run_file("schedules"), run_file("remainders"), super::scheduled_upgrades::logs()].concat()
}

fn fleet_after(script: &str) -> Fleet {
    let mut fleet = Fleet::new();
    fleet.expect(&format!("{UPGRADE}; {script}"));
    fleet
}

#[test]
fn scenarios_with_schedules_hold() {
    run_file("schedules");
}

/// Level 9 decides as version 0.6, so this shows that the scenarios test what is new.
#[test]
fn scenarios_of_level_10_fail_at_level_9() {
    let mut fresh = Fleet::at_level(9);
    fresh.expect(&format!("{SUBSCRIBED}; needs abcd redis.default"));
    let scenarios =
        [include_str!("../../../maintenance/keep_going.txt"), include_str!("../../../maintenance/schedules.txt")];
    for heading in [
        "# A reboot that only the installation asks for",
        "# A patch that a clock has begun too early",
        "# The result names who has stopped or paused the patch",
    ] {
        let script = scenarios.iter().flat_map(|file| file.split("\n\n")).find(|it| it.starts_with(heading)).unwrap();
        assert!(catch_unwind(AssertUnwindSafe(|| fresh.clone().expect(script))).is_err(), "{heading}");
    }
}

#[test]
fn level_8_refuses_a_schedule() {
    Fleet::at_level(8).expect(&format!("{NIGHTLY} => level_too_low"));
}

#[test]
fn sixty_fifth_schedule_is_refused() {
    let mut fleet = Fleet::new();
    (1..=64).for_each(|number| fleet.expect(&format!("{NIGHTLY} name=s{number}")));
    fleet.expect(&format!("{NIGHTLY} => too_many_schedules; {NIGHTLY} name=s1"));
}

/// In Berlin, one night of the year has no 02:30, and one has two.
#[test]
fn year_has_one_occurrence_a_night_and_no_entry_between_them() {
    let mut fleet = fleet_after("schedule set daily 02:30 3h Europe/Berlin");
    let mut days = Vec::new();
    for _ in 0..365 {
        let due = fleet.world.state.next_alarm().unwrap();
        fleet.world.advance(Millis(due.0 - fleet.world.wall_time().0));
        fleet.expect("schedule no-work");
        assert_eq!(fleet.world.state.next_deadline(), None);
        days.push((due.0 - MIDNIGHT) / 86_400_000);
    }
    assert_eq!(days, Vec::from_iter(0..365));
    assert_eq!(fleet.world.state.schedules()[&nightly()].results.len(), 30);
}

#[test]
fn pending_security_update_is_told_once_and_is_a_concern_after_14_days() {
    let mut fleet = fleet_after(&format!("receiver ops; {NIGHTLY}; clock 3h"));
    let report = |fleet: &mut Fleet, name, pending: PendingUpdates| {
        fleet.world.report(name, Report::Pending(pending.into())).unwrap()
    };
    let lists_refreshed_at = Some(fleet.world.wall_time());
    report(&mut fleet, "a", PendingUpdates { security_count: 1, ..PendingUpdates::default() });
    report(&mut fleet, "b", PendingUpdates { held_count: 1, left_out_security_count: 1, ..PendingUpdates::default() });
    report(&mut fleet, "c", PendingUpdates { lists_refreshed_at, ..PendingUpdates::default() });
    (0..14).for_each(|_| fleet.expect("schedule no-work; ? doctor => not machines_overdue; clock 1d"));
    fleet.expect("? queue ops => [finished]; ? message ops => security updates are pending on a");
    report(&mut fleet, "a", PendingUpdates { problem: "apt has failed".to_owned(), ..PendingUpdates::default() });
    fleet.expect("examine; clock 20s; examine; ? concern => pending on a for 14d; ? concern => lists of c have not");
    report(&mut fleet, "a", PendingUpdates::default());
    fleet.expect("? doctor => machines_overdue; node-out c; ? doctor => not machines_overdue");
}

#[test]
fn failed_scan_is_told_once_as_unknown_unless_the_patch_has_left_nothing_out() {
    let mut fleet = fleet_after(&format!("receiver ops; {NIGHTLY}; clock 3h"));
    let failed_scan = PendingUpdates { problem: "apt has failed".to_owned(), ..PendingUpdates::default() };
    fleet.world.report("a", Report::Pending(failed_scan.into())).unwrap();
    fleet.expect("schedule no-work; clock 1d; schedule no-work; clock 1d; ? queue ops => [finished]");
    fleet.expect("? message ops => it is unknown whether security updates remain on a");
    fleet.expect("needs abcd; schedule work; settle; clock 3h; run; ? schedule last => patched 4 of 4");
    let results = &fleet.world.state.schedules()[&nightly()].results;
    let unknown_counts: Vec<usize> = results.iter().map(|result| result.without_scan.named().len()).collect();
    assert_eq!(unknown_counts, [1, 1, 0]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(24), rng_seed: RngSeed::Fixed(5), ..ProptestConfig::default() })]

    /// A leader tries to start a patch after every step. The judge knows only when it has succeeded.
    #[test]
    fn patches_start_only_in_the_window_and_once_a_day_whatever_the_clock_does(
        lines in prop::collection::vec(select([TIMES, &[NIGHTLY, "settle"]].concat()), 80),
    ) {
        let mut fleet = fleet_after(NIGHTLY);
        let mut days = BTreeSet::new();
        for line in ["clock 3h"].into_iter().chain(lines) {
            fleet.expect(line);
            let hours = fleet.world.wall_time().0 / 3_600_000;
            if fleet.perform("schedule work").is_ok() {
                prop_assert!((3..6).contains(&(hours % 24)) && days.insert(hours / 24), "after {line}");
            }
        }
        prop_assert!(!days.is_empty());
    }

    /// The linter runs after every entry.
    #[test]
    fn schedules_keep_the_invariants_under_faults_and_survive_snapshots(
        lines in history([HARMLESS, FAULTS, TASK_FAULTS, TIMES, &[NIGHTLY, "schedule start", "schedule work", "schedule no-work"].repeat(4)].concat()),
    ) {
        let mut fleet = fleet_after(&format!("needs abcd redis.default; {NIGHTLY}; clock 3h; schedule work"));
        for line in lines {
            try_line(&mut fleet, &line);
        }
        prop_assert_eq!(&restored(&fleet.world.state), &fleet.world.state);
    }
}
