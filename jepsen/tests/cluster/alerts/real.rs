//! Debian's Alertmanager behind a private CA, with a password or a client certificate.

use super::gated_rollout::{GatedRollout, POLICY, SILENCE_NODE, release, test_connection};
use super::servers::{Access, Alertmanager};
use crate::notifications::{files_with, open_cluster};
use crate::support::eventually;
use crate::traced_cluster::{TracedCluster, assert_mentions};

/// A cluster with two nodes on release 1 of `db`. Its `drain` saves the silences of that moment.
fn connected_cluster(peer_count: usize, policy: &str) -> (TracedCluster, Alertmanager) {
    let mut cluster = open_cluster(peer_count, &[]);
    let alertmanager = Alertmanager::start(cluster.path("alertmanager"), Access::Password);
    let drain = format!("{}/silences >$SHARED/seen-by-$ROLLCALL_NODE", alertmanager.curl());
    cluster.group("db", "");
    cluster.release("db", 1, "", &[("drain", &drain)]);
    (0..2).for_each(|_| cluster.add_node(&["db"]));
    cluster.roll("db", 1);

    let (url, at) = (&alertmanager.url, alertmanager.folder.display());
    for (options, result) in [
        (String::new(), "certificate"),
        (format!(" --ca-file {at}/ca.pem"), "401"),
        (format!(" --ca-file {at}/am.pem"), "401"),
        (
            format!(" --ca-file {at}/ca.pem --basic-auth-file {at}/credentials"),
            "its alerts count once it has run for 3m",
        ),
    ] {
        cluster.cli(&format!("alertmanager connect {url}{options}"));
        assert_mentions(&test_connection(&cluster).1, &[result]);
    }
    cluster.group("db", &format!("silence_alerts = ['instance=~\"{{{{node}}}}:.*\"']\n{policy}"));
    (cluster, alertmanager)
}

#[test]
#[ignore = "needs Alertmanager"]
fn silence_precedes_the_drain_survives_the_leader_and_ends_when_the_step_fails() {
    let (mut cluster, alertmanager) = connected_cluster(3, "");
    let init = "until [ -e $SHARED/fail ]; do sleep 0.1; done; exit 1";
    cluster.release("db", 2, "", &[("init", init)]);
    let id = cluster.cli(&format!("rollout start db --to {} --reason CVE", crate::traced_cluster::ident("db", 2)));
    cluster.until_traced("node-1 db init 2");
    let comment = format!("Rollcall: update {} of db.default on node-1: CVE", id.trim());
    assert_mentions(&std::fs::read_to_string(cluster.path("seen-by-node-1")).unwrap(), &[&comment]);
    for (node, is_silenced) in [("node-1", true), ("node-2", false)] {
        alertmanager.fire("Down", node);
        let alerts = alertmanager.get(&format!("alerts?filter=instance%3D{node}:9121"));
        assert_eq!(alerts[0]["status"]["state"] == "suppressed", is_silenced, "{alerts}");
    }

    let ids = || {
        let all = alertmanager.get("silences");
        let active = all.as_array().unwrap().iter().filter(|silence| silence["status"]["state"] == "active");
        active.map(|silence| silence["id"].clone()).collect::<Vec<_>>()
    };
    let (before, leader) = (ids(), cluster.leader());
    cluster.peers.machines[leader].kill();
    eventually("the new leader replaces the silence", || Some(ids()).filter(|now| now.len() == 1 && *now != before));
    assert_eq!(alertmanager.silence_comments(), [comment]);

    cluster.touch("fail");
    cluster.until_status(id.trim(), "paused");
    eventually("the broken member pages", || alertmanager.silence_comments().is_empty().then_some(()));
}

#[test]
#[ignore = "needs Alertmanager"]
fn young_alertmanager_and_an_incident_hold_and_an_alert_after_the_grace_rolls_back() {
    let policy = "hold_on_alerts = ['alertname=Incident']\nalert_watch_time = '1h'\nfailure_action = 'rollback'\n\
                  fail_on_alerts = ['alertname=\"Errors\", instance=~\"{{node}}:.*\"']";
    let (mut cluster, alertmanager) = connected_cluster(1, policy);
    cluster.cli("alertmanager set --min-uptime 1h --grace 2s");
    cluster.release("db", 2, "", &[("init", "until [ -e $SHARED/go ]; do sleep 0.1; done")]);
    let id = cluster.start("db", 2);
    cluster.until_explained("db", "it has run for less than 1h");

    alertmanager.fire("Incident", "elsewhere");
    alertmanager.fire("Errors", "elsewhere");
    cluster.cli("alertmanager set --min-uptime 0s");
    cluster.until_explained("db", "http://prometheus.test/graph");
    assert_eq!(cluster.trace(" drain 1"), [""; 0]);
    alertmanager.silence("Incident", "elsewhere");

    cluster.until_traced("node-1 db init 2");
    alertmanager.fire("Errors", "node-1");
    cluster.touch("go");
    cluster.until_status(&id, "rolled_back");
    assert_eq!(cluster.trace("db undrain 2").len(), 1, "the silence hides the alert until the step has succeeded");
    assert_eq!(cluster.trace("node-2 db drain"), [""; 0]);
    eventually("only the person's silence is left", || (alertmanager.silence_comments() == ["known"]).then_some(()));
}

#[test]
#[ignore = "needs Alertmanager"]
fn client_certificate_reads_alerts_and_makes_silences_and_its_key_stays_secret() {
    let mut cluster = open_cluster(1, &["--log", "debug"]);
    cluster.group("web", &format!("{POLICY}{SILENCE_NODE}\napproval_required = false"));
    release(&cluster, "web", 1);
    release(&cluster, "web", 2);
    cluster.add_node(&["web"]);
    cluster.roll("web", 1);
    let alertmanager = Alertmanager::start(cluster.path("alertmanager"), Access::ClientCertificate);
    let at = alertmanager.folder.display();
    let connect = format!("alertmanager connect {} --ca-file {at}/ca.pem", alertmanager.url);
    let with_certificate = format!("{connect} --client-cert-file {at}/client.pem --client-key-file {at}/client.key");
    cluster.cli("alertmanager set --min-uptime 0s");
    for (line, expected_code) in [(connect, 1), (with_certificate, 0)] {
        cluster.cli(&line);
        let (code, result) = test_connection(&cluster);
        assert_eq!(code, expected_code, "{result}");
    }

    alertmanager.fire("Errors", "node-1");
    let rollout = GatedRollout::start(&cluster);
    rollout.until_explained("Errors");
    alertmanager.resolve("Errors", "node-1");
    rollout.expect_success();
    eventually("node-1 is silenced", || alertmanager.silence_of("node-1"));

    let key = std::fs::read_to_string(cluster.path("alertmanager/client.key")).unwrap();
    cluster.remove("alertmanager/client.key");
    cluster.cli(&format!("snapshot save {}", cluster.path("backup").display()));
    let printed = ["alertmanager status", "events", "audit"].map(|command| cluster.json(command).to_string());
    std::fs::write(cluster.path("printed"), printed.concat()).unwrap();
    assert_eq!(files_with(cluster.peers.path(), &[key.lines().nth(2).unwrap()]), [""; 0]);
}
