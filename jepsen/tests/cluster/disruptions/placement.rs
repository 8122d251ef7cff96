//! The budgets of replica sets and failure domains, and nodes that are out.

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};

use super::{drained_over_time, release, set_hook};
use crate::caller::Caller;
use crate::support::secured::assert_refused;
use crate::support::{done, stderr};
use crate::traced_cluster::{TracedCluster, assert_mentions, ident, steps};

/// The service writes the node's file `-status`, if there is one, into its status file.
const RUN: &str = "cat $SHARED/$ROLLCALL_NODE-status > $ROLLCALL_STATUS_FILE; exec sleep 1000";

/// Nodes with these labels that run release 1 of `web`. Releases 2 and 3 are in the depot.
fn labelled(labels: &[&[(&str, &str)]], prepare: impl FnOnce(&TracedCluster)) -> TracedCluster {
    let mut cluster = TracedCluster::new();
    prepare(&cluster);
    cluster.group("web", "max_parallel = 9\nmax_unavailable = 9");
    (1..=3).for_each(|version| release(&cluster, "web", version, "", &[("run", RUN)]));
    for labels in labels {
        let labels = labels.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        cluster.add_node_with(&["web"], |config| config.labels = labels.collect());
    }
    cluster.roll("web", 1);
    cluster.touch("trace");
    cluster
}

/// Makes a node's `drain` wait until the trace has this text.
fn drain_awaits(cluster: &TracedCluster, node: usize, text: &str) {
    set_hook(cluster, node, "web", "drain", &format!("until grep -q '{text}' $SHARED/trace; do sleep 0.05; done"));
}

/// The plan of a rollout that has work to do.
fn plan(cluster: &TracedCluster, version: u32) -> Value {
    let output = cluster.run(&["-o", "json", "rollout", "plan", "web.default", "--to", &ident("web", version)]);
    assert_eq!(output.status.code(), Some(10), "{}", stderr(&output));
    serde_json::from_slice(&output.stdout).unwrap()
}

/// One field of each planned step, wave by wave.
fn waves(plan: &Value, pointer: &str) -> Value {
    let wave = |wave: &Value| -> Value {
        wave["steps"].as_array().unwrap().iter().map(|step| step.pointer(pointer).unwrap().clone()).collect()
    };
    plan["rounds"].as_array().unwrap().iter().map(wave).collect()
}

fn planned_order(plan: &Value) -> Vec<Value> {
    waves(plan, "/node_name").as_array().unwrap().iter().flat_map(|wave| wave.as_array().unwrap().clone()).collect()
}

fn granted_order(cluster: &TracedCluster, id: &str) -> Vec<Value> {
    let grants = cluster.events("token_granted").into_iter().filter(|event| event["rollout_id"] == id);
    grants.map(|event| event["node_name"].clone()).collect()
}

fn names(nodes: &[usize]) -> BTreeSet<String> {
    nodes.iter().map(|node| format!("node-{node}")).collect()
}

fn until_waiting_on(cluster: &mut TracedCluster, id: &str, reason: &str) {
    cluster.until(reason, |cluster| cluster.status(id)["waiting_on"]["reason"] == reason);
}

/// The text of the one finding of this check.
fn finding(cluster: &TracedCluster, check: &str) -> String {
    let report: Value = serde_json::from_str(&cluster.doctor()).unwrap();
    let found: Vec<_> = report["findings"].as_array().unwrap().iter().filter(|it| it["check"] == check).collect();
    assert_eq!(found.len(), 1, "{check}: {report}");
    found[0]["text"].as_str().unwrap().to_owned()
}

/// Labels put nodes 1 and 2 into set `a`, and 3 and 4 into `b`. Nodes 5 and 6 report `c`. Node 1 is a primary.
fn three_sets() -> TracedCluster {
    let [a, b] = [[("shard", "a"), ("zone", "x")], [("shard", "b"), ("zone", "")]];
    let cluster = labelled(&[&a, &a, &b, &b, &[("own", "five")], &[("own", "six")]], |cluster| {
        set_hook(cluster, 1, "web", "health-check", "echo status primary=true");
        for (node, status) in [(5, "sets = ['c']"), (6, r#"{"sets": "c"}"#)] {
            fs::write(cluster.path(&format!("node-{node}-status")), status).unwrap();
            set_hook(cluster, node, "web", "health-check", "grep -q sets $ROLLCALL_STATUS_FILE || exit 2");
        }
    });
    cluster.group("web", "max_unavailable_per_set = 1\nset_label = 'shard'");
    cluster
}

#[test]
fn sets_roll_side_by_side_and_limit_locks_too() {
    let mut cluster = three_sets();
    let plan = plan(&cluster, 2);
    assert_eq!(waves(&plan, "/node_name"), json!([["node-2"], ["node-3", "node-5", "node-1"], ["node-4", "node-6"]]));
    assert_eq!(waves(&plan, "/sets/names/0"), json!([["a"], ["b", "c", "a"], ["b", "c"]]));
    assert!(plan["takes_ms"].is_u64(), "{plan}");
    assert_mentions(&cluster.cli("group get web"), &["node-1 present healthy primary a", "node-6 present healthy - c"]);

    set_hook(&cluster, 3, "web", "drain", "until [ -e $SHARED/go-on ]; do sleep 0.05; done");
    drain_awaits(&cluster, 5, "node-3 web drain");
    let id = cluster.start("web", 2);
    let phases = ["succeeded", "succeeded", "draining", "queued", "succeeded", "succeeded"];
    cluster.until("the other sets are done", |cluster| steps(&cluster.status(&id), "phase") == phases);
    assert_mentions(&cluster.explain("node-4"), &["set_budget_exhausted", "node-3 not known healthy in set b"]);
    cluster.touch("go-on");
    cluster.until_status(&id, "succeeded");
    let moments = drained_over_time(&cluster, "web");
    assert_eq!(moments[..2], [names(&[2]), names(&[])], "the first member goes alone");
    assert!(moments.iter().any(|drained| drained.is_superset(&names(&[3, 5]))), "{moments:?}");
    // The slow step has delayed the next one of its own set.
    let mut expected = planned_order(&plan);
    expected.swap(4, 5);
    assert_eq!(granted_order(&cluster, &id), expected);

    let mut holder = Caller::start(&cluster, 3, &[], "cat");
    cluster.until_traced("node-3 lock begins");
    let mut waiter = Caller::start(&cluster, 4, &[], "true");
    waiter.until_it_says("in set b");
    assert_eq!(Caller::start(&cluster, 5, &[], "true").exit_code(), Some(0));
    holder.close_input();
    assert_eq!([holder.exit_code(), waiter.exit_code()], [Some(0); 2]);
    for drained in drained_over_time(&cluster, "web") {
        assert!([[1, 2], [3, 4], [5, 6]].iter().all(|set| !drained.is_superset(&names(set))), "{drained:?}");
    }
    assert_doctor_judges_sets(&cluster);
}

fn assert_doctor_judges_sets(cluster: &TracedCluster) {
    assert!(finding(cluster, "set_in_one_domain").ends_with(": a (zone x)"));
    cluster.group("web", "set_label = 'own'");
    assert!(finding(cluster, "set_of_one").ends_with(": five (node-5), six (node-6)"));
    assert_mentions(&finding(cluster, "sets_unknown"), &["node-1", "has no label own"]);
    assert_refused(&cluster.run(&["rollout", "restart", "web.default"]), &["label_missing", "set_label", "node-1"]);
}

#[test]
fn zones_roll_one_after_another() {
    let [a, b, c] = ["a", "b", "c"].map(|zone| [("zone", zone), ("rack", "r1")]);
    let mut cluster = labelled(&[&b, &a, &b, &a, &c[..1]], |_| {});
    cluster.group("web", "failure_domain = 'rack'");
    let refusal = cluster.run(&["rollout", "start", "web.default", "--to", &ident("web", 2)]);
    assert_refused(&refusal, &["label_missing", "rack", "node-5"]);
    assert_mentions(&finding(&cluster, "label_missing"), &["rack", "node-5"]);

    cluster.group("web", "failure_domain = 'zone'\nbatch_per_domain = true\ndelay = '1s'");
    let plan = plan(&cluster, 2);
    assert_eq!(waves(&plan, "/domain"), json!([["a", "a"], ["b", "b"], ["c"]]));
    assert!(plan["takes_ms"].as_u64().unwrap() > 2_000, "{plan}");
    drain_awaits(&cluster, 2, "node-4 web drain");
    drain_awaits(&cluster, 4, "node-2 web drain");
    cluster.cli("node hold node-5");
    let id = cluster.start("web", 2);
    until_waiting_on(&mut cluster, &id, "other_domain");
    assert_mentions(&cluster.explain(&id), &["node-5 not known healthy in zone c"]);
    assert_eq!(cluster.trace("drain"), Vec::<String>::new());

    cluster.cli("node release node-5");
    let status = cluster.until_status(&id, "awaiting_promotion");
    assert_eq!(steps(&status, "phase"), ["queued", "succeeded", "queued", "succeeded", "queued"]);
    cluster.cli(&format!("rollout promote {id} --full"));
    let status = cluster.until_status(&id, "succeeded");
    assert_eq!(granted_order(&cluster, &id), planned_order(&plan));
    let moments = drained_over_time(&cluster, "web");
    assert!(moments.contains(&names(&[2, 4])), "{moments:?}");
    let zones = [names(&[2, 4]), names(&[1, 3]), names(&[5])];
    assert!(moments.iter().all(|drained| zones.iter().any(|zone| drained.is_subset(zone))), "{moments:?}");
    let entered = |node: usize, phase: &str| {
        let history = steps(&status, "history").swap_remove(node - 1);
        let entry = history.as_array().unwrap().iter().find(|entry| entry["phase"] == phase).unwrap();
        entry["entered_at_cluster_ms"].as_u64().unwrap()
    };
    assert!(entered(5, "granted") >= entered(1, "succeeded").max(entered(3, "succeeded")) + 1_000, "{status}");
}

fn lose(cluster: &mut TracedCluster, node: usize, version: u32) {
    cluster.agent(node).kill().unwrap();
    cluster.until_member(node, "web", version, "unknown");
}

#[test]
fn rollouts_end_without_a_node_that_is_out_and_it_catches_up_once() {
    let mut cluster = labelled(&[&[][..]; 5], |_| {});
    cluster.group("web", "max_parallel = 1\nmax_unavailable = 1\nstale_after = '500ms'");
    lose(&mut cluster, 2, 1);
    let id = cluster.start("web", 2);
    cluster.until_explained(&id, "rollcall node out node-2 --until 7d");
    let out = cluster.json("node out node-2 --until 7d --reason disk");
    let group = json!({"kind": "group", "group": "web.default", "set": null, "members": 5, "up": 4, "needed": 3});
    assert_eq!(out["remaining"], json!([group]));
    let watch = cluster.run(&["rollout", "status", &id, "--watch", "--fail-on-pause", "--timeout", "60s"]);
    assert_mentions(&done(&watch), &["succeeded, 4 of 5 done"]);
    assert_mentions(&stderr(&watch), &["node-2 was skipped because it is out"]);
    assert_mentions(&cluster.cli("group get web"), &["out node-2 until", ": disk"]);
    assert_mentions(&cluster.cli("node get node-2"), &["it does not use the budgets of web.default"]);
    assert_mentions(&cluster.cli(&format!("rollout plan web --to {}", ident("web", 2))), &["except for node-2"]);
    assert_mentions(&finding(&cluster, "node_out"), &["disk"]);

    lose(&mut cluster, 3, 2);
    assert_mentions(&cluster.cli("node out node-3"), &["Group web.default has no member to spare", "--waive-majority"]);
    assert_refused(&cluster.run(&["node", "out", "node-3"]), &["already_so"]);
    let id = cluster.start("web", 3);
    until_waiting_on(&mut cluster, &id, "out_majority");
    assert_mentions(&cluster.cli("node out node-3 --waive-majority"), &["another node is out without a waiver"]);
    assert_eq!(cluster.status(&id)["waiting_on"]["reason"], "out_majority");
    cluster.cli("node out node-2 --waive-majority");
    let status = cluster.until_status(&id, "succeeded");
    assert_eq!(json!(steps(&status, "skipped")), json!([null, "out", "out", null, null]));

    cluster.touch("trace");
    cluster.agent(2).start().unwrap();
    cluster.until_traced("node-2 web passed-undrain");
    cluster.cli("node in node-2");
    assert_refused(&cluster.run(&["node", "in", "node-2"]), &["already_so"]);
    cluster.cli("node out node-3 --until 2s");
    cluster.until("the deadline", |cluster| cluster.json("node get node-3")["out"].is_null());
    cluster.agent(3).start().unwrap();
    cluster.until_traced("node-3 web passed-undrain");
    cluster.until_status("web.default", "succeeded");
    assert_eq!(cluster.events("node_brought_in").len(), 2);
    assert_eq!(cluster.items("rollout history web").len(), 5, "three updates and two catch-ups");
    let starts: Vec<_> =
        cluster.trace("web run").iter().map(|line| line[.."node-2 web run 3".len()].to_owned()).collect();
    assert_eq!(starts, ["node-2 web run 3", "node-3 web run 3"]);
}
