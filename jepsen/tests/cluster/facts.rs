//! What members really run, fetch and need, as their hooks and agents report it.

use std::fs;
use std::process::Command;

use serde_json::json;

use crate::traced_cluster::{TracedCluster, assert_mentions, ident, steps};

/// A health check that prints the node's file `NODE.status`.
const REPORTS_FILE: (&str, &str) = ("health-check", "cat $SHARED/$ROLLCALL_NODE.status; true");

fn report(cluster: &TracedCluster, node: usize, lines: &str) {
    fs::write(cluster.path(&format!("node-{node}.status")), lines).unwrap();
}

/// Watches a rollout as a CI job does. The job must fail, and this returns its message.
fn fail_on_pause(cluster: &TracedCluster, id: &str) -> String {
    let output = cluster.peers.rollcall(&["rollout", "status", id, "--watch", "--fail-on-pause", "--timeout", "2m"]);
    assert_eq!(output.status.code(), Some(1));
    String::from_utf8(output.stderr).unwrap()
}

fn plan(cluster: &TracedCluster, version: u32) -> String {
    let output = cluster.peers.rollcall(&["rollout", "plan", "web.default", "--to", &ident("web", version)]);
    assert_eq!(output.status.code(), Some(10), "the plan has changes");
    String::from_utf8(output.stdout).unwrap()
}

/// Gives the node a depot of its own, which holds release `version` as an archive.
fn serve_archive(cluster: &mut TracedCluster, node: usize, version: u32) {
    let (depot, own) = (cluster.path("depot"), cluster.path(&format!("depot-{node}")));
    let archive = own.join(format!("{}.tar.gz", ident("web", version)));
    fs::create_dir_all(archive.parent().unwrap()).unwrap();
    let mut tar = Command::new("tar");
    tar.arg("-czf").arg(archive).arg("-C").arg(depot.join(ident("web", version))).arg(".");
    assert!(tar.status().unwrap().success());
    let config = cluster.path(&format!("node-{node}/agent.toml"));
    let text = fs::read_to_string(&config).unwrap();
    fs::write(config, text.replace(&format!("{}\"", depot.display()), &format!("{}\"", own.display()))).unwrap();
    cluster.restart_agent(node);
}

#[test]
fn copies_are_compared_before_the_first_step() {
    let mut cluster = TracedCluster::running(3, "", "", &[]);
    cluster.release("web", 2, "", &[]);
    serve_archive(&mut cluster, 2, 2);
    fs::write(cluster.path("depot").join(ident("web", 2)).join("hotfix"), "").unwrap();
    serve_archive(&mut cluster, 3, 2);
    let id = cluster.start("web", 2);
    // The comparison does not wait for an agent that is still restarting.
    cluster.until("all three copies are compared", |cluster| {
        let explanation = cluster.explain(&id);
        ["of node-1, node-3", "of node-3, node-1"].iter().any(|others| explanation.contains(others))
    });
    // The others are listed in the order of their random ids.
    let phrases = ["by node-2, whose copy of the release differs from that of", "node-1", "node-3"];
    assert_mentions(&fail_on_pause(&cluster, &id), &phrases);
    assert_eq!(cluster.trace(" drain 1"), Vec::<String>::new());

    cluster.cli(&format!("rollout skip {id} --node node-2"));
    assert_eq!(steps(&cluster.until_status(&id, "succeeded"), "phase"), ["succeeded", "skipped", "succeeded"]);
}

#[test]
fn failed_preflight_blocks_the_rollout_and_ends_a_ci_job() {
    let mut cluster = TracedCluster::running(2, "", "", &[]);
    cluster.release("web", 2, "", &[("preflight", "[ -e $SHARED/fixed ] || { echo line 7 is invalid; exit 1; }")]);
    let id = cluster.start("web", 2);
    assert_mentions(&fail_on_pause(&cluster, &id), &["blocked", "line 7 is invalid"]);
    for text in [cluster.cli(&format!("rollout status {id}")), plan(&cluster, 2)] {
        assert_mentions(&text, &["blocked", "line 7 is invalid"]);
        assert!(!text.contains("can't be fetched"), "{text}");
    }
    cluster.touch("fixed");
    cluster.until_status(&id, "succeeded");
}

#[test]
fn rollout_without_a_way_back_waits_for_a_go_ahead() {
    let mut cluster = TracedCluster::running(2, "", "", &[]);
    let preflight = "[ $ROLLCALL_NODE = node-1 ] || echo status no_way_back=version 1 is in no repository";
    cluster.release("web", 2, "", &[("preflight", preflight)]);
    let id = cluster.start("web", 2);
    let status = cluster.until_status(&id, "paused");
    assert_eq!((&status["pause_causes"], cluster.trace(" drain 1").len()), (&json!(["no_way_back"]), 0));
    for text in [cluster.explain(&id), plan(&cluster, 2), fail_on_pause(&cluster, &id)] {
        assert_mentions(&text, &["node-2", "version 1 is in no repository"]);
    }
    cluster.cli(&format!("rollout resume {id}"));
    cluster.until_status(&id, "succeeded");
}

#[test]
fn running_version_and_drift_are_shown_and_verified() {
    let mut cluster = TracedCluster::running(2, "", "", &[REPORTS_FILE]);
    report(&cluster, 2, "status version=6.2.6\nstatus drift=runs 6.2.6 instead of 7.0.15\n");
    cluster.until("node list shows the version", |cluster| cluster.cli("node list").contains("6.2.6"));
    cluster.release("web", 2, "", &[REPORTS_FILE]);
    assert_mentions(&cluster.cli("group list"), &["DRIFT", "1/2"]);
    for text in [plan(&cluster, 2), cluster.doctor()] {
        assert_mentions(&text, &["node-2: runs 6.2.6 instead of 7.0.15"]);
    }
    let id = cluster.start("web", 2);
    let status = cluster.until_status(&id, "paused");
    assert_mentions(&status.to_string(), &["wrong_version", "runs 6.2.6 instead of 7.0.15"]);
    report(&cluster, 2, "status version=7.0.15\n");
    cluster.cli(&format!("rollout retry {id}"));
    cluster.until_status(&id, "succeeded");
    assert!(!cluster.doctor().contains("drift"));
}

#[test]
fn two_primaries_of_one_cluster_are_critical() {
    let mut cluster = TracedCluster::running(2, "", "", &[REPORTS_FILE]);
    [1, 2].into_iter().for_each(|node| report(&cluster, node, "status sole_primary_of=7001\n"));
    [1, 2].into_iter().for_each(|node| cluster.until_member(node, "web", 1, "critical"));
    assert_mentions(&cluster.explain("node-1"), &["also a primary"]);
    report(&cluster, 2, "");
    [1, 2].into_iter().for_each(|node| cluster.until_member(node, "web", 1, "healthy"));
}

#[test]
fn release_that_needs_a_majority_keeps_it_with_a_budget_of_two() {
    let mut cluster = TracedCluster::running(3, "max_parallel = 2\nmax_unavailable = 2", "", &[]);
    cluster.release("web", 2, "needs_majority = true", &[("health-check", "test -e $SHARED/well")]);
    let id = cluster.start("web", 2);
    cluster.until_traced("health-check 2");
    cluster
        .until("the next member waits", |cluster| cluster.status(&id).to_string().contains("majority of its 3 voters"));
    assert_eq!(cluster.trace(" drain 1").len(), 1);
    cluster.touch("well");
    cluster.until_status(&id, "succeeded");
}

#[test]
fn two_voters_wait_for_a_release_that_accepts_the_outage() {
    let mut cluster = TracedCluster::running(2, "", "needs_majority = true", &[]);
    cluster.release("web", 2, "", &[]);
    let id = cluster.start("web", 2);
    assert_mentions(&fail_on_pause(&cluster, &id), &["needs a majority, and has only 2"]);
    assert_mentions(&cluster.explain(&id), &["needs_majority = false"]);
    cluster.release("web", 3, "needs_majority = false", &[]);
    cluster.roll("web", 3);
}

#[test]
fn doctor_names_a_release_from_an_older_pack() {
    let mut cluster = TracedCluster::running(1, "", "", &[]);
    cluster.release("web", 2, "", &[]);
    let release = cluster.path("depot").join(ident("web", 2));
    fs::create_dir(release.join("common")).unwrap();
    ["common/pack.sh", "settings.sh"].into_iter().for_each(|file| fs::write(release.join(file), "").unwrap());
    cluster.roll("web", 2);
    assert_mentions(&cluster.doctor(), &["pack_outdated", &format!("renew {}", ident("web", 2))]);
}

#[test]
fn step_gives_its_turn_back_when_its_member_can_no_longer_be_drained() {
    let drain = "[ $ROLLCALL_NODE = node-2 ] || { echo no replica yet; exit 75; }";
    let mut cluster = TracedCluster::running(2, "", "", &[REPORTS_FILE, ("drain", drain)]);
    cluster.release("web", 2, "", &[]);
    let id = cluster.start("web", 2);
    cluster.until_traced("node-1 web drain");
    report(&cluster, 1, "status cannot_drain=it has no replica\n");
    cluster.until("node-2 goes first", |cluster| steps(&cluster.status(&id), "phase") == ["queued", "succeeded"]);
}

#[test]
fn service_that_gets_its_role_back_while_another_one_drains_is_drained_again() {
    let mut cluster = TracedCluster::new();
    let hands_over = ("drain", "echo status primary=false > $SHARED/$ROLLCALL_NODE.status");
    let waits = ("drain", "[ -e $SHARED/web-drained ] || exit 75");
    for (service, hooks) in [("db", &[REPORTS_FILE, hands_over][..]), ("web", &[waits])] {
        cluster.group(service, "");
        cluster.release(service, 1, "", hooks);
    }
    report(&cluster, 1, "status primary=true\n");
    // Only the checks of the turn can see the role change.
    cluster.add_node_with(&["db", "web"], |config| config.service[0].health_check_interval = "1h".to_owned());
    cluster.roll("db", 1);
    cluster.roll("web", 1);

    let role = cluster.path("role");
    let command = format!("cp {} {}", cluster.path("node-1.status").display(), role.display());
    let mut lock = cluster.agent(1).command().into_std();
    let mut lock = lock.args(["lock", "--", "sh", "-c", &command]).spawn().unwrap();
    cluster
        .until("db has handed over", |cluster| cluster.json("group get db.default")["members"][0]["primary"] == false);
    report(&cluster, 1, "status primary=true\n");
    cluster.touch("web-drained");
    assert!(lock.wait().unwrap().success());
    assert_eq!(fs::read_to_string(role).unwrap(), "status primary=false\n");
    assert_eq!(cluster.trace("db drain").len(), 2);
}

#[test]
fn explain_shows_what_a_failed_hook_said_last() {
    let mut cluster = TracedCluster::running(1, "", "", &[("drain", "echo keys may be hidden; exit 1")]);
    cluster.release("web", 2, "", &[]);
    let id = cluster.start("web", 2);
    cluster.until_status(&id, "paused");
    assert_mentions(&cluster.explain(&id), &["hook drain exited with 1: keys may be hidden"]);
}
