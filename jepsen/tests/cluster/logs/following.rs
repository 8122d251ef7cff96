//! Reads and follows logs through the peer that hosts a session, and through another one.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;

use rollcall_jepsen::procfs::{children_of, waits_in};
use serde_json::Value;

use crate::support::{PATIENCE, done, eventually, fails, rollcall, stderr};
use crate::traced_cluster::{TracedCluster, assert_mentions};

/// `rollcall logs --follow`. Nobody reads its output between two calls of [`Self::until`].
struct Follower {
    process: Child,
    lines: mpsc::Receiver<String>,
}

impl Follower {
    /// It calls the second peer, which hosts no session.
    fn start(cluster: &TracedCluster) -> Self {
        let mut command = Command::new(cluster.peers.programs.cli().unwrap());
        command.args(["--endpoints", &cluster.peers.machines[1].grpc, "-o", "json", "logs", "web", "--follow"]);
        let mut process = command.stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(process.stdout.take().unwrap());
        let (sender, lines) = mpsc::sync_channel(0);
        std::thread::spawn(move || output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
        Self { process, lines }
    }

    fn until(&self, text: &str) -> Value {
        let mut lines = std::iter::repeat_with(|| self.lines.recv_timeout(PATIENCE).expect(text));
        serde_json::from_str(&lines.find(|line| line.contains(text)).unwrap()).unwrap()
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The agent's processes that read a file with this name.
fn readers(agent: u32, file: &str) -> Vec<u32> {
    let reads_it = |pid: &u32| {
        let arguments = fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        arguments.contains("log-reader") && arguments.contains(file)
    };
    children_of(agent).into_iter().map(|pid| pid.as_raw().unsigned_abs()).filter(reads_it).collect()
}

/// Two peers, and two members on the first. Each has the file `$SHARED/NODE.log`.
fn cluster() -> TracedCluster {
    let mut cluster = TracedCluster::with_peers(2);
    let init = "echo status log_file=$SHARED/$ROLLCALL_NODE.log; echo first > $SHARED/$ROLLCALL_NODE.log";
    let run = r"printf '\033[2Jstarted\rwith password=sesame\n'; exec sleep 1000";
    let check = "until [ -s logs/run.log ]; do sleep 0.01; done";
    cluster.group("web", "");
    cluster.release("web", 1, "", &[("init", init), ("run", run), ("health-check", check)]);
    let first_peer = cluster.peers.machines[0].grpc.clone();
    for _ in 0..2 {
        cluster.add_node_with(&["web"], |config| config.endpoints = vec![first_peer.clone()]);
    }
    cluster.roll("web", 1);
    cluster
}

#[test]
fn logs_are_read_and_followed_through_any_peer() {
    let mut cluster = cluster();
    each_peer_gives_the_same_lines_as_text(&cluster);
    options_select_the_lines(&cluster);
    follower_survives_a_rotation_and_a_restart_of_the_agent(&mut cluster);
    stalled_follower_of_a_loud_service_delays_no_rollout(&mut cluster);

    cluster.agent(1).kill().unwrap();
    let output = cluster.run(&["logs", "web"]);
    assert_mentions(&fails(&output, 1), &["node-1: its agent"]);
    assert_mentions(&String::from_utf8_lossy(&output.stdout), &["node-2 node-2.log"]);
}

fn each_peer_gives_the_same_lines_as_text(cluster: &TracedCluster) {
    let of = |node| format!("{node}  run.log  \\x1b[2Jstarted\\rwith password=***\n{node}  {node}.log  first\n");
    for peer in &cluster.peers.machines {
        assert_eq!(
            done(&rollcall(&cluster.peers.programs, &peer.grpc, &["logs", "web"])),
            of("node-1") + &of("node-2")
        );
    }
}

fn options_select_the_lines(cluster: &TracedCluster) {
    let lines = "2020-01-01T00:00:00Z old\n2020-01-03T00:00:00Z newer\n2020-01-04T00:00:00Z newest\n";
    fs::write(cluster.path("node-2.log"), lines).unwrap();
    let since = cluster.run(&["logs", "web", "node-2", "--since", "2020-01-02T00:00:00Z"]);
    assert!(done(&since).contains("newer") && !done(&since).contains("old"), "{}", done(&since));
    assert_mentions(&stderr(&since), &["run.log: its lines carry no time"]);
    assert!(
        cluster
            .cli("logs web node-2 -n 1")
            .ends_with("password=***\nnode-2  node-2.log  2020-01-04T00:00:00Z newest\n")
    );
    assert_mentions(&cluster.cli("logs web node-2 --hook init --since 1h"), &["init.log -- init of acme/web"]);
    assert_mentions(&fails(&cluster.run(&["logs", "web", "node-2", "--hook", "../journal"]), 1), &["no such hook"]);
}

fn follower_survives_a_rotation_and_a_restart_of_the_agent(cluster: &mut TracedCluster) {
    let log = cluster.path("node-1.log");
    let follower = Follower::start(cluster);
    let first = follower.until("first");
    assert_eq!([&first["node_name"], &first["kind"], &first["source"]], ["node-1", "line", log.to_str().unwrap()]);
    fs::rename(&log, cluster.path("old.log")).unwrap();
    fs::write(&log, "after the rotation\n").unwrap();
    follower.until("after the rotation");

    let former_readers = readers(cluster.agent(1).id().unwrap(), ".log");
    assert_eq!(former_readers.len(), 2);
    cluster.restart_agent(1);
    follower.until("reading again");
    fs::write(cluster.path("new.log"), "after the restart\n").unwrap();
    fs::rename(cluster.path("new.log"), &log).unwrap();
    follower.until("after the restart");
    let have_ended = || former_readers.iter().all(|pid| !rollcall_jepsen::procfs::is_alive(*pid));
    eventually("the readers end with their agent", || have_ended().then_some(()));
}

fn stalled_follower_of_a_loud_service_delays_no_rollout(cluster: &mut TracedCluster) {
    let agent = cluster.agent(2).id().unwrap();
    let follower = Follower::start(cluster);
    follower.until("newest");
    // More than all buffers between the file and the follower hold.
    fs::write(cluster.path("loud.log"), format!("{}\n", "noise ".repeat(600)).repeat(10_000)).unwrap();
    fs::rename(cluster.path("loud.log"), cluster.path("node-2.log")).unwrap();
    follower.until("noise");
    let is_stalled = || readers(agent, "node-2.log").iter().any(|pid| waits_in(*pid).contains("pipe"));
    eventually("the reader waits for the follower", || is_stalled().then_some(()));

    let epoch = |cluster: &TracedCluster| cluster.json("node get node-2")["session_epoch"].as_u64().unwrap();
    let epoch_before = epoch(cluster);
    cluster.release("web", 2, "", &[]);
    cluster.roll("web", 2);
    assert_eq!(epoch(cluster), epoch_before);
    eventually("the reader still waits", || is_stalled().then_some(()));

    drop(follower);
    eventually("the agent stops reading", || readers(agent, ".log").is_empty().then_some(()));
}
