//! Machines with systemd for one test.

use std::net::SocketAddr;

use rollcall_harness::machines::{Machines, Suite, address, download};

use crate::tree;

/// Dropping it removes the machines.
pub struct SystemdMachines(Machines);

impl SystemdMachines {
    /// Moves this thread, and threads that it starts later, into the machines' network.
    pub fn start() -> Self {
        Self::offering(Suite::Default, &[])
    }

    /// The same, with these packages of Debian in the machines' source.
    pub fn offering(suite: Suite, packages: &[&str]) -> Self {
        let downloads = (!packages.is_empty()).then(|| download(tree::root(), suite, packages).unwrap());
        let machines = Self(Machines::start(tree::root(), suite).unwrap());
        if let Some(downloads) = downloads {
            machines.run(&format!("publish_downloads '{downloads}'"));
        }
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
        self.0.run(script, arguments).unwrap()
    }
}

impl Drop for SystemdMachines {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}", self.try_run(". common.sh; print_journals", &[]).1);
        }
    }
}

/// A port on each of the first `count` machines.
pub fn addresses(count: u8, port: u16) -> Vec<SocketAddr> {
    (1..=count).map(|machine| address(machine, port)).collect()
}
