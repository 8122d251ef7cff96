//! One run of `scripts/machines`.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::net::SocketAddr;
use std::os::fd::AsFd as _;
use std::process::{Child, Command, Stdio};

use rollcall_harness::binaries::Binaries;

use crate::tree;

/// BOUND: the longest that one script may take on a busy machine.
const SCRIPT_TIMEOUT: &str = "15m";

/// Dropping it removes the machines.
pub struct SystemdMachines(Child);

impl SystemdMachines {
    /// Moves this thread, and threads that it starts later, into the machines' network.
    pub fn start() -> Self {
        let mut child = machines_command()
            .args(["run", "bash", "-c", "echo ready; cat"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let machines = Self(child);
        assert!(lines.any(|line| line.unwrap() == "ready"), "scripts/machines failed; stderr has the cause");
        let unshare = fs::read_to_string(format!("/proc/{0}/task/{0}/children", machines.0.id())).unwrap();
        let network = File::open(format!("/proc/{}/ns/net", unshare.trim())).unwrap();
        rustix::thread::move_into_link_name_space(network.as_fd(), None).unwrap();
        machines
    }

    /// Runs a script that must succeed, with the functions of `common.sh` and `pages.sh`. Returns its output.
    pub fn run(&self, script: &str) -> String {
        let (code, output) = self.try_run(&format!(". common.sh; . pages.sh; {script}"), &[]);
        assert_eq!(code, 0, "`{script}` printed:\n{output}");
        output
    }

    /// Returns the exit code, and stdout mixed with stderr.
    pub fn try_run(&self, script: &str, arguments: &[&str]) -> (i32, String) {
        // A pipe would stay open while a background job of a failed script runs.
        let output = tempfile::NamedTempFile::new().unwrap();
        let status = machines_command()
            .args(["enter", &self.0.id().to_string(), "timeout", SCRIPT_TIMEOUT, "bash", "-c", script, "test"])
            .args(arguments)
            .current_dir(tree::root().join("jepsen/tests/machines"))
            .env("PROGRAMS", Binaries::find().unwrap().folder)
            .stdin(Stdio::null())
            .stdout(output.as_file().try_clone().unwrap())
            .stderr(output.as_file().try_clone().unwrap())
            .status()
            .unwrap();
        (status.code().unwrap_or(-1), String::from_utf8_lossy(&fs::read(output.path()).unwrap()).into_owned())
    }
}

impl Drop for SystemdMachines {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}", self.try_run(". common.sh; print_journals", &[]).1);
        }
        // `wait` closes stdin, which ends the run.
        let _ = self.0.wait();
    }
}

/// A port on each of the first `count` machines.
pub fn addresses(count: u8, port: u16) -> Vec<SocketAddr> {
    (1..=count).map(|machine| ([10, 0, 0, machine], port).into()).collect()
}

fn machines_command() -> Command {
    Command::new(tree::root().join("scripts/machines"))
}
