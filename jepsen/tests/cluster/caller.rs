//! Runs `rollcall-node lock` on a node of a [`TracedCluster`].

use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;

use crate::support::eventually;
use crate::traced_cluster::TracedCluster;

/// A `rollcall-node lock` whose command is a shell script. A script that reads its input runs until the test closes it.
pub struct Caller {
    pub process: Child,
    messages: tempfile::NamedTempFile,
}

impl Caller {
    pub fn start(cluster: &TracedCluster, node: usize, options: &[&str], script: &str) -> Self {
        let script =
            format!("echo node-{node} lock begins >> trace; trap 'echo node-{node} lock ends >> trace' EXIT; {script}");
        Self::of_command(cluster, node, options, &["sh", "-c", &script])
    }

    pub fn of_command(cluster: &TracedCluster, node: usize, options: &[&str], command: &[&str]) -> Self {
        let messages = tempfile::NamedTempFile::new().unwrap();
        let process = Command::new(&cluster.peers.programs.node)
            .arg("lock")
            .args(options)
            .arg("--")
            .args(command)
            .process_group(0)
            .env("ROLLCALL_CONFIG", format!("node-{node}/agent.toml"))
            .env("PROGRAM", &cluster.peers.programs.node)
            .current_dir(cluster.path(""))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(messages.path()).unwrap())
            .spawn();
        Self { process: process.unwrap(), messages }
    }

    pub fn messages(&self) -> String {
        fs::read_to_string(self.messages.path()).unwrap()
    }

    pub fn until_it_says(&self, text: &str) {
        eventually(text, || self.messages().contains(text).then_some(()));
    }

    pub fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.process.id().cast_signed()), signal).unwrap();
    }

    /// Signals the caller and its command, as a terminal does.
    pub fn signal_group(&self, signal: Signal) {
        killpg(Pid::from_raw(self.process.id().cast_signed()), signal).unwrap();
    }

    pub fn close_input(&mut self) {
        self.process.stdin = None;
    }

    pub fn exit_code(&mut self) -> Option<i32> {
        eventually("the caller's exit", || self.process.try_wait().unwrap()).code()
    }
}

impl Drop for Caller {
    fn drop(&mut self) {
        eprint!("{}", self.messages());
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
