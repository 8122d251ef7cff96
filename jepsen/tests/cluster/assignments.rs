//! Groups that assign their members, and `rollcall deploy`, through the real programs.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Output, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rollcall_jepsen::agent::{Agent, AgentConfig};
use rollcall_tls::InvitationKind;
use serde_json::{Value, json};

use crate::support::secured::assert_refused;
use crate::support::{done, eventually, fails, stderr};
use crate::traced_cluster::{TracedCluster, assert_mentions, ident};

/// Writes release `version` of `app`, and returns its folder.
fn release(cluster: &TracedCluster, version: u32, hooks: &[(&str, &str)]) -> String {
    cluster.release("app", version, "", hooks);
    cluster.path("depot").join(ident("app", version)).display().to_string()
}

fn deploy(cluster: &TracedCluster, folder: &str, options: &str) -> Output {
    cluster.run(&[vec!["deploy", "app", folder], options.split_whitespace().collect()].concat())
}

fn json_of(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {}", stderr(output)))
}

fn apply_members(cluster: &TracedCluster, members: &str) -> Output {
    let file = cluster.path("members.toml");
    fs::write(&file, format!("[group]\nname = 'app.default'\npackage = 'acme/app'\n[members]\n{members}\n")).unwrap();
    cluster.run(&["group", "apply", "-f", file.to_str().unwrap()])
}

/// The members of `app`, each with the pid of its service.
fn members(cluster: &TracedCluster) -> Vec<(String, Option<u64>)> {
    let group = json_of(&cluster.run(&["group", "get", "app.default", "-o", "json"]));
    let members = group["members"].as_array().unwrap().iter();
    members.map(|it| (it["node_name"].as_str().unwrap().to_owned(), it["instance"]["pid"].as_u64())).collect()
}

fn await_members(cluster: &TracedCluster, names: &[&str]) {
    eventually("the members", || members(cluster).iter().map(|member| &member.0).eq(names).then_some(()));
}

/// Joins and starts an agent without services. Returns it with what `join` said.
fn join(cluster: &TracedCluster, name: &str, invitation_options: &[&str], join_options: &[&str]) -> (Agent, String) {
    let config = AgentConfig {
        name: name.to_owned(),
        endpoints: vec![cluster.peers.endpoints()],
        machine_id: Some(name.to_owned()),
        ..AgentConfig::default()
    };
    let mut agent = Agent::create(cluster.path(name), cluster.peers.programs.node.clone(), config).unwrap();
    let invitation = cluster.peers.invite(0, InvitationKind::Node, invitation_options);
    let joined = agent.command().as_std_mut().arg("join").args(join_options).env("ROLLCALL_JOIN", invitation).output();
    let joined = joined.unwrap();
    done(&joined);
    agent.start().unwrap();
    cluster.peers.await_session(0, name, 0);
    (agent, stderr(&joined))
}

#[test]
fn deploy_creates_the_group_and_changes_nothing_when_repeated() {
    let mut cluster = TracedCluster::secure();
    (0..2).for_each(|_| cluster.add_node(&[]));
    let first = release(&cluster, 1, &[]);
    assert_mentions(&fails(&deploy(&cluster, &first, "--yes"), 2), &["there is no group app.default", "--nodes"]);
    assert_refused(
        &deploy(&cluster, &first, "--nodes node-1,web-* --yes"),
        &["no node has a name that matches 'web-*'"],
    );
    assert_mentions(&fails(&deploy(&cluster, &first, "--nodes node-[1-2]"), 2), &["--yes"]);
    let dry_run = json_of(&deploy(&cluster, &first, "--nodes node-[1-2] --dry-run -o json"));
    assert_eq!([&dry_run["created"], &dry_run["new_nodes"]], [&json!(true), &json!(["node-1", "node-2"])]);
    assert!(cluster.items("group list").is_empty() && cluster.items("package list --stored").is_empty());

    let started = json_of(&deploy(&cluster, &first, "--nodes node-[1-2] --yes --no-watch -o json"));
    assert_eq!(started["rollout"]["steps"].as_array().unwrap().len(), 2, "{started}");
    cluster.group("app", "");
    let watched = json_of(&deploy(&cluster, &first, "--nodes node-[1-2] --yes -o json"));
    assert_eq!(watched["changed"], false);
    cluster.until_status("app.default", "succeeded");
    let revision = || cluster.json("group list")["revision"].clone();
    let (before, running) = (revision(), members(&cluster));
    assert_mentions(&done(&deploy(&cluster, &first, "--nodes node-[1-2]")), &["already runs"]);
    assert_eq!((revision(), members(&cluster)), (before, running));

    // CI repeats the same command with a key that may not assign.
    let key = cluster.path("ci.key").display().to_string();
    cluster.cli(&format!("key create ci --role publisher,operator --groups app.* --out {key}"));
    let second = json_of(&deploy(
        &cluster,
        &release(&cluster, 2, &[]),
        &format!("--nodes node-[1-2] --yes -o json --key {key}"),
    ));
    assert_eq!([&second["rollout"]["status"], &second["target"]], [&json!("succeeded"), &json!(ident("app", 2))]);
    assert_refused(&deploy(&cluster, &first, &format!("--nodes node-3 --yes --key {key}")), &["admin"]);

    let publisher = cluster.path("publisher.key").display().to_string();
    cluster.cli(&format!("key create uploads --role publisher --out {publisher}"));
    assert_refused(&deploy(&cluster, &first, &format!("--dry-run --key {publisher}")), &["role operator"]);
    assert_mentions(&cluster.cli("rollout undo app --watch"), &["succeeded"]);
    assert_mentions(&cluster.explain("app"), &["app.default"]);

    let broken = deploy(&cluster, &release(&cluster, 3, &[("install", "echo no room; exit 1")]), "--yes");
    assert_mentions(&fails(&broken, 1), &["paused", "no room"]);
}

#[test]
fn only_nodes_that_allow_it_follow_an_assignment() {
    let mut cluster = TracedCluster::secure();
    cluster.group("app", "");
    cluster.add_node(&["app"]);
    let (mut willing, said) = join(&cluster, "willing", &[], &[]);
    assert_mentions(&said, &["can assign services", "--unmanaged"]);
    let (_declining, said) = join(&cluster, "declining", &[], &["--unmanaged"]);
    assert_mentions(&said, &["accepts no assigned services"]);
    let _limited = join(&cluster, "limited", &["--groups", "db.*"], &[]);
    let folder = release(&cluster, 1, &[]);
    let causes = ["declining: it accepts no assigned services", "limited: its invitation does not allow this group"];
    assert_refused(&deploy(&cluster, &folder, "--nodes * --yes"), &causes);

    done(&apply_members(&cluster, "nodes = ['*']"));
    await_members(&cluster, &["node-1", "willing"]);
    // The node with its own [[service]] keeps its own source, which needs the same archive.
    done(&cluster.run(&["package", "upload", &folder]));
    done(&cluster.run(&["package", "download", &ident("app", 1), &format!("{folder}.tar.zst")]));
    done(&deploy(&cluster, &folder, "--yes"));
    let running = members(&cluster);
    assert_eq!(running.len(), 2);
    assert!(!cluster.path("declining/data/assignments").exists());
    assert!(cluster.peers.findings(0).contains(&"assignment_not_taken_up".to_owned()));
    let printed = cluster.cli("group get app.default --as-file");
    assert_mentions(&printed, &["[members]", "nodes = [\"*\"]"]);

    // Unassigning leaves the service running, and the node's own [[service]] stays.
    done(&apply_members(&cluster, "nodes = []"));
    await_members(&cluster, &["node-1"]);
    assert!(Path::new(&format!("/proc/{}", running[1].1.unwrap())).exists());
    done(&apply_members(&cluster, "nodes = ['willing']"));
    await_members(&cluster, &["node-1", "willing"]);
    assert_eq!(members(&cluster), running);

    // After a boot without a peer, the agent starts the assigned service.
    cluster.peers.machines[0].kill();
    willing.cut_power().unwrap();
    let starts = || fs::read_to_string(cluster.path("trace")).unwrap().matches("willing app run").count();
    let before = starts();
    willing.start().unwrap();
    eventually("the service starts", || (starts() > before).then_some(()));
}

#[test]
fn open_cluster_assigns_only_with_the_config_key_and_ctrl_c_leaves_the_rollout_running() {
    let mut cluster = TracedCluster::new();
    cluster.group("app", "");
    cluster.add_node(&[]);
    let folder = release(&cluster, 1, &[("health-check", "test -e $SHARED/healthy || exit 2")]);
    assert_refused(&deploy(&cluster, &folder, "--nodes node-1 --yes"), &["node-1: it accepts no assigned services"]);
    let config = cluster.path("node-1/agent.toml");
    fs::write(&config, format!("managed = true\n{}", fs::read_to_string(&config).unwrap())).unwrap();
    cluster.agent(1).kill().unwrap();
    eventually("the node is away", || {
        stderr(&deploy(&cluster, &folder, "--nodes node-1 --yes")).contains("not connected").then_some(())
    });
    cluster.agent(1).start().unwrap();
    cluster.until("the node is back", |cluster| cluster.items("node list")[0]["presence"] == "present");

    let mut command = Command::new(cluster.peers.programs.cli().unwrap());
    command.args(["--endpoints", &cluster.peers.endpoints(), "deploy", "app", &folder, "--nodes", "node-1", "--yes"]);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.contains("running, 0 of 1 done")), "the watch has ended");
    kill(Pid::from_raw(child.id().try_into().unwrap()), Signal::SIGINT).unwrap();
    assert_mentions(&fails(&child.wait_with_output().unwrap(), 130), &["the rollout continues"]);
    cluster.touch("healthy");
    cluster.until_status("app.default", "succeeded");

    done(&cluster.run(&["package", "upload", &release(&cluster, 2, &[])]));
    assert_mentions(
        &cluster.cli(&format!("rollout start app.default --to {} --watch", ident("app", 2))),
        &["succeeded"],
    );
}
