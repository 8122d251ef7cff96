//! The day of a CVE: `updates --refresh`, `updates CVE-…`, `patch PATTERN` and `audit --since`.

use rollcall_ident::Feature;
use rollcall_proto::v1::*;

use super::pending::three_hours_ago;
use super::updates::{named, words};
use super::{cluster, document, exits, machine, started, task, texts};
use crate::fake::Fake;
use crate::stdout;

fn upgraded(fake: Fake) -> Fake {
    fake.script().feature_level = Feature::UrgentFixes.level();
    fake
}

fn with_list(mut answer: NodeUpdates, edit: impl FnOnce(&mut UpdateList)) -> NodeUpdates {
    edit(answer.list.as_mut().unwrap());
    answer
}

fn judged(name: &str, verdict: &str, group: &str) -> NodeUpdates {
    let finding = CveFinding {
        verdict: verdict.to_owned(),
        source: "openssl".to_owned(),
        installed: "1".to_owned(),
        offered: if verdict == "lacking" { "2" } else { "" }.to_owned(),
        units: texts(if verdict == "old_running" { &["dbus.service"] } else { &[] }),
        evidence: "* CVE-2026-1234\u{1b}".to_owned(),
        group: group.to_owned(),
    };
    let cve = match verdict {
        "unknown" => {
            CveAnswer { verdict: verdict.to_owned(), cause: "nothing names it".to_owned(), findings: Vec::new() }
        }
        _ => CveAnswer { verdict: verdict.to_owned(), cause: String::new(), findings: vec![finding] },
    };
    with_list(named(name, &[]), |list| list.cve = Some(cve))
}

#[test]
fn new_options_are_refused_beside_a_peer_that_would_ignore_them() {
    let fake = Fake::start();
    fake.script().feature_level = 10;
    for line in ["updates --refresh", "updates CVE-2026-1234", "patch openssl --yes"] {
        assert!(words(&exits(&fake, line, 1)).contains("needs version 0.8 on every peer"), "{line}");
    }
    let script = fake.script();
    assert!(script.tasks.asked_for_updates.is_empty() && script.tasks.planned.is_empty());
}

#[test]
fn answer_has_the_age_of_its_lists_what_is_installed_and_the_earliest_offer() {
    let fake = upgraded(Fake::start());
    let package = PackageUpdate { name: "libssl3".to_owned(), installed: "1".to_owned(), ..Default::default() };
    let idle = with_list(named("m1", &[]), |list| list.without_update.push(package));
    fake.script().tasks.updates = vec![idle.clone()];
    assert_eq!(
        words(&exits(&fake, "updates openssl", 0)),
        "PACKAGE INSTALLED MACHINES libssl3 1 m1 no such update is pending on 1 machine the package lists are 3h old; \
         --refresh asks the sources first"
    );
    assert!(words(&exits(&fake, "updates openssl --by machine", 0)).contains("no such update: libssl3 1"));

    let offered = |name: &str, hours_earlier: i64| {
        let since =
            three_hours_ago().map(|at| prost_types::Timestamp { seconds: at.seconds - hours_earlier * 3_600, ..at });
        with_list(named(name, &[("libssl3", "pending")]), |list| list.packages[0].offered_since = since)
    };
    fake.script().tasks.updates = vec![idle.clone(), offered("m2", 0), offered("m3", 48)];
    let text = words(&exits(&fake, "updates openssl --refresh", 0));
    assert!(text.contains("libssl3 1 2 2d security pending m2, m3 libssl3 1 - - - - m1"), "{text}");
    assert!(fake.script().tasks.asked_for_updates.last().unwrap().refresh);

    fake.script().tasks.updates = vec![with_list(idle, |list| list.refresh_problems = texts(&["deb.test is down"]))];
    let text = words(&exits(&fake, "updates openssl --refresh", 1));
    assert!(text.contains("unknown: 1 machine named") && text.ends_with("has failed: deb.test is down"), "{text}");
}

#[test]
fn cve_succeeds_only_if_every_machine_is_fixed() {
    let fake = upgraded(Fake::start());
    exits(&fake, "updates CVE-2026-1234", 1);
    let fixed = judged("m1", "fixed", "");
    fake.script().tasks.updates = vec![fixed.clone()];
    assert_eq!(document(&exits(&fake, "updates cve-2026-1234 -o json", 0))["fixed"], true);
    assert_eq!(fake.script().tasks.asked_for_updates[1].query.as_ref().unwrap().cve, "CVE-2026-1234");

    let away = NodeUpdates { answer: "unanswered".to_owned(), problem: "it is away".to_owned(), ..named("m6", &[]) };
    let others = [
        judged("m2", "unknown", ""),
        judged("m3", "old_running", ""),
        judged("m4", "lacking", "web.default"),
        named("m5", &[]),
        away,
    ];
    for other in &others {
        fake.script().tasks.updates = vec![fixed.clone(), other.clone()];
        exits(&fake, "updates CVE-2026-1234", 1);
    }
    fake.script().tasks.updates = [&[fixed][..], &others].concat();
    let text = words(&exits(&fake, "updates CVE-2026-1234", 1));
    for part in [
        "lacking openssl 1 2 m4 old_running openssl 1 - m3: dbus.service unknown - - - m2, m5, m6 fixed openssl 1 - m1 openssl: CVE",
        "unknown for m2: nothing names it unknown for m5: its agent has not looked it up unknown for m6: it is away",
        "next: `rollcall patch openssl`, with `--reboot always` for dbus.service",
        "next: `rollcall upgrade web.default`",
    ] {
        assert!(text.contains(part) && !text.contains('\u{1b}'), "{text}");
    }
    let csv = stdout(&exits(&fake, "updates CVE-2026-1234 -o csv", 1));
    assert!(csv.contains("\nm4,CVE-2026-1234,lacking,openssl,1,2,") && csv.contains("unknown,,,,,it is away"), "{csv}");
    for line in ["updates CVE-2026-1234 openssl", "updates CVE-2026-1234 --installed", "patch CVE-2026-1234"] {
        exits(&fake, line, 2);
    }
}

#[test]
fn patch_of_named_packages_needs_a_match_and_fails_for_an_adopted_one() {
    let planned = |changes: &[&str], left_out: Vec<LeftOutPackage>| {
        let change = |name: &&str| PatchChange { name: (*name).to_owned(), to: "2".to_owned(), ..Default::default() };
        let matched_patterns = texts(&["openssl", "redis"]);
        let plan = PatchPlan {
            changes: changes.iter().map(change).collect(),
            left_out,
            matched_patterns,
            ..Default::default()
        };
        let done = task(job::Kind::Patch(PatchJob::default()), RolloutStatus::Succeeded, Vec::new());
        upgraded(cluster(vec![MachinePlan { patch: Some(plan), ..machine("m1") }], vec![done]))
    };
    let fake = planned(&["libssl3"], Vec::new());
    assert!(words(&exits(&fake, "patch openssl opnssl --yes", 1)).contains("has a package opnssl;"));
    exits(&fake, "patch OpenSSL --yes", 0);
    assert!(matches!(started(&fake).1, job::Kind::Patch(job) if job.rules.as_ref().unwrap().packages == ["openssl"]));

    let adopted = LeftOutPackage {
        name: "redis-server".to_owned(),
        reason: "adopted".to_owned(),
        detail: "redis.default".to_owned(),
        ..Default::default()
    };
    for changes in [&["libssl3"][..], &[]] {
        let fake = planned(changes, vec![adopted.clone()]);
        let text = words(&exits(&fake, "patch openssl redis --yes", 1));
        assert!(text.ends_with("not updated: redis-server; run `rollcall upgrade redis.default`"), "{text}");
        assert_eq!(fake.script().tasks.started.len(), changes.len());
    }
}

#[test]
fn audit_starts_at_a_time() {
    let fake = Fake::start();
    let second = fake.script().events[1].at.unwrap().wall_time.unwrap().seconds;
    let revisions = |since: &str| {
        let list = document(&exits(&fake, &format!("audit --since {since} -o json"), 0));
        Vec::from_iter(list["items"].as_array().unwrap().iter().map(|record| record["revision"].as_u64().unwrap()))
    };
    assert_eq!(revisions(&jiff::Timestamp::from_second(second).unwrap().to_string()), [1020, 1042]);
    assert_eq!(revisions("36500d"), [1000, 1020, 1042]);
    assert_eq!(revisions("1020"), [1042]);
}
