//! `node drain` and `node in`, observed through the hooks' trace.

use std::fs;

use serde_json::json;

use crate::downgrades::restore;
use crate::support::{done, fails};
use crate::tasks::{AWAIT_GO, in_turn, start, turns, until_undrained, with_web};
use crate::traced_cluster::{TracedCluster, assert_mentions};

/// Two nodes, of which the second is drained. The trace is empty.
fn with_drained_node() -> TracedCluster {
    let cluster = with_web(TracedCluster::new(), 2, "");
    drain(&cluster);
    cluster
}

fn drain(cluster: &TracedCluster) {
    cluster.cli("node drain node-2 --yes --waive-majority");
    cluster.touch("trace");
}

/// The hooks of the second node, without health checks.
fn hooks_of_drained(cluster: &TracedCluster) -> Vec<String> {
    turns(cluster).iter().filter_map(|line| line.strip_prefix("node-2 ")).map(str::to_owned).collect()
}

fn until_concern(cluster: &mut TracedCluster, text: &str) {
    cluster.until(text, |cluster| {
        let status = String::from_utf8_lossy(&cluster.run(&["status"]).stdout).into_owned();
        status.split_whitespace().collect::<Vec<&str>>().join(" ").contains(text)
    });
}

#[test]
fn drained_machine_stays_drained_through_a_power_cut_until_it_is_in_and_healthy() {
    let mut cluster = with_web(TracedCluster::new(), 3, "");
    assert_mentions(&cluster.cli("node drain node-3 --yes --reason disk"), &["you can switch it off"]);
    let node = cluster.json("node get node-3");
    assert_eq!([&node["drained"], &node["out"]["reason"]], [&json!(true), &json!("disk")]);
    assert_eq!(turns(&cluster), ["node-3 drain"]);

    // Two members are a bare majority, so neither may follow.
    let id = start(&cluster, "--nodes node-1", "true");
    cluster.until_explained(&id, "keeps a majority of its 3 members");

    cluster.agent(3).cut_power().unwrap();
    cluster.touch("sick-node-3");
    cluster.agent(3).start().unwrap();
    cluster.until_member(3, "web", 1, "critical");
    assert_mentions(&fails(&cluster.run(&["node", "in", "node-3", "--timeout", "1s"]), 4), &["not undrained"]);
    assert_eq!([cluster.trace("undrain"), cluster.trace("command")].concat(), [""; 0]);

    cluster.remove("sick-node-3");
    cluster.until_status(&id, "succeeded");
    until_undrained(&mut cluster);
    assert!(
        turns(&cluster)
            .ends_with(&[in_turn(&[3], &["undrain"]), in_turn(&[1], &["drain", "command", "undrain"])].concat())
    );

    cluster.cli("node drain node-2 --yes");
    assert_mentions(&cluster.cli("node in node-2"), &["verified and undrained"]);
    assert!(turns(&cluster).ends_with(&in_turn(&[2], &["drain", "undrain"])));
}

#[test]
fn drain_that_was_skipped_exits_with_1() {
    let mut cluster = with_web(TracedCluster::new(), 2, "");
    cluster.release("web", 2, "", &[("drain", "[ ! -e $SHARED/stuck ]")]);
    cluster.roll("web", 2);
    cluster.touch("stuck");
    let started = cluster.json("node drain node-2 --yes --waive-majority --no-watch");
    let id = started["rollout"]["rollout_id"].as_str().unwrap();
    assert_mentions(&fails(&cluster.run(&["rollout", "status", id, "--watch", "--fail-on-pause"]), 1), &["is paused"]);
    let skipped = cluster.run(&["rollout", "retry", id, "--skip-drain", "--reason", "broken hook", "--watch"]);
    assert_mentions(&fails(&skipped, 1), &["node-2 is not drained"]);
}

#[test]
fn node_in_undrains_a_service_whose_journal_is_lost() {
    let mut cluster = with_drained_node();
    cluster.agent(2).kill().unwrap();
    fs::remove_file(cluster.agent(2).folder().join("data/svc/web.default/journal")).unwrap();
    cluster.agent(2).start().unwrap();
    cluster.until("the agent is back", |cluster| cluster.json("node get node-2")["presence"] == "present");
    assert_mentions(&cluster.cli("node in node-2"), &["verified and undrained"]);
    assert_eq!(hooks_of_drained(&cluster), ["undrain"]);
}

#[test]
fn drained_member_that_becomes_a_primary_needs_a_person_and_can_be_drained_again() {
    let mut cluster = with_web(TracedCluster::new(), 2, "");
    let role = "$SHARED/primary-$ROLLCALL_NODE";
    let check = format!("[ -e {role} ] && echo status primary=true || echo status primary=false");
    cluster.release("web", 2, "", &[("health-check", &check), ("drain", &format!("rm -f {role}"))]);
    cluster.roll("web", 2);
    drain(&cluster);
    cluster.touch("primary-node-2");
    until_concern(&mut cluster, "node-2 is out, but is not drained any more");
    let status = cluster.run(&["status"]);
    assert_eq!(status.status.code(), Some(1));
    assert_mentions(&String::from_utf8_lossy(&status.stdout), &["not drained any more"]);

    assert_mentions(&cluster.cli("node drain node-2 --yes"), &["you can switch it off"]);
    assert_eq!(hooks_of_drained(&cluster), ["drain"]);
    assert_eq!(cluster.json("node get node-2")["out"]["majority_waived"], true);
    done(&cluster.run(&["status"]));
}

#[test]
fn node_in_does_a_missed_rollback_before_it_undrains() {
    let mut cluster = with_web(TracedCluster::new(), 2, "");
    cluster.release("web", 2, "", &[]);
    cluster.roll("web", 2);
    drain(&cluster);
    cluster.cli("rollout undo web.default --watch");
    // The freeze keeps a catch-up from winning a race with `undrain`.
    let freeze = cluster.json("freeze create --reason audit")["freeze_id"].as_str().unwrap().to_owned();
    assert_mentions(&fails(&cluster.run(&["node", "in", "node-2"]), 1), &["has missed the rollback"]);
    cluster.cli(&format!("freeze lift {freeze}"));
    cluster.until_traced("node-2 web undrain");
    until_undrained(&mut cluster);
    let undrains = cluster.trace("node-2 web undrain");
    assert!(!undrains.is_empty() && undrains.iter().all(|line| line.contains("undrain 1")), "{undrains:?}");
}

#[test]
fn node_stays_out_while_a_missed_restart_cannot_begin() {
    let mut cluster = with_drained_node();
    cluster.cli("rollout restart web.default --watch");
    let freeze = cluster.json("freeze create --reason audit")["freeze_id"].as_str().unwrap().to_owned();
    let refused = fails(&cluster.run(&["node", "in", "node-2"]), 1);
    assert_mentions(&refused, &["node-2 stays out", "has missed the restart", "node in node-2 --force"]);
    assert_eq!(hooks_of_drained(&cluster), [""; 0]);

    cluster.cli(&format!("freeze lift {freeze}"));
    cluster.until_traced("node-2 web undrain");
    until_undrained(&mut cluster);
    assert_eq!(hooks_of_drained(&cluster), ["drain", "pre-stop", "init", "run", "undrain"]);

    drain(&cluster);
    cluster.cli("rollout restart web.default --watch");
    assert_mentions(&cluster.cli("node in node-2 --force"), &["verified and undrained"]);
    assert_eq!(hooks_of_drained(&cluster), ["undrain"]);
}

#[test]
fn nothing_is_undrained_while_a_command_runs() {
    let mut cluster = with_drained_node();
    start(&cluster, "--now --nodes node-2", AWAIT_GO);
    cluster.until_traced("node-2 web command");
    cluster.cli("node in node-2 --no-watch");
    cluster.until_explained("node-2", "a command still runs");
    assert_eq!(hooks_of_drained(&cluster), ["command"]);
    cluster.touch("go");
    until_undrained(&mut cluster);
    assert_eq!(hooks_of_drained(&cluster), ["command", "undrain"]);
}

#[test]
fn machine_stays_drained_after_a_restore_has_lost_its_drain() {
    let mut cluster = with_web(TracedCluster::new(), 2, "");
    let snapshot = cluster.path("saved.snap").display().to_string();
    cluster.cli(&format!("snapshot save {snapshot}"));
    drain(&cluster);
    restore(&mut cluster, &snapshot);
    until_concern(&mut cluster, "node-2 is drained, and the restored cluster did not know that");
    assert_eq!(hooks_of_drained(&cluster), [""; 0]);
    assert_mentions(&cluster.cli("node in node-2"), &["verified and undrained"]);
    assert_eq!(hooks_of_drained(&cluster), ["undrain"]);
}
