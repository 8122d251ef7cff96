//! `rollcall updates`.

use rollcall_proto::v1::*;

use super::pending::three_hours_ago;
use super::{document, exits, texts};
use crate::fake::Fake;
use crate::{stderr, stdout};

pub(super) fn named(name: &str, packages: &[(&str, &str)]) -> NodeUpdates {
    let package = |(name, status): &(&str, &str)| PackageUpdate {
        name: (*name).to_owned(),
        installed: "1".to_owned(),
        offered: "2".to_owned(),
        class: "security".to_owned(),
        status: (*status).to_owned(),
        ..Default::default()
    };
    let list = UpdateList {
        counts: Some(PendingUpdates { lists_refreshed_at: three_hours_ago(), ..Default::default() }),
        packages: packages.iter().map(package).collect(),
        matched_patterns: texts(&["openssl"]),
        ..Default::default()
    };
    NodeUpdates { node_name: name.to_owned(), answer: "named".to_owned(), list: Some(list), ..Default::default() }
}

pub(super) fn words(output: &std::process::Output) -> String {
    format!("{} {}", stdout(output), stderr(output)).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn updates_are_listed_by_package_and_a_machine_without_an_answer_is_named() {
    let fake = Fake::start();
    let mute = NodeUpdates { answer: "unanswered".to_owned(), problem: "no answer".to_owned(), ..named("m3", &[]) };
    fake.script().tasks.updates = vec![
        named("m10", &[("libssl3", "pending")]),
        named("m2", &[("libssl3", "pending"), ("=cmd", "held")]),
        named("m1", &[]),
        mute,
    ];
    let text = words(&exits(&fake, "updates OpenSSL --security --label env=prod", 1));
    assert!(text.contains("libssl3 1 2 security pending m2, m10") && text.ends_with("for m3: no answer"), "{text}");
    let request = fake.script().tasks.asked_for_updates[0].clone();
    assert_eq!(
        request.query,
        Some(UpdatesQuery { packages: texts(&["openssl"]), security: true, ..Default::default() })
    );
    assert_eq!(request.labels["env"], "prod");
    let text = words(&exits(&fake, "updates --by machine", 1));
    assert!(text.contains("libssl3, =cmd (held) m3 - unknown, because its agent has given no list"), "{text}");

    let json = document(&exits(&fake, "updates -o json", 1));
    assert_eq!((&json["complete"], &json["packages"][1]["nodes"][1]), (&false.into(), &"m10".into()));
    let csv = stdout(&exits(&fake, "updates -o csv", 1));
    for line in ["\nm1,,,,,,none,,,,2", "\nm2,'=cmd,,1,2,security,held,,,,2", "\nm3,,,,,,unknown,,no answer"] {
        assert!(csv.contains(line), "{csv}");
    }
    exits(&fake, "node list -o csv", 2);
}

#[test]
fn nothing_is_pending_only_with_fresh_lists_and_a_package_that_exists() {
    let fake = Fake::start();
    fake.script().tasks.updates = vec![named("m1", &[])];
    assert_eq!(stdout(&exits(&fake, "updates openssl", 0)), "no such update is pending on 1 machine\n");
    let text = words(&exits(&fake, "updates opnssl", 1));
    assert!(text.contains("no machine that has answered has a package opnssl"), "{text}");
    assert!(words(&exits(&fake, "updates openssl --by machine", 0)).contains("m1 - no such update"));

    fake.script().tasks.updates[0].list.as_mut().unwrap().counts.as_mut().unwrap().reboot = "dbus".to_owned();
    for (line, expected) in [
        ("--by package", "is due on m1"),
        ("--by machine", "no updates; a reboot is due"),
        ("-o csv", "none,,a reboot"),
    ] {
        let text = words(&exits(&fake, &format!("updates {line}"), 0));
        assert!(text.contains(expected), "{text}");
    }

    fake.script().tasks.updates[0].list.as_mut().unwrap().counts = Some(PendingUpdates::default());
    let text = words(&exits(&fake, "updates", 0));
    assert!(text.starts_with("unknown") && text.ends_with("m1: its package lists were never refreshed"), "{text}");
}

#[test]
fn installed_packages_are_complete_only_from_the_start_of_the_history() {
    const DAY: i64 = 86_400;
    let on_day = |day: i64| Some(prost_types::Timestamp { seconds: 1_767_225_600 + (day - 1) * DAY, nanos: 0 });
    let event = |day: i64| Event {
        revision: day.unsigned_abs(),
        at: Some(Moment { wall_time: on_day(day), ..Default::default() }),
        ..Default::default()
    };
    let installed = |day: i64, node: &str| {
        let changes =
            vec![PatchChange { name: "libssl3".into(), from: "1".into(), to: "2".into(), class: "security".into() }];
        let offered_since = [("libssl3".to_owned(), on_day(day - 3).unwrap())].into();
        let installation = Some(Installation {
            rollout_id: "r7".into(),
            at: on_day(day),
            changes,
            offered_since,
            ..Default::default()
        });
        Event { node_name: node.to_owned(), rollout_id: "r7".into(), installation, ..event(day) }
    };
    let started = Event {
        kind: "rollout_started".into(),
        rollout_id: "r7".into(),
        actor: "ann".into(),
        reason: "=why".into(),
        ..event(1)
    };
    let fake = Fake::start();
    fake.script().events =
        vec![started, Event { feature_level: 8, ..event(3) }, installed(4, "m1"), installed(6, "m2")];
    let text = words(&exits(&fake, "updates --installed --since 2026-01-03", 0));
    assert!(text.ends_with("2026-01-04 00:00 r7 libssl3 1 2 m1, m2"), "{text}");
    for filter in ["--since 2026-01-05", "--nodes m2"] {
        let csv = stdout(&exits(&fake, &format!("updates --installed {filter} -o csv"), 0));
        assert!(
            csv.contains("m2,r7,,libssl3,1,2,succeeded,2026-01-03T00:00:00.000Z,security,ann,'=why\r")
                && !csv.contains("m1"),
            "{csv}"
        );
    }
    exits(&fake, "updates --installed --since 2999-01-01", 2);
    let text = words(&exits(&fake, "updates --installed --since 2026-01-02", 1));
    assert!(text.contains("m1, m2 incomplete: the history of installations starts at 2026-01-03"), "{text}");

    fake.script().tasks.updates = vec![NodeUpdates { away: true, ..named("m3", &[]) }];
    let json = document(&exits(&fake, "updates --installed -o json", 0));
    assert_eq!((&json["complete"], &json["unheard_nodes"][0]), (&false.into(), &"m3".into()));

    fake.script().events.push(Event { kind: "cluster_recovered".to_owned(), ..event(7) });
    assert_eq!(document(&exits(&fake, "updates --installed --since 2026-01-03 -o json", 1))["complete"], false);
}
