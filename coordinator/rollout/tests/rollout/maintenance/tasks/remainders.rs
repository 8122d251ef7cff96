//! What an occurrence records of its machines by their scans, and who hears of it.

use std::sync::Arc;

use rollcall_ident::{KeyId, ScheduleName, TrialFailure};
use rollcall_rollout::{
    Applied, Command, LackedUpdate, MachineScan, MessageFormat, MissingKernel, NotifyCommand, PendingUpdates, Proposal,
    PutOff, Rejection, Report, ScannedUpdate, ScheduleVerb, SealedUrl, SealingKeyId, SubscriptionPatch, UpdateObstacle,
};

use super::super::fleet::Fleet;
use super::super::{Log, UPGRADE};
use super::keep_going::run_file;
use crate::access::script::Scenario;
use crate::level_change::restored;
use crate::support::{World, agent};

/// Gives these machines an agent that scans.
pub fn upgrade_agents(world: &mut World, names: &str) {
    for name in names.chars().map(String::from) {
        agent::of(world, &name).scans = true;
        agent::report(world, &name).unwrap();
    }
}

/// Brings the scans, as the leader does. Each word is like `ab=FINDING`, and a machine without one has a clean scan.
///
/// A finding is `silent`, `failed`, `dead-source`, `no-marks`, `no-system`, `reboot`, `old:UNIT`, `risk:NAME`, `job:NAME`, or a package with
/// `pending:`, `held:`, `excluded:`, `blocked:`, `adopted:`, `other:` or `unmarked:` before it, and perhaps `@VERSION` after it.
/// A kernel's release has `fell-back:`, `passed-over:` or `unbooted:` before it. The agents also report their counts.
pub fn bring_scans(world: &mut World, name: &ScheduleName, words: &[&str]) -> Applied {
    let schedule = world.state.schedules()[name].clone();
    let asked: Vec<_> = schedule.machines_to_scan(&world.state).map(|node| (node.id, node.name.to_string())).collect();
    let mut scans = Vec::new();
    for (id, node) in asked {
        let own = words.iter().filter_map(|word| word.split_once('=')).filter(|(nodes, _)| nodes.contains(&node));
        let findings: Vec<&str> = own.map(|(_, finding)| finding).collect();
        if !findings.contains(&"silent") {
            let scan = scan_with(world, &findings);
            world.report(&node, Report::Pending(counts_of(&scan).into())).unwrap();
            scans.push((id, Arc::new(scan)));
        }
    }
    let occurrence = schedule.running.map(|running| running.revision).unwrap_or_default();
    world.propose_as(Proposal::internal(ScheduleVerb::NoteScans { occurrence, scans, is_last: true }.on(name)))
}

/// An agent reports the counts of a scan with these findings, between two nights.
pub fn report_counts(world: &mut World, node: &str, findings: &[&str]) -> Result<(), Rejection> {
    let counts = counts_of(&scan_with(world, findings));
    world.report(node, Report::Pending(counts.into()))
}

fn scan_with(world: &World, findings: &[&str]) -> MachineScan {
    let mut scan = MachineScan::default();
    for finding in findings {
        let (kind, subject) = finding.split_once(':').unwrap_or((finding, ""));
        let (package, version) = subject.split_once('@').unwrap_or((subject, "2.0"));
        let update = |obstacle| ScannedUpdate {
            update: LackedUpdate { name: package.to_owned(), version: version.to_owned() },
            is_security: !matches!(kind, "unmarked" | "other"),
            obstacle,
        };
        match kind {
            "failed" => scan.problem = Some("apt has failed".to_owned()),
            "dead-source" => scan.has_dead_source = true,
            "no-marks" => scan.lacks_security_source = true,
            "no-system" => scan.unoffered_system_package = Some("redhat-release".to_owned()),
            "reboot" => scan.reboot = Some("new kernel 6.1".to_owned()),
            "fell-back" | "passed-over" | "unbooted" => {
                let failure = (kind == "fell-back").then_some(TrialFailure::NoBoot);
                let is_passed_over = kind != "unbooted";
                scan.missing_kernel = Some(MissingKernel { release: subject.to_owned(), is_passed_over, failure });
            }
            "old" => scan.stale_units.push(subject.to_owned()),
            "risk" | "job" => scan.put_off.push(PutOff {
                risk: "no-autostart".to_owned(),
                subject: subject.to_owned(),
                cause: format!("{subject} is not enabled"),
                remedy: "enable it".to_owned(),
                ends_by_itself: kind == "job",
                is_reboot_due: findings.contains(&"reboot"),
                packages: vec![subject.to_owned()],
                ..PutOff::default()
            }),
            "pending" | "unmarked" => scan.updates.push(update(None)),
            "other" => scan.updates.push(update(Some(UpdateObstacle::Staging(None)))),
            "held" => scan.updates.push(update(Some(UpdateObstacle::Held))),
            "excluded" => scan.updates.push(update(Some(UpdateObstacle::Excluded))),
            "blocked" => scan.updates.push(update(Some(UpdateObstacle::Blocked(Some("it needs libnew".to_owned()))))),
            "adopted" => scan.updates.push(update(Some(UpdateObstacle::Adopted(world.group.clone())))),
            _ => panic!("unknown finding {finding}"),
        }
    }
    scan
}

fn counts_of(scan: &MachineScan) -> PendingUpdates {
    PendingUpdates {
        problem: scan.problem.clone().unwrap_or_default(),
        security_count: scan.updates.iter().filter(|update| update.is_security).count().try_into().unwrap(),
        reboot: scan.reboot.clone().unwrap_or_default(),
        unclassified_count: scan.updates.iter().filter(|update| !update.is_security).count().try_into().unwrap(),
        has_dead_source: scan.has_dead_source,
        lacks_security_source: scan.lacks_security_source,
        unoffered_system_package: scan.unoffered_system_package.clone(),
        ..PendingUpdates::default()
    }
}

/// Sets the schedule again, with a ping.
pub fn add_ping(world: &mut World, name: &ScheduleName) -> Applied {
    let url = SealedUrl { key: SealingKeyId::File(KeyId([1; 32])), sealed: vec![1] };
    world.propose(ScheduleVerb::SetWithPing(world.state.schedules()[name].spec.clone(), Some(url)).on(name))
}

/// The leader has made the call that is due, or has given up.
pub fn note_ping(world: &mut World, name: &ScheduleName, problem: Option<&str>) -> Applied {
    let due_since = world.state.schedules()[name].ping.as_ref().unwrap().due_since.unwrap();
    world.propose_as(Proposal::internal(
        ScheduleVerb::NotePing { due_since, problem: problem.map(str::to_owned) }.on(name),
    ))
}

fn fleet_with(schedule: &str) -> Fleet {
    let mut fleet = Fleet::new();
    fleet.expect(&format!("{UPGRADE}; receiver ops; schedule scanning abcd; schedule set {schedule}"));
    fleet
}

#[test]
fn scenarios_with_remainders_hold() {
    run_file("remainders");
}

#[test]
fn machine_that_the_setter_may_no_longer_scan_is_not_called_silent() {
    for (level, cause) in [(10, "its agent has not answered"), (11, "whoever has set the schedule may not patch it")] {
        let mut scenario = Scenario { world: World::at_level(level), last: None };
        scenario.expect(
            "secure-cluster
             person sue operator
             ada group
             machine a
             ada start 1
             settle healthy
             manage a
             newest-agent a
             sue schedule set daily 03:00 3h
             sue schedule start
             rollcall schedule no-work
             ada role sue operator groups=cache.*
             rollcall schedule scans",
        );
        let result = scenario.query("schedule last");
        assert!(result.contains(&format!("a: it is unknown what it lacks, because {cause}")), "{result}");
    }
}

#[test]
fn level_9_waits_for_no_scan_and_has_no_ping_and_no_monthly_calendar() {
    let mut fleet = Fleet::at_level(9);
    fleet
        .expect(&format!("{UPGRADE}; schedule scanning abcd; schedule set daily 03:00 3h; clock 3h; schedule no-work"));
    fleet.expect("? schedule outcomes => [complete]; schedule scans => level_too_low; schedule ping => level_too_low");
    fleet.expect("schedule set 2nd-tue 03:00 3h => level_too_low; window add last-sun 03:00 3h => level_too_low");
}

#[test]
fn schedule_of_level_9_gets_the_guards_and_says_so_once() {
    schedule_across_the_raise();
}

fn schedule_across_the_raise() -> Log {
    let puts_off_risks = |fleet: &Fleet| {
        let schedule = fleet.world.state.schedules().values().next().unwrap();
        schedule.patch_with(&fleet.world.state, Default::default()).terms.puts_off_risks
    };
    let mut fleet = Fleet::at_level(9);
    fleet.expect(&format!("{UPGRADE}; receiver ops; schedule set daily 03:00 3h; clock 3h; schedule no-work"));
    fleet.expect("? queue ops => []");
    assert!(!puts_off_risks(&fleet));
    fleet.world.raise_level();
    assert!(puts_off_risks(&fleet));
    fleet.expect(
        "clock 1d; schedule no-work; ? queue ops => [finished]; ? schedule last => do not restart or reboot what",
    );
    fleet.expect("clock 1d; schedule no-work; ? queue ops => [finished]");
    fleet.world.log
}

#[test]
fn mail_names_the_scripts_that_have_failed() {
    mail_about_a_failed_script();
}

fn mail_about_a_failed_script() -> Log {
    let mut fleet = fleet_with("2nd-tue 03:00 3h");
    let secrets = Some((MessageFormat::Mail, SealingKeyId::File(KeyId([1; 32])), vec![7]));
    let patch = SubscriptionPatch { secrets, ..SubscriptionPatch::default() };
    let change = NotifyCommand::Change { name: "ops".parse().unwrap(), patch };
    fleet.world.propose(Command::Notify(change.into())).outcome.unwrap();
    fleet.expect("needs abcd redis.default; job a harmless-script; clock 8d; clock 3h");
    fleet.expect("schedule work; settle; schedule scans; ? schedule last => scripts of packages have failed: libssl3");
    fleet.expect("? queue ops => finished");
    fleet.world.log
}

#[test]
fn result_names_what_a_turn_could_not_check() {
    night_with_unknown_sites();
}

fn night_with_unknown_sites() -> Log {
    let mut fleet = fleet_with("2nd-tue 03:00 3h");
    fleet.expect("needs abcd redis.default; job a unknown-sites; clock 8d; clock 3h");
    fleet.expect("schedule work; settle; schedule scans; ? schedule last => a: it was not fully checked: the sites of");
    fleet.world.log
}

/// The logs to record, beside those of the scenarios.
pub fn logs() -> Vec<Log> {
    vec![schedule_across_the_raise(), mail_about_a_failed_script(), night_with_unknown_sites()]
}

#[test]
fn concern_about_a_schedule_without_machines_outlasts_its_results() {
    let mut fleet = Fleet::new();
    fleet.expect(&format!(
        "{UPGRADE}; receiver ops; bare e; schedule set daily 03:00 3h nodes=e; clock 3h; schedule no-work"
    ));
    fleet.expect("leave e; clock 1h; remove e; clock 23h");
    (0..35).for_each(|_| fleet.expect("schedule no-work; examine; clock 1d"));
    fleet.expect(
        "? concern => it selects no machine; ? schedule last => had no machine; ? schedule needs-person => true",
    );
    fleet.expect("? schedule outcomes => incomplete incomplete");
}

#[test]
fn monthly_schedule_has_twelve_occurrences_a_year_and_records_a_miss_of_four_weeks_ago() {
    let mut fleet = fleet_with("2nd-tue 03:00 3h");
    let mut days = Vec::new();
    for _ in 0..12 {
        let due = fleet.world.state.next_alarm().unwrap();
        fleet.world.advance(rollcall_ident::Millis(due.0 - fleet.world.wall_time().0));
        fleet.expect("schedule no-work; schedule scans");
        days.push(rollcall_rollout::day_of(due)[5..].to_owned());
    }
    assert_eq!(days.join(" "), "12-08 01-12 02-09 03-09 04-13 05-11 06-08 07-13 08-10 09-14 10-12 11-09");
    fleet.expect("wall ahead 62d; ? schedule outcomes => complete missed]");
    assert_eq!(restored(&fleet.world.state), fleet.world.state);
}

#[test]
fn end_of_support_is_a_warning_from_a_month_before() {
    let mut fleet = fleet_with("daily 03:00 3h");
    let support_ends_at = Some(rollcall_ident::WallTime(fleet.world.wall_time().0 + 31 * 86_400_000));
    fleet.world.report("a", Report::Pending(PendingUpdates { support_ends_at, ..Default::default() }.into())).unwrap();
    fleet.expect("? doctor => not support_ended; wall ahead 2d; ? doctor => support_ended");
    fleet.expect("? schedule preview => a: the support of the distribution's release ends on 2026-12-31");
}
