//! Services that do not end, or end uncleanly, when they get their stop signal.

use serde_json::json;

use crate::traced_cluster::{TracedCluster, assert_mentions, steps};

/// Two nodes whose service ignores SIGTERM, with release 2 in the depot.
fn cluster_ignoring_sigterm(policy: &str, stop_timeout: &str) -> TracedCluster {
    let hooks = [("run", "trap '' TERM; touch up; exec sleep 1000"), ("health-check", "test -e up")];
    let cluster = TracedCluster::running(2, policy, &format!("[service]\nstop_timeout = '{stop_timeout}'"), &hooks);
    cluster.release("web", 2, "", &[]);
    cluster
}

#[test]
fn killed_service_is_reported_and_pauses_the_rollout_after_its_step() {
    let mut cluster = cluster_ignoring_sigterm("", "200ms");
    let id = cluster.start("web", 2);
    let status = cluster.until_status(&id, "paused");
    assert_eq!(status["pause_causes"], json!(["service_killed"]));
    assert_eq!(steps(&status, "phase"), ["succeeded", "queued"]);
    assert_eq!(steps(&status, "service_killed"), [true, false]);
    assert_eq!(cluster.events("service_killed").len(), 1);
    let event = |command, kind: &str| cluster.items(command).into_iter().find(|event| event["kind"] == kind).unwrap();
    assert_eq!(event("events --node node-1", "service_killed")["rollout_id"], id);
    assert_eq!(event("events", "rollout_paused")["causes"], json!([{ "code": "service_killed", "values": {} }]));
    assert_mentions(&cluster.explain(&id), &["service_killed", "node-1", "resume"]);
    assert_mentions(&cluster.explain("node-1"), &["killed"]);
    assert_mentions(&cluster.cli("node get node-1"), &["killed"]);
    assert!(!cluster.cli("node get node-2").contains("killed"));

    cluster.cli(&format!("rollout resume {id}"));
    cluster.until_status(&id, "succeeded");
}

#[test]
fn kill_action_continue_reports_the_kill_without_pausing() {
    let mut cluster = cluster_ignoring_sigterm("kill_action = 'continue'", "200ms");
    assert_eq!(steps(&cluster.roll("web", 2), "service_killed"), [true, true]);
}

#[test]
fn infinite_stop_timeout_pauses_the_rollout_until_retry_kill() {
    let mut cluster = cluster_ignoring_sigterm("", "infinity");
    cluster.group("web", "healthy_deadline = '5s'\nprogress_deadline = '6s'");
    let id = cluster.start("web", 2);
    let status = cluster.until_status(&id, "paused");
    assert_eq!(steps(&status, "phase"), ["stopping", "queued"]);
    assert!(cluster.events("service_killed").is_empty());
    let explanation = cluster.explain(&id);

    cluster.cli(&format!("rollout retry {id} --kill --reason cache-only"));
    cluster.until("the step succeeds", |cluster| steps(&cluster.status(&id), "phase")[0] == "succeeded");
    assert_eq!(steps(&cluster.status(&id), "service_killed"), [true, false]);
    assert_mentions(&cluster.json("audit").to_string(), &["cache-only"]);
    assert_mentions(&explanation, &["--kill"]);
}

#[test]
fn failure_during_a_stop_counts_as_a_kill() {
    let run =
        "[ $ROLLCALL_NODE = node-1 ] && code=143 || code=1; trap \"exit $code\" TERM; touch up; sleep 1000 & wait";
    let mut cluster =
        TracedCluster::running(2, "kill_action = 'continue'", "", &[("run", run), ("health-check", "test -e up")]);
    cluster.release("web", 2, "", &[]);
    assert_eq!(steps(&cluster.roll("web", 2), "service_killed"), [false, true]);
    let watched = cluster.peers.rollcall(&["rollout", "status", "web.default", "--watch"]);
    assert_mentions(&String::from_utf8(watched.stderr).unwrap(), &["warning: node-2", "killed"]);
}
