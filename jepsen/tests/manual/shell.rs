//! One bash session in its own network, mount and process namespaces.
//!
//! Pages use fixed ports and system paths, so each needs its own namespaces. All processes end with the session.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use anyhow::{Context, Result};
use rollcall_harness::binaries::Binaries;
use tempfile::TempDir;

use crate::tree;

/// BOUND: the longest that one command may take on a busy machine.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);

pub struct Shell {
    child: Child,
    exit_codes: Receiver<String>,
    folder: TempDir,
    command_count: usize,
}

impl Shell {
    pub fn start() -> Self {
        let folder = tempfile::Builder::new().prefix("rollcall-manual-").tempdir().unwrap();
        let mut child = Command::new("unshare")
            .args(["--mount", "--net", "--pid", "--fork", "--kill-child=KILL", "--mount-proc", "bash"])
            .arg(tree::root().join("jepsen/tests/manual/session.sh"))
            .args([folder.path(), tree::root(), &Binaries::find().unwrap().folder])
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("unshare is missing: apt-get install util-linux");
        let (sender, exit_codes) = channel();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        std::thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| sender.send(line)));
        exit_codes.recv().expect("the session did not start (it needs root); stderr has the cause");
        Self { child, exit_codes, folder, command_count: 0 }
    }

    /// Runs `script`. Returns the exit code of the last command in it that failed, or 0.
    pub fn run(&mut self, script: &str) -> Result<i32> {
        self.command_count += 1;
        let file = self.script_file();
        fs::write(&file, script)?;
        writeln!(self.child.stdin.as_ref().unwrap(), "{}", file.display())?;
        let code = self.exit_codes.recv_timeout(COMMAND_TIMEOUT);
        Ok(code.with_context(|| format!("`{script}` did not return. It printed:\n{}", self.output()))?.parse()?)
    }

    /// What the last script has printed so far, on stdout and stderr.
    pub fn output(&self) -> String {
        self.outputs().next().unwrap_or_default()
    }

    /// The output of each script, newest first.
    pub fn outputs(&self) -> impl Iterator<Item = String> {
        let files = (1..=self.command_count).rev().map(|number| self.folder.path().join(format!("{number}.out")));
        files.map(|file| String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).into_owned())
    }

    /// Runs `script`, which must end with `code`, and returns its output.
    pub fn output_of(&mut self, script: &str, code: i32) -> String {
        assert_eq!(self.run(script).unwrap(), code, "`{script}` printed:\n{}", self.output());
        self.output()
    }

    /// Creates a file inside the session.
    pub fn write(&mut self, path: &str, text: &str) {
        let copy = self.folder.path().join("file");
        fs::write(&copy, text).unwrap();
        self.output_of(&format!("cat '{}' > '{path}'", copy.display()), 0);
    }

    /// The last lines of the log files in the working folder. Also works while a command hangs.
    pub fn log_tails(&self) -> String {
        let home = format!("/proc/{}/root{}/memory/home", self.child.id(), self.folder.path().display());
        let tails = Command::new("sh").args(["-c", "tail -n 8 *.log"]).current_dir(home).output();
        tails.map_or_else(|error| format!("no logs: {error}"), |tails| String::from_utf8_lossy(&tails.stdout).into())
    }

    fn script_file(&self) -> PathBuf {
        self.folder.path().join(self.command_count.to_string())
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // These fail only if the session has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
        rollcall_harness::cgroups::remove_empty();
    }
}
