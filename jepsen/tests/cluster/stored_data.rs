//! Opens the data of each released version, from a cluster that was killed during a rollout, and finishes that rollout.
//!
//! `RECORD_DATA=FOLDER cargo test -p rollcall-jepsen --test cluster stored_rollout_of_version_0_1` records such data with the programs
//! in that folder. See `docs/internals/formats.md`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use rollcall_jepsen::agent::{Agent, AgentConfig, ServiceConfig};
use rollcall_jepsen::binaries::Binaries;
use serde_json::{Value, json};

use crate::support::{Peers, done, eventually, fails, get};

const STORED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stored");
const RELEASES: &str = include_str!("../../../scripts/releases.txt");

/// The stored membership fixes these addresses. Only the tests of this file use this part of loopback.
const PEERS: [&str; 3] = ["127.86.19.1:7400", "127.86.19.2:7400", "127.86.19.3:7400"];
const ALONE: &str = "127.86.19.4:7400";

/// Below this feature level, a peer serves nobody.
const SERVING_LEVEL: u64 = 10;

const NODES: [&str; 3] = ["web-1", "web-2", "web-3"];
const GROUP: &str = "web.default";
const FIRST: &str = "acme/web/1.0.0/20260101000000";
const SECOND: &str = "acme/web/1.1.0/20260201000000";

/// Commands whose output is recorded, by file name.
const QUERIES: [(&str, &[&str]); 3] = [
    ("group", &["group", "get", GROUP]),
    ("events", &["events", "--limit", "1000"]),
    ("status", &["rollout", "status", GROUP]),
];

#[test]
fn stored_rollout_of_version_0_1_0_continues() {
    if let Some(programs) = std::env::var_os("RECORD_DATA") {
        return record(Binaries::in_folder(Path::new(&programs)).unwrap());
    }
    expect_stored_rollout_to_continue("0.1.0", start_all);
}

#[test]
fn stored_rollout_of_each_later_version_continues() {
    released_versions().skip(1).for_each(|version| expect_stored_rollout_to_continue(version, start_all));
}

#[test]
fn stored_rollout_of_each_version_continues_with_a_dead_peer() {
    released_versions().for_each(|version| expect_stored_rollout_to_continue(version, replace_dead_peer));
}

#[test]
fn stored_rollout_of_each_version_continues_from_logs_of_unequal_length() {
    released_versions().for_each(|version| expect_stored_rollout_to_continue(version, start_with_a_short_log));
}

fn start_all(peers: &mut Peers) {
    (0..PEERS.len()).for_each(|index| peers.start(index));
}

/// The third peer never returns, so it holds the level back until it is removed.
fn replace_dead_peer(peers: &mut Peers) {
    peers.start(0);
    peers.start(1);
    let status = await_two_upgraded_peers(peers);
    if status["feature_level"].as_u64().unwrap() < SERVING_LEVEL {
        expect_standstill(peers, &status);
    } else {
        assert_eq!(status["condition"], "serving");
    }
    let dead = status["peers"].as_array().unwrap().iter().find(|peer| peer["address"] == PEERS[2]).unwrap();
    done(&peers.rollcall(&["--timeout", "60s", "cluster", "remove-peer", dead["peer_id"].as_str().unwrap()]));
    peers.await_leader();
    peers.machines[2].lose_disk();
    peers.start(2);
    done(&peers.rollcall(&["--timeout", "60s", "cluster", "add-peer", PEERS[2]]));
}

/// The third peer has lost the end of its log. It must get those old entries again before a majority can write.
fn start_with_a_short_log(peers: &mut Peers) {
    let files = fs::read_dir(peers.machines[2].dir.join("log")).unwrap().map(|file| file.unwrap().path());
    let newest = files.filter(|file| file.extension().is_some_and(|extension| extension == "wal")).max().unwrap();
    let bytes = fs::read(&newest).unwrap();
    let written = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    fs::write(&newest, &bytes[..written * 2 / 3]).unwrap();
    peers.start(2);
    let short = local_status(peers)["revision"].as_u64().unwrap();
    let recorded: Value = serde_json::from_slice(&fs::read(peers.path().join("group.json")).unwrap()).unwrap();
    assert!(short < recorded["revision"].as_u64().unwrap(), "the log still reaches {short}");
    peers.start(0);
    await_two_upgraded_peers(peers);
    peers.start(1);
}

/// The status of the first peer that answers, whatever its condition.
fn local_status(peers: &Peers) -> Value {
    eventually("a peer answers", || {
        serde_json::from_slice(&peers.rollcall(&["-o", "json", "cluster", "status"]).stdout).ok()
    })
}

/// Returns the status once the log says that two peers know today's level.
fn await_two_upgraded_peers(peers: &Peers) -> Value {
    eventually("two peers have logged their level", || {
        let status = local_status(peers);
        let upgraded = status["peers"].as_array()?.iter().filter(|peer| peer["feature_level"] == todays_level(peers));
        (status["condition"] != "no_leader" && upgraded.count() == 2).then_some(status)
    })
}

fn todays_level(peers: &Peers) -> u64 {
    peers.ask(&["version"])["feature_level"].as_u64().unwrap()
}

/// A cluster below the serving level refuses calls with the remedy. Its log and its clock stand still, although the stored
/// rollout has deadlines, and its agents are gone.
fn expect_standstill(peers: &Peers, before: &Value) {
    assert_eq!(before["condition"], "upgrading");
    assert!(fails(&peers.rollcall(&["cluster", "status"]), 1).contains("rollcall cluster remove-peer"));
    for call in [&["--timeout", "3s", "group", "list", "--stale"][..], &["--timeout", "5s", "channel", "create", "new"]]
    {
        let refusal = fails(&peers.rollcall(call), 4);
        assert!(refusal.contains("this needs level 10"), "{refusal}");
    }
    assert!(get(&peers.machines[0], "/readyz").starts_with("HTTP/1.0 503"));
    for machine in &peers.machines[..2] {
        let metrics = get(machine, "/metrics");
        assert!(metrics.contains("\nrollcall_is_leader 0\n") && !metrics.contains(GROUP), "{metrics}");
    }
    let after = local_status(peers);
    assert_eq!(after["now_at_cluster_ms"], before["now_at_cluster_ms"], "{after}");
    assert!(after["now_at_cluster_ms"].is_u64(), "{after}");
}

/// The oldest comes first.
fn released_versions() -> impl Iterator<Item = &'static str> {
    RELEASES.lines().filter(|row| !row.starts_with('#')).filter_map(|row| row.split_whitespace().next())
}

fn expect_stored_rollout_to_continue(version: &str, start_peers: fn(&mut Peers)) {
    println!("version {version}");
    let (_addresses, mut peers) = stored_peers(version);
    start_peers(&mut peers);
    let recorded = |name: &str| -> Value {
        serde_json::from_slice(&fs::read(peers.path().join(format!("{name}.json"))).unwrap()).unwrap()
    };
    let [group, events, status] = QUERIES.map(|(name, _)| recorded(name));
    await_todays_level(&peers);
    assert_same_policy(&group, &peers.ask(&["group", "get", GROUP]));
    assert_begins_with(&peers.ask(&["events", "--limit", "1000"]), &events);
    let id = status["rollout_id"].as_str().unwrap();
    assert_eq!(peers.ask(&["rollout", "status", GROUP])["rollout_id"], id);

    let named = old_agents(&peers);
    let is_supported = released_versions().last() == Some(version);
    assert_eq!(named.is_some_and(|text| text.contains("web-1, web-2, web-3")), !is_supported);

    // web-2 had finished `install` and was running `init`.
    let _agents = NODES.map(|name| {
        fs::write(service_data(peers.path(), name).join("go"), "").unwrap();
        start_agent(&peers, name)
    });
    eventually("the rollout ends", || {
        let status = peers.ask(&["rollout", "status", id]);
        if status["status"] == "paused" {
            // The updated service on web-1 was killed too, and is down when its agent reconnects.
            assert_eq!(status["pause_causes"], json!(["member_unhealthy"]));
            eventually("web-1 recovers", || peers.rollcall(&["rollout", "resume", id]).status.success().then_some(()));
        }
        (status["status"] == "succeeded").then_some(())
    });
    for name in NODES {
        let installs = fs::read_to_string(service_data(peers.path(), name).join("installs")).unwrap();
        assert_eq!(installs, format!("{FIRST}\n{SECOND}\n"), "{name}");
    }
    assert_eq!(peers.ask(&["audit", "--verify"])["verified"], true);
    // A group from before feature level 2 keeps its behaviour.
    let kill_action = if version == "0.1.0" { "continue" } else { "pause" };
    assert_eq!(peers.ask(&["group", "get", GROUP])["policy"]["kill_action"], kill_action);
    assert_eq!(old_agents(&peers), None);
}

fn await_todays_level(peers: &Peers) {
    peers.await_leader();
    let level = todays_level(peers);
    eventually("the cluster has today's level", || (peers.status()["feature_level"] == level).then_some(()));
}

/// What `doctor` says about agents that are too old.
fn old_agents(peers: &Peers) -> Option<String> {
    let diagnosis: Value = serde_json::from_slice(&peers.rollcall(&["-o", "json", "doctor"]).stdout).unwrap();
    let findings = diagnosis["findings"].as_array().unwrap();
    findings.iter().find(|finding| finding["check"] == "agent_too_old").map(Value::to_string)
}

/// The stored peers, switched off. The folder's lock keeps other tests off their addresses.
fn stored_peers(version: &str) -> (fs::File, Peers) {
    let addresses = fs::File::open(STORED).unwrap();
    addresses.lock().unwrap();
    let peers = Peers::placed(Binaries::find().unwrap(), &PEERS);
    unpack(version, &peers);
    (addresses, peers)
}

fn unpack(version: &str, peers: &Peers) {
    run(Command::new("tar").arg("-xzf").arg(format!("{STORED}/{version}.tar.gz")).arg("-C").arg(peers.path()));
}

#[test]
fn a_snapshot_that_each_version_saved_is_restored() {
    released_versions().for_each(expect_snapshot_to_be_restored);
}

fn expect_snapshot_to_be_restored(version: &str) {
    let mut peers = Peers::placed(Binaries::find().unwrap(), &[ALONE]);
    unpack(version, &peers);
    let group: Value = serde_json::from_slice(&fs::read(peers.path().join("group.json")).unwrap()).unwrap();
    fs::remove_dir_all(&peers.machines[0].dir).unwrap();
    restore(&peers, 0);
    peers.start(0);
    await_todays_level(&peers);
    assert_same_policy(&group, &peers.ask(&["group", "get", GROUP]));
}

#[test]
fn one_peer_of_each_version_is_recovered() {
    for version in released_versions() {
        let (_addresses, mut peers) = stored_peers(version);
        let group: Value = serde_json::from_slice(&fs::read(peers.path().join("group.json")).unwrap()).unwrap();
        let mut recover = Command::new(&peers.programs.coordinator);
        run(recover.args(["cluster", "recover", "--force", "--data-dir"]).arg(&peers.machines[1].dir));
        peers.start(1);
        await_todays_level(&peers);
        assert_same_policy(&group, &peers.ask(&["group", "get", GROUP]));
    }
}

/// Ignores keys that later releases added.
fn assert_same_policy(before: &Value, now: &Value) {
    for key in ["package", "target", "windows"] {
        assert_eq!(now[key], before[key], "{key}");
    }
    for (key, value) in before["policy"].as_object().unwrap() {
        assert_eq!(now["policy"][key], *value, "{key}");
    }
}

fn assert_begins_with(now: &Value, before: &Value) {
    let kinds = |events: &Value| -> Vec<(Value, Value)> {
        let events = events["items"].as_array().unwrap();
        events.iter().map(|event| (event["revision"].clone(), event["kind"].clone())).collect()
    };
    let (now, before) = (kinds(now), kinds(before));
    assert!(before.len() > 20 && now.starts_with(&before), "{before:?}\n{now:?}");
}

fn service_data(folder: &Path, name: &str) -> PathBuf {
    folder.join(name).join("data/svc").join(GROUP).join("data")
}

fn start_agent(peers: &Peers, name: &str) -> Agent {
    let service = ServiceConfig {
        group: GROUP.to_owned(),
        source: format!("dir:{}", peers.path().join("depot").display()),
        health_check_interval: "1s".to_owned(),
        config: BTreeMap::new(),
    };
    let config = AgentConfig {
        name: name.to_owned(),
        endpoints: PEERS.map(str::to_owned).to_vec(),
        service: vec![service],
        ..AgentConfig::default()
    };
    let mut agent = Agent::create(peers.path().join(name), peers.programs.node.clone(), config).unwrap();
    agent.start().unwrap();
    agent
}

/// Restores the saved snapshot as a cluster of one peer.
fn restore(peers: &Peers, index: usize) {
    let Binaries { coordinator, .. } = &peers.programs;
    let machine = &peers.machines[index];
    let mut command = Command::new(coordinator);
    command.args(["snapshot", "restore"]).arg(peers.path().join("saved.snapshot")).arg("--data-dir").arg(&machine.dir);
    run(command.args(["--advertise", &machine.grpc]));
}

fn run(command: &mut Command) {
    done(&command.output().unwrap());
}

/// Records three peers with snapshot and log, three agents, and a rollout whose second step has installed its release.
fn record(programs: Binaries) {
    let mut peers = Peers::placed(programs, &PEERS);
    let folder = peers.path().to_owned();
    peers.start(0);
    let first = |arguments: &[&str]| done(&crate::support::rollcall(&peers.programs, PEERS[0], arguments));
    first(&["--timeout", "60s", "cluster", "init"]);
    let file = folder.join("group.toml");
    let text = format!(
        "[group]\nname = \"{GROUP}\"\npackage = \"acme/web\"\nchannel = \"stable\"\n[policy]\nmin_healthy_time = \"500ms\"\n\
         stale_after = \"2s\"\nlost_after = \"30s\"\n[[window]]\ndays = [\"mon\", \"tue\", \"wed\", \"thu\", \"fri\", \"sat\", \
         \"sun\"]\nstart_time = \"00:00\"\nlength = \"24h\"\ntime_zone = \"Europe/Berlin\"\n"
    );
    fs::write(&file, text).unwrap();
    first(&["group", "apply", "-f", file.to_str().unwrap()]);
    let saved = folder.join("saved.snapshot");
    first(&["snapshot", "save", saved.to_str().unwrap()]);

    // New peers receive a snapshot only if the leader's log has been truncated.
    peers.machines[0].stop();
    peers.machines[0].lose_disk();
    restore(&peers, 0);
    peers.start(0);
    peers.start(1);
    peers.start(2);
    let first = |arguments: &[&str]| done(&crate::support::rollcall(&peers.programs, PEERS[0], arguments));
    for address in &PEERS[1..] {
        first(&["--timeout", "60s", "cluster", "add-peer", address]);
    }
    peers.await_leader();
    let freezes = peers.ask(&["freeze", "list"]);
    first(&["freeze", "lift", freezes["items"][0]["freeze_id"].as_str().unwrap()]);

    for (ident, init) in [(FIRST, ""), (SECOND, "while [ ! -e \"$ROLLCALL_DATA_DIR/go\" ]; do sleep 0.05; done\n")] {
        let install = "echo \"$ROLLCALL_PKG_IDENT\" >> \"$ROLLCALL_DATA_DIR/installs\"\n";
        let hooks = folder.join("depot").join(ident).join("hooks");
        fs::create_dir_all(&hooks).unwrap();
        fs::write(folder.join("depot").join(ident).join("rollcall.toml"), format!("ident = \"{ident}\"\n")).unwrap();
        for (hook, text) in
            [("run", "exec sleep infinity\n"), ("health-check", ""), ("install", install), ("init", init)]
        {
            fs::write(hooks.join(hook), format!("#!/bin/sh\n{text}")).unwrap();
            run(Command::new("chmod").arg("+x").arg(hooks.join(hook)));
        }
    }
    let mut agents = NODES.map(|name| start_agent(&peers, name));
    let status = || peers.ask(&["rollout", "status", GROUP]);
    eventually("all nodes join", || {
        (peers.ask(&["node", "list"])["items"].as_array()?.len() == NODES.len()).then_some(())
    });
    first(&["package", "promote", FIRST, "stable"]);
    eventually("the first release", || (status()["status"] == "succeeded").then_some(()));
    fs::write(service_data(&folder, NODES[0]).join("go"), "").unwrap();
    first(&["package", "promote", SECOND, "stable"]);
    eventually("the open step", || {
        let status = status();
        let steps = status["steps"].as_array()?;
        steps.iter().any(|step| step["node_name"] == NODES[1] && step["phase"] == "starting").then_some(())
    });
    fs::remove_file(&saved).unwrap();
    first(&["snapshot", "save", saved.to_str().unwrap()]);
    for (name, question) in QUERIES {
        fs::write(folder.join(format!("{name}.json")), serde_json::to_vec(&peers.ask(question)).unwrap()).unwrap();
    }
    for agent in &mut agents {
        agent.cut_power().unwrap();
    }
    peers.machines.iter_mut().for_each(crate::support::PeerMachine::kill);
    let archive = Path::new(STORED).join("new.tar.gz");
    run(Command::new("tar")
        .arg("-czf")
        .arg(&archive)
        .args(["--numeric-owner", "--no-wildcards-match-slash", "--exclude=./*/log", "--exclude=./*/agent.toml", "-C"])
        .arg(&folder)
        .arg("."));
    println!("{}", archive.display());
}
