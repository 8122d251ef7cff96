//! `rollcall run`, observed through the hooks' trace. A patch needs machines, so the manual's tests run it.

use std::process::Output;

use serde_json::{Value, json};

use crate::support::secured::assert_refused;
use crate::support::{done, fails};
use crate::traced_cluster::{TracedCluster, assert_mentions, steps};

/// A command's body that lasts until the test creates the file `go`.
pub const AWAIT_GO: &str = "until [ -e go ]; do sleep 0.05; done";

/// The health check fails while the test's file for the node exists.
const CHECK: (&str, &str) = ("health-check", "[ ! -e $SHARED/sick-$ROLLCALL_NODE ] || exit 2");

/// Gives the cluster managed nodes that run release 1 of `web`.
pub fn with_web(mut cluster: TracedCluster, node_count: usize, policy: &str) -> TracedCluster {
    cluster.group("web", policy);
    cluster.release("web", 1, "", &[CHECK]);
    (0..node_count).for_each(|_| add_managed(&mut cluster, &["web"]));
    cluster.roll("web", 1);
    std::fs::write(cluster.path("trace"), "").unwrap();
    cluster
}

fn add_managed(cluster: &mut TracedCluster, services: &[&str]) {
    cluster.add_node_with(services, |config| config.managed = true);
}

/// Runs `body` in the test's folder, after it has traced `NODE web command`.
pub fn run(cluster: &TracedCluster, options: &str, body: &str) -> Output {
    let script = format!("cd '{}'; echo $ROLLCALL_NODE web command >> trace; {body}", cluster.peers.path().display());
    let options: Vec<_> = options.split_whitespace().collect();
    cluster.run(&[&["run", "--yes"], &options[..], &["--", "sh", "-c", &script]].concat())
}

/// Like [`run`], without the watch. Returns the id.
pub fn start(cluster: &TracedCluster, options: &str, body: &str) -> String {
    let started = document(&run(cluster, &format!("--no-watch -o json {options}"), body));
    started["rollout"]["rollout_id"].as_str().unwrap().to_owned()
}

fn document(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))
}

/// The trace without health checks, as `NODE HOOK`.
pub fn turns(cluster: &TracedCluster) -> Vec<String> {
    let lines = cluster.trace(" web ").into_iter().filter(|line| !line.contains("health-check"));
    lines.map(|line| line.replace(" web", "").split(' ').take(2).collect::<Vec<_>>().join(" ")).collect()
}

pub fn in_turn(nodes: &[usize], hooks: &[&str]) -> Vec<String> {
    nodes.iter().flat_map(|node| hooks.iter().map(move |hook| format!("node-{node} {hook}"))).collect()
}

pub fn until_undrained(cluster: &mut TracedCluster) {
    cluster.until("all turns are over", |cluster| {
        cluster.items("node list").iter().all(|node| node["disruption_open"] == false)
    });
}

#[test]
fn run_takes_one_turn_on_each_machine_within_the_budget() {
    let mut cluster = with_web(TracedCluster::new(), 3, "");
    let text = done(&run(&cluster, "--parallel 3", r"printf 'on %s \033[2J\n' $ROLLCALL_NODE; echo warning >&2"));
    until_undrained(&mut cluster);
    assert_eq!(turns(&cluster), in_turn(&[1, 2, 3], &["drain", "command", "undrain"]));
    for node in ["node-1", "node-2", "node-3"] {
        assert_eq!(text.matches(&format!("\n{node}  on {node} \\x1b[2J\n{node}  warning\n")).count(), 1, "{text}");
    }
    assert_mentions(&text, &["node-2 succeeded (2/3)", "node-1, node-2, node-3: done: exit code 0"]);
    let id = cluster.items("rollout list")[0]["rollout_id"].as_str().unwrap().to_owned();
    assert_eq!(cluster.cli(&format!("logs {id} node-2")), "node-2  on node-2 \\x1b[2J\nnode-2  warning\n");
    assert_mentions(&cluster.cli("audit"), &["echo warning"]);

    std::fs::write(cluster.path("trace"), "").unwrap();
    done(&run(&cluster, "--group web --restart --nodes node-2", "true"));
    until_undrained(&mut cluster);
    assert_eq!(turns(&cluster), in_turn(&[2], &["drain", "command", "pre-stop", "init", "run", "undrain"]));

    let arguments = ["", "a  b", "$HOME", "*", "ü"];
    let line = [&["run", "--yes", "-o", "json", "--nodes", "node-1", "--", "printf", "[%s]"], &arguments[..]].concat();
    assert_eq!(document(&cluster.run(&line))["output"][0]["text"], "[][a  b][$HOME][*][ü]");
}

#[test]
fn service_keeps_running_if_its_preflight_refuses_what_the_command_has_written() {
    let mut cluster = with_web(TracedCluster::new(), 1, "");
    let preflight = format!("[ ! -e '{}' ] || {{ echo bad line; exit 1; }}", cluster.path("broken").display());
    cluster.release("web", 2, "", &[CHECK, ("preflight", &preflight)]);
    cluster.roll("web", 2);
    std::fs::write(cluster.path("trace"), "").unwrap();
    let failed = run(&cluster, "--group web --restart", "touch broken");
    assert_eq!(failed.status.code(), Some(1));
    assert_mentions(&String::from_utf8_lossy(&failed.stdout), &["bad line", "node-1: failed: restart failed"]);
    until_undrained(&mut cluster);
    assert_eq!(turns(&cluster), in_turn(&[1], &["drain", "command", "preflight", "undrain"]));
}

#[test]
fn command_runs_once_through_a_killed_agent_and_leader_and_not_on_a_late_node() {
    let mut cluster = with_web(TracedCluster::with_peers(3), 2, "");
    let id = start(&cluster, "", &format!("{AWAIT_GO}; echo over"));
    cluster.until_traced("node-1 web command");
    cluster.restart_agent(1);
    let leader = cluster.leader();
    cluster.peers.machines[leader].kill();
    cluster.leader();
    add_managed(&mut cluster, &[]);
    cluster.touch("go");
    let status = cluster.until_status(&id, "succeeded");
    assert_eq!(cluster.trace("command"), ["node-1 web command", "node-2 web command"]);
    assert_eq!(steps(&status, "node_name"), ["node-1", "node-2"]);
    assert_eq!(cluster.cli(&format!("logs {id} node-1")), "node-1  over\n");
}

#[test]
fn service_that_is_killed_in_a_restart_pauses_the_run_after_one_machine() {
    let mut cluster = with_web(TracedCluster::new(), 2, "");
    let hooks = [("run", "trap '' TERM; touch up; exec sleep 1000"), ("health-check", "test -e up")];
    cluster.release("web", 2, "[service]\nstop_timeout = '200ms'", &hooks);
    cluster.roll("web", 2);
    let output = run(&cluster, "--group web --restart -o json", "true");
    assert_mentions(&fails(&output, 1), &["service_killed", "node-1"]);
    let paused = &document(&output)["rollout"];
    assert_eq!(steps(paused, "service_killed"), [true, false]);
    assert_eq!(cluster.trace("command"), ["node-1 web command"]);
}

#[test]
fn run_now_reaches_a_group_that_is_down_and_a_machine_in_its_turn() {
    let mut cluster = with_web(TracedCluster::new(), 3, "");
    let in_turn = start(&cluster, "--nodes node-1", AWAIT_GO);
    cluster.until_traced("node-1 web command");
    for node in [2, 3] {
        cluster.touch(&format!("sick-node-{node}"));
        cluster.until_member(node, "web", 1, "critical");
    }
    std::fs::write(cluster.path("trace"), "").unwrap();

    // No command ends before all three have started.
    let together = "until [ $(grep -c command trace) = 3 ]; do sleep 0.05; done; echo up";
    let text = done(&run(&cluster, "--now", together));
    let mut lines: Vec<&str> = text.lines().collect();
    lines.sort_unstable();
    assert_eq!(lines, ["node-1  up", "node-2  up", "node-3  up"]);
    assert_eq!(turns(&cluster).len(), 3, "no hook may run: {:?}", turns(&cluster));
    assert_mentions(&cluster.cli("audit"), &["without a turn"]);

    cluster.cli("node hold node-3");
    let failed = run(&cluster, "--now --parallel 1", "[ $ROLLCALL_NODE = node-2 ]");
    assert_mentions(&fails(&failed, 1), &["node-1: failed: exit code 1", "node-2: done", "node-3: not run: held"]);
    cluster.touch("go");
    cluster.until_status(&in_turn, "succeeded");
}

#[test]
fn unknown_outcome_pauses_and_only_a_retry_repeats_the_command() {
    let mut cluster = with_web(TracedCluster::new(), 2, "");
    let id = start(&cluster, "", AWAIT_GO);
    cluster.until_traced("node-1 web command");
    cluster.agent(1).cut_power().unwrap();
    cluster.agent(1).start().unwrap();
    let status = cluster.until_status(&id, "paused");
    assert_eq!(steps(&status, "failure")[0]["reason"], "unknown_outcome");
    cluster.touch("go");
    until_undrained(&mut cluster);
    assert_refused(&cluster.run(&["rollout", "resume", &id]), &["retry"]);
    assert_eq!(cluster.trace("command"), ["node-1 web command"]);

    cluster.cli(&format!("rollout retry {id} --watch --fail-on-pause"));
    assert_eq!(cluster.trace("command"), ["node-1 web command", "node-1 web command", "node-2 web command"]);
}

#[test]
fn failed_loud_and_endless_commands_end_with_a_bounded_answer() {
    let mut cluster = with_web(TracedCluster::new(), 2, "");
    let stop = |cluster: &mut TracedCluster, ended: &Value| {
        cluster.cli(&format!("rollout abort {}", ended["rollout"]["rollout_id"].as_str().unwrap()));
        until_undrained(cluster);
    };
    let output = run(&cluster, "-o json", "seq 3000000; exit 7");
    assert_mentions(&fails(&output, 1), &["node-1: command failed while running", "node-1: lines are left out"]);
    let loud = document(&output);
    assert_eq!(steps(&loud["rollout"], "machine")[0]["exit_code"], 7);
    let lines: Vec<_> = loud["output"].as_array().unwrap().iter().filter(|entry| entry["kind"] == "line").collect();
    assert_eq!((lines.len(), &lines.last().unwrap()["text"]), (2_000, &json!("3000000")));
    stop(&mut cluster, &loud);

    let endless = document(&run(&cluster, "-o json --timeout 1s", "sleep 1000 & echo $! > pid; wait"));
    assert_eq!(steps(&endless["rollout"], "failure")[0]["reason"], "command_timeout");
    let child = format!("/proc/{}/cwd", std::fs::read_to_string(cluster.path("pid")).unwrap().trim());
    cluster.until("the command's child is gone", |_| !std::path::Path::new(&child).exists());
    stop(&mut cluster, &endless);
    assert_eq!(turns(&cluster), in_turn(&[1, 1], &["drain", "command", "undrain"]));

    let missing = cluster.run(&["run", "--yes", "--", "no-such-program"]);
    assert_mentions(&fails(&missing, 1), &["node-1: command failed", "no-such-program"]);
}

#[test]
fn run_names_the_machines_that_it_cannot_reach() {
    let mut cluster = with_web(TracedCluster::new(), 1, "");
    cluster.add_node(&[]);
    assert_refused(&run(&cluster, "--nodes node-1,db-*", "true"), &["db-*"]);
    assert_refused(&run(&cluster, "--label zone=a", "true"), &["no node"]);
    assert_refused(&run(&cluster, "--nodes node-2", "true"), &["node-2: not run: not managed"]);
    assert_mentions(&done(&run(&cluster, "--dry-run", "true")), &["node-1: web.default: drained and verified"]);
    assert_eq!(cluster.items("rollout list").len(), 1);

    assert_mentions(&fails(&run(&cluster, "", "true"), 1), &["has missed node-2"]);
    assert_eq!(cluster.trace("command"), ["node-1 web command"]);
}

#[test]
fn run_waits_for_its_approval_and_for_the_end_of_a_freeze() {
    let mut cluster = with_web(TracedCluster::new(), 1, "");
    cluster.group("web", "approval_required = true");
    let freeze = cluster.json("freeze create --reason audit")["freeze_id"].as_str().unwrap().to_owned();
    assert_mentions(&done(&run(&cluster, "--dry-run", "true")), &["approved it for web.default"]);
    let id = start(&cluster, "", "echo to be approved");
    let shown = ["awaiting approval", "echo to be approved", "web.default: drained and verified"];
    assert_mentions(&cluster.cli(&format!("rollout status {id}")), &shown);
    assert_refused(&cluster.run(&["rollout", "approve", &id]), &["approval_by_same_person"]);

    cluster.cli(&format!("rollout approve {id} --actor ben"));
    cluster.until_explained(&id, "until it is lifted: audit");
    assert_eq!(turns(&cluster), [""; 0]);
    cluster.cli(&format!("freeze lift {freeze}"));
    cluster.until_status(&id, "succeeded");
    assert_eq!(cluster.trace("command").len(), 1);
}

#[test]
fn run_and_its_output_need_operator_and_publisher_for_the_whole_machine() {
    let mut cluster = with_web(TracedCluster::secure(), 1, "");
    add_managed(&mut cluster, &[]);
    let key = |name: &str, rights: &str| {
        cluster.cli(&format!("key create {name} --role {rights} --out {}", cluster.path(name).display()));
        format!("--key {}", cluster.path(name).display())
    };
    let (timer, team) = (key("timer", "operator,patcher"), key("team", "operator,publisher --groups web.*"));
    let other = key("other", "operator,publisher --groups db.*");
    assert_refused(&run(&cluster, &format!("{timer} --nodes node-1"), "true"), &["publisher"]);
    assert_refused(&run(&cluster, &format!("{other} --nodes node-1"), "true"), &["web.default"]);
    assert_refused(&run(&cluster, &format!("{team} --nodes node-2"), "true"), &["admin"]);
    assert_eq!(turns(&cluster), [""; 0]);

    let ran = document(&run(&cluster, &format!("{team} --group web -o json"), "echo private"));
    assert_eq!(ran["output"][0]["text"], "private");
    let id = ran["rollout"]["rollout_id"].as_str().unwrap();
    for key in [timer, other] {
        let line = format!("{key} logs {id}");
        assert_refused(&cluster.run(&line.split(' ').collect::<Vec<_>>()), &["refused"]);
    }
}

#[test]
fn hash_of_a_script_is_in_json_and_in_no_headline() {
    let cluster = with_web(TracedCluster::new(), 1, "");
    let script = cluster.path("fix.sh");
    std::fs::write(&script, "exit 3\n").unwrap();
    let ended = document(&cluster.run(&["run", "--yes", "-o", "json", "--script", script.to_str().unwrap()]));
    assert_mentions(ended["rollout"]["task"]["summary"].as_str().unwrap(), &["script fix.sh (BLAKE3 "]);
    let status = String::from_utf8(cluster.run(&["status"]).stdout).unwrap();
    assert_mentions(&status, &["(script fix.sh) is paused"]);
    assert!(!status.contains("BLAKE3"), "{status}");
}

#[test]
fn stop_of_a_failed_run_and_status_name_what_is_left() {
    let mut cluster = with_web(TracedCluster::new(), 3, "");
    assert_mentions(&fails(&run(&cluster, "--group web", "exit 3"), 1), &["is paused: step_failed"]);
    let id = cluster.items("rollout list")[0]["rollout_id"].as_str().unwrap().to_owned();
    assert_mentions(&fails(&cluster.run(&["rollout", "stop", "web"]), 1), &[&format!("active now: {id}")]);
    let stopped = String::from_utf8(cluster.run(&["rollout", "stop", &id]).stderr).unwrap();
    assert_mentions(&stopped, &["repair what the failed run has left on node-1"]);
    cluster.touch("sick-node-2");
    cluster.until("status names the group", |cluster| {
        cluster.cli("status").contains("web.default has 1 unhealthy member")
    });
}
