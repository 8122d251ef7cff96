//! What a pipeline learns from its commands: whether a release is deployed, and which rollouts a command has caused.

mod effects;
mod rights;
mod watch;

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Output, Stdio};

use serde_json::Value;

use crate::support::done;
use crate::traced_cluster::{TracedCluster, ident};

/// A watch that hangs fails the test.
const WATCH: &str = "--watch --timeout=60s";

/// Makes `web.default` follow `stable`. `group` has further lines of that table.
fn follow_stable(cluster: &TracedCluster, group: &str, policy: &str) -> Output {
    let text = format!(
        "[group]\nname = 'web.default'\npackage = 'acme/web'\nchannel = 'stable'\n{group}\n\
         [policy]\nmin_healthy_time = '100ms'\n{policy}\n"
    );
    fs::write(cluster.path("web.toml"), text).unwrap();
    let output = run(cluster, &format!("group apply -f {}", cluster.path("web.toml").display()));
    done(&output);
    output
}

/// A group that follows `stable`, whose one node runs release 1. Releases 1 to 5 are uploaded.
fn following(mut cluster: TracedCluster, group: &str) -> TracedCluster {
    follow_stable(&cluster, group, "");
    for version in 1..=5 {
        cluster.release("web", version, "", &[]);
        cluster.cli(&store(&cluster, version));
    }
    add_node(&mut cluster);
    cluster.cli(&promote(1));
    cluster.until_status("web.default", "succeeded");
    cluster
}

/// Adds a node that fetches its releases from the peers.
fn add_node(cluster: &mut TracedCluster) {
    cluster.add_node_with(&["web"], |config| config.service[0].source.clear());
}

fn promote(version: u32) -> String {
    format!("package promote {} stable", ident("web", version))
}

fn store(cluster: &TracedCluster, version: u32) -> String {
    format!("package upload {}", cluster.path("depot").join(ident("web", version)).display())
}

fn upload(cluster: &TracedCluster, version: u32) -> String {
    format!("{} --channel stable", store(cluster, version))
}

fn run(cluster: &TracedCluster, line: &str) -> Output {
    cluster.run(&line.split(' ').collect::<Vec<_>>())
}

fn latest_id(cluster: &TracedCluster) -> String {
    cluster.status("web.default")["rollout_id"].as_str().unwrap().to_owned()
}

/// The one document that a command has printed.
fn document(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap()
}

/// A command with `--watch` that runs in the background.
struct Job(Option<Child>);

impl Job {
    /// Returns once the command has shown the state of a rollout.
    fn start(cluster: &TracedCluster, line: &str) -> Self {
        let mut command = cluster.command();
        command.args(line.split(' ')).args(WATCH.split(' ')).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut job = Self(Some(command.spawn().unwrap()));
        let stdout = job.0.as_mut().unwrap().stdout.as_mut().unwrap();
        let is_watching = BufReader::new(stdout).lines().any(|line| line.unwrap().contains("(times in UTC)"));
        assert!(is_watching, "{:?}", job.finish());
        job
    }

    fn finish(mut self) -> Output {
        self.0.take().unwrap().wait_with_output().unwrap()
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        if let Some(mut child) = self.0.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
