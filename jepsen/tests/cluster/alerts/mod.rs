//! Real peers and agents beside an Alertmanager that misbehaves. The modules that use `servers.rs` test with real ones.

mod blame;
mod gated_rollout;
mod heartbeat;
mod prometheus;
mod real;
mod servers;
mod silences;
mod sources;
pub mod stand_in;
mod surfaces;

use rollcall_tls::files::write_private;
use serde_json::{Value, json};

use self::stand_in::{Answer, StandIn};
use crate::notifications::{files_with, open_cluster};
use crate::support::{eventually, fails};
use crate::traced_cluster::{TracedCluster, assert_mentions};

fn revision(cluster: &TracedCluster) -> Value {
    cluster.json("alertmanager status")["revision"].clone()
}

#[test]
fn huge_slow_and_wrong_answers_hold_the_rollout_and_an_idle_cluster_asks_nothing() {
    let mut cluster = TracedCluster::running(2, "hold_on_alerts = ['job=\"web\", node=\"{{node}}\"']", "", &[]);
    let alertmanager = StandIn::start();
    cluster.cli(&format!("alertmanager connect {}/api/v2/", alertmanager.url));
    cluster.release("web", 2, "", &[]);
    assert_eq!(alertmanager.poll_count(), 0);

    alertmanager.answer(Answer::Endless);
    let id = cluster.start("web", 2);
    cluster.until_explained("web", "more than 32 MiB");
    for (answer, problem) in
        [(Answer::of("<html>"), "not that of Alertmanager"), (Answer::Trickle, "no answer within 5 s")]
    {
        alertmanager.answer(answer);
        cluster.until_explained("web", problem);
    }

    let markup = "<script>\u{1b}[2J@channel `$(reboot)`";
    let alert = |number: usize| {
        let labels = json!({ "alertname": format!("A{number}"), "node": "node-2", "a": markup });
        json!({ "labels": labels, "generatorURL": "http://prometheus.test/graph", "status": { "silencedBy": [] } })
    };
    alertmanager.answer(Answer::of(Value::from_iter((0..10_000).map(alert))));
    cluster.until_explained("web", "http://prometheus.test/graph");
    let explained = cluster.cli("explain web");
    assert!(explained.contains("<script>") && !explained.contains('\u{1b}'), "{explained}");
    let (before, polls) = (revision(&cluster), alertmanager.poll_count());
    eventually("two more rounds", || (alertmanager.poll_count() >= polls + 2).then_some(()));
    assert_eq!(revision(&cluster), before, "an unchanged answer is not logged");
    assert!(cluster.events("alert_fired").len() <= 32);
    assert_eq!(cluster.trace(" drain 1"), [""; 0]);
    for (name, warns) in [("a0", true), ("A0", false)] {
        let passed = cluster.run(&["rollout", "pass-alert", "web", name, "--reason", "known"]);
        assert_eq!((passed.status.success(), crate::support::stderr(&passed).contains("spelling")), (true, warns));
    }
    assert_mentions(&fails(&cluster.run(&["rollout", "undo", &id]), 1), &["takes a group"]);
    assert_mentions(&fails(&cluster.run(&["run", "--dry-run", "--", "uname -a"]), 2), &["sh -c"]);

    alertmanager.answer(Answer::of(json!([{ "labels": { "alertname": "Other", "node": "stranger" }, "status": {} }])));
    cluster.until_status(&id, "succeeded");
    assert!(alertmanager.requests().iter().any(|request| request.contains("filter=job%3D%22web%22")));
}

#[test]
fn refused_silence_delays_nothing_and_the_token_stays_secret() {
    let mut cluster = open_cluster(1, &["--log", "debug"]);
    let (alertmanager, token) = (StandIn::start(), cluster.path("token"));
    write_private(&token, "\u{feff}s3cret-t0ken\r\n").unwrap();
    cluster.cli(&format!("alertmanager connect {} --bearer-token-file {}", alertmanager.url, token.display()));
    std::fs::remove_file(token).unwrap();
    assert_mentions(&String::from_utf8(cluster.run(&["alertmanager", "test"]).stdout).unwrap(), &["takes no silence"]);
    cluster.group("db", "silence_alerts = ['node=\"{{node}}\"', 'rack=\"{{label.rack}}\"']");
    [1, 2].into_iter().for_each(|version| cluster.release("db", version, "", &[]));
    cluster.add_node(&["db"]);
    [1, 2].into_iter().for_each(|version| drop(cluster.roll("db", version)));

    assert_mentions(
        &cluster.doctor(),
        &["silence_failed", "403", "matchers_incomplete", "node-1 lacks the label rack"],
    );
    assert!(alertmanager.requests().iter().all(|request| request.ends_with("authorization: Bearer s3cret-t0ken")));
    assert_eq!(alertmanager.poll_count(), 1, "only the test has asked, because the group has no list");
    cluster.cli(&format!("snapshot save {}", cluster.path("backup").display()));
    let printed = ["alertmanager status", "events", "audit"].map(|command| cluster.json(command).to_string());
    std::fs::write(cluster.path("printed"), printed.concat()).unwrap();
    assert_eq!(files_with(cluster.peers.path(), &["s3cret-t0ken"]), [""; 0]);
}

#[test]
fn wrong_matchers_and_settings_are_refused_with_their_cause() {
    let cluster = TracedCluster::new();
    for (policy, cause) in [
        (r#"hold_on_alerts = 'a="b", c="d"'"#, r#"write: hold_on_alerts = ['a="b", c="d"']"#),
        ("hold_on_alerts = ['RedisDown']", "write alertname=\"RedisDown\""),
        ("fail_on_alerts = ['job=~\"(\"']", "job=~\"(\""),
        ("hold_on_alerts = ['job=“redis”']", "straight double quotes"),
        ("silence_alerts = ['job=\"redis\"']", "must name the node"),
        ("silence_alerts = ['node=\"{{host}}\"']", "can be inserted"),
    ] {
        let file = cluster.path("group.toml");
        std::fs::write(&file, format!("[group]\nname = 'web.default'\npackage = 'acme/web'\n[policy]\n{policy}\n"))
            .unwrap();
        let refused = cluster.run(&["group", "apply", "-f", file.to_str().unwrap()]);
        assert!(!refused.status.success(), "{policy}");
        assert_mentions(&crate::support::stderr(&refused), &[cause]);
    }
    for (line, cause) in [("set --grace 2h", "must be shorter"), ("test", "no Alertmanager is connected")] {
        let arguments: Vec<&str> = ["alertmanager"].into_iter().chain(line.split(' ')).collect();
        assert_mentions(&fails(&cluster.run(&arguments), 1), &[cause]);
    }
}
