//! A schedule that follows another.

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use rollcall_ident::ScheduleName;
use rollcall_rollout::{
    Applied, Command, Following, Loss, Offer, OfferKey, PatchedVersion, PendingPackage, Proposal, Report, ScheduleVerb,
    VersionSets,
};

use super::super::fleet::Fleet;
use super::super::{Log, SUBSCRIBED, run};
use super::{host, remainders};
use crate::level_change::restored;
use crate::support::World;

const PLATFORM: &str = "debian-12/amd64";

/// The machine `e` is the canary. It is midnight, staging opens at 01:00, and its follower at 03:00.
const FLEET: &str = "needs abcd redis.default; bare e; connect e; schedule scanning abcde; schedule platforms
    schedule set daily 01:00 1h nodes=e name=staging; schedule set daily 03:00 3h follow=staging";

fn staging() -> ScheduleName {
    "staging".parse().unwrap()
}

/// Performs what the leader finds in staging or decides for the follower, and what an agent reports.
///
/// - `runs PACKAGE=VERSION…` are all versions in staging. A `!` follows one that is not in use.
/// - `staging PACKAGE=VERSION…` ends staging's night with them.
/// - `offers PACKAGE=INSTALLED:OFFERED,…` decides. A `@` follows a package of the group, `fix:PACKAGE=VERSION` is for a broken
///   machine, and `cheat` passes the newest versions.
/// - `unit-fails NODE [PACKAGE…]` blames the latest patch, and `unit-runs NODE` ends that.
pub fn perform(world: &mut World, name: &ScheduleName, words: &[&str]) -> Option<Applied> {
    match words {
        ["platforms"] => {
            for node in Vec::from_iter(world.machines.keys().cloned()) {
                host::support(world, &node, true).unwrap();
            }
        }
        ["runs", versions @ ..] => return Some(note_versions(world, versions)),
        ["staging", versions @ ..] => {
            super::schedules::perform(world, &["no-work", "name=staging"]).outcome.unwrap();
            remainders::bring_scans(world, &staging(), &[]);
            return Some(note_versions(world, versions));
        }
        ["offers", words @ ..] => return Some(note_offers(world, name, words)),
        ["dependents"] => {
            let occurrence = world.state.schedules()[name].running.as_ref().unwrap().revision;
            let note = ScheduleVerb::NoteDependents { occurrence, group: world.group.clone() };
            return Some(world.propose_as(Proposal::internal(note.on(name))));
        }
        ["unit-fails", node, packages @ ..] => {
            let id = world.id(node);
            let patch = world.state.tasks().values().rfind(|task| task.steps.contains_key(&id)).map(|task| task.id);
            let loss = Loss {
                names: vec!["worker.service".to_owned()],
                patch: patch.or(Some(rollcall_ident::RolloutId(1))),
                packages: packages.iter().map(|name| (*name).to_owned()).collect(),
                ..Loss::default()
            };
            world.report(node, Report::Losses(vec![loss])).unwrap();
        }
        ["unit-runs", node] => world.report(node, Report::Losses(Vec::new())).unwrap(),
        _ => return None,
    }
    Some(world.propose_as(Proposal::internal(Command::AdvanceClock)))
}

fn note_versions(world: &mut World, words: &[&str]) -> Applied {
    let present = Vec::from_iter(words.iter().map(|word| {
        let (name, version) = word.trim_end_matches('!').split_once('=').unwrap();
        let version =
            PatchedVersion { name: name.to_owned(), version: version.to_owned(), platform: PLATFORM.to_owned() };
        (version, !word.ends_with('!'))
    }));
    let known = world.state.schedules()[&staging()].as_staging.as_ref().unwrap().versions.keys();
    let gone = known.filter(|known| present.iter().all(|(version, _)| version != *known)).cloned().collect();
    world.propose_as(Proposal::internal(ScheduleVerb::NoteVersions { present, gone }.on(&staging())))
}

fn note_offers(world: &mut World, name: &ScheduleName, words: &[&str]) -> Applied {
    let schedule = &world.state.schedules()[name];
    let following = Following::of(&world.state, schedule, None, world.wall_time()).unwrap();
    let mut offers = Vec::new();
    let mut fixes = VersionSets::new();
    for (package, versions) in words.iter().filter_map(|word| word.split_once('=')) {
        if let Some(package) = package.strip_prefix("fix:") {
            fixes.entry(PLATFORM.to_owned()).or_default().insert(package.to_owned(), versions.to_owned());
            continue;
        }
        let (installed, offered) = versions.split_once(':').unwrap();
        let pending = PendingPackage {
            installed: installed.to_owned(),
            offered: offered.split(',').map(str::to_owned).collect(),
            predecessor: words.iter().find_map(|word| word.strip_prefix("replaces:")).map(str::to_owned),
            is_phased_in_staging: words.contains(&"phased"),
        };
        let group = package.ends_with('@').then(|| world.group.clone());
        let key = OfferKey { platform: PLATFORM.to_owned(), name: package.trim_end_matches('@').to_owned(), group };
        let mut offer = following.decide(&key, &pending);
        if words.contains(&"cheat") {
            offer.passed = pending.offered.first().cloned();
        }
        offers.push((key, offer));
    }
    let occurrence = schedule.running.as_ref().map(|running| running.revision).unwrap_or_default();
    let note = ScheduleVerb::NoteOffers { occurrence, chosen_at: world.state.revision(), offers, fixes };
    world.propose_as(Proposal::internal(note.on(name)))
}

/// Like `[curl passes 2.0 untried] [libssl3 waits: …]`.
pub fn offers_in_words(world: &World, name: &ScheduleName) -> String {
    let words = |(key, offer): (&OfferKey, &Offer)| {
        let clauses = [
            offer.passed.as_ref().map(|version| format!("passes {version}")),
            offer.is_untried.then(|| "untried".to_owned()),
            offer.is_waived.then(|| "waived".to_owned()),
            offer.wait.as_ref().map(|wait| format!("waits: {}", wait.to_string().replace(';', ","))),
        ];
        format!("[{} {}]", key.name, Vec::from_iter(clauses.into_iter().flatten()).join(" "))
    };
    Vec::from_iter(world.state.schedules()[name].offers.iter().map(words)).join(" ")
}

pub fn logs() -> Vec<Log> {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/maintenance/staging.txt");
    run(&format!("{SUBSCRIBED}; {FLEET}"), &std::fs::read_to_string(path).unwrap())
}

#[test]
fn scenarios_with_a_followed_schedule_hold() {
    logs();
}

#[test]
fn level_10_refuses_a_follower() {
    Fleet::at_level(10).expect(
        "schedule set daily 01:00 1h name=staging; schedule set daily 03:00 3h follow=staging => level_too_low",
    );
}

/// What happens to the canary in one day, after the follower's night.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Day {
    Calm,
    /// Its agent reconnects at once.
    Reconnect,
    /// It is off from noon for an hour.
    Outage,
    /// A worker dies at noon, and stays dead through the next night.
    DeadWorker,
    /// It installs the next night's version without a restart.
    NoRestart,
}

const DAYS: [Day; 10] = [
    Day::Calm,
    Day::Calm,
    Day::Calm,
    Day::Calm,
    Day::Calm,
    Day::Reconnect,
    Day::Reconnect,
    Day::Outage,
    Day::DeadWorker,
    Day::NoRestart,
];

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::sampled(12), rng_seed: RngSeed::Fixed(7), ..ProptestConfig::default() })]

    /// The judge keeps a diary of the canary, in whole days. The mirror has only the newest version.
    #[test]
    fn production_gets_what_the_canary_has_run_well_and_never_starves(
        days in prop::collection::vec((select(&DAYS[..]), 0..10), 24),
        release_rate in select(&[3, 7, 10][..]),
    ) {
        let mut fleet = Fleet::new();
        fleet.expect(&format!("{SUBSCRIBED}; {FLEET}; clock 1h; schedule staging libssl3=1; clock 2h; schedule offers; schedule no-work; schedule scans"));
        let mut newest = 1;
        let mut in_production = 1;
        let mut ran_yesterday = Some(1);
        let mut was_well_yesterday = true;
        let mut calm_days_behind = 0;
        let mut days_behind = 0;
        for (day, draw) in days {
            fleet.expect("clock 9h");
            fleet.expect(match day {
                Day::Calm | Day::NoRestart => "schedule unit-runs e; clock 1h",
                Day::Reconnect => "schedule unit-runs e; leave e; clock 5s; connect e; clock 3595s",
                Day::Outage => "schedule unit-runs e; leave e; clock 1h; connect e",
                Day::DeadWorker => "schedule unit-fails e; clock 1h",
            });
            newest += u32::from(draw < release_rate);
            let runs_newest = day != Day::NoRestart || ran_yesterday == Some(newest);
            fleet.expect(&format!("clock 12h; schedule staging libssl3={newest}{}; clock 2h", if runs_newest { "" } else { "!" }));
            let offer = if in_production < newest { format!(" libssl3={in_production}:{newest}") } else { String::new() };
            fleet.expect(&format!("schedule offers{offer}"));

            let has_passed = fleet.query("schedule offers").contains("passes");
            let is_well = day != Day::DeadWorker;
            let was_calm = is_well && was_well_yesterday && day != Day::Outage;
            if in_production < newest {
                let has_run_a_day = was_calm && runs_newest && ran_yesterday == Some(newest);
                calm_days_behind += u32::from(was_calm && ran_yesterday.is_some() && days_behind > 0);
                prop_assert!(!has_passed || (is_well && runs_newest), "staging does not run it well");
                prop_assert!(!has_passed || has_run_a_day || calm_days_behind >= 7, "it is too young");
                prop_assert!(has_passed || !has_run_a_day, "it waits without need");
                prop_assert!(has_passed || !(is_well && runs_newest) || calm_days_behind < 7, "it starves");
                days_behind += 1;
            }
            if has_passed {
                in_production = newest;
                calm_days_behind = 0;
                days_behind = 0;
            }
            ran_yesterday = runs_newest.then_some(newest);
            was_well_yesterday = is_well;
            fleet.expect("schedule no-work; schedule scans");
        }
        prop_assert_eq!(&restored(&fleet.world.state), &fleet.world.state);
    }
}
