//! Runs the package tools.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use rustix::fs::{MemfdFlags, memfd_create};
use rustix::io::retry_on_intr;
use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

use crate::error::{Error, Result};

/// BOUND: the end of a tool's output that is read.
const MAX_OUTPUT_BYTES: u64 = 16 << 20;

/// BOUND: the lines of a tool's output in a message.
const MAX_QUOTED_LINES: usize = 3;

/// The programs' usual folders.
pub(crate) const SYSTEM_PATH: &str = "/usr/sbin:/usr/bin:/sbin:/bin";

/// How a tool has ended.
pub(crate) struct Ended {
    pub code: Option<i32>,
    /// Its output and its errors.
    pub text: String,
}

/// A command without input that prints untranslated messages.
pub(crate) fn tool<S: AsRef<OsStr>>(program: &str, arguments: impl IntoIterator<Item = S>) -> Command {
    let mut command = Command::new(program);
    command.args(arguments).stdin(Stdio::null()).env("LC_ALL", "C").env("SYSTEMD_COLORS", "0");
    command.env("DEBIAN_FRONTEND", "noninteractive");
    // The agent finds a hook's processes by these variables. A process that a package's script leaves is not the hook's.
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"ROLLCALL_")) {
        command.env_remove(name);
    }
    command
}

/// Runs the command, and returns when it exits.
///
/// The output goes to a file, because a pipe would stay open while a background process has it.
pub(crate) fn run(command: &mut Command) -> Result<Ended> {
    run_until(command, |mut child, _| child.wait())
}

/// Like [`run`]. After each `interval`, `may_go_on` gets the output. The command is killed if it returns false.
pub(crate) fn run_watched(
    command: &mut Command,
    interval: Duration,
    mut may_go_on: impl FnMut(&str) -> bool,
) -> Result<Ended> {
    run_until(command, |mut child, output| {
        let pid = Pid::from_child(&child);
        let (exit_signal, exit) = mpsc::channel::<()>();
        // The child stays a zombie until `wait`, so the kill can't reach another process.
        std::thread::spawn(move || {
            let _closed_at_exit = exit_signal;
            retry_on_intr(|| waitid(WaitId::Pid(pid), WaitIdOptions::EXITED | WaitIdOptions::NOWAIT))
        });
        while exit.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
            if !may_go_on(&end_of(output)?) {
                child.kill()?;
            }
        }
        child.wait()
    })
}

fn run_until(command: &mut Command, wait: impl FnOnce(Child, &File) -> io::Result<ExitStatus>) -> Result<Ended> {
    let attempt = || -> io::Result<Ended> {
        let file = File::from(memfd_create("output", MemfdFlags::CLOEXEC)?);
        let child = command.stdout(file.try_clone()?).stderr(file.try_clone()?).spawn()?;
        let code = wait(child, &file)?.code();
        Ok(Ended { code, text: end_of(&file)? })
    };
    attempt().map_err(|error| cannot_run(command, &error))
}

/// It leaves the file's position to the command.
fn end_of(output: &File) -> io::Result<String> {
    let size = output.metadata()?.len();
    let start = size.saturating_sub(MAX_OUTPUT_BYTES);
    let mut bytes = vec![0; usize::try_from(size - start).unwrap_or_default()];
    output.read_exact_at(&mut bytes, start)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The output of a query whose exit code 1 means that nothing matches.
pub(crate) fn read_match(command: &mut Command) -> Result<Option<String>> {
    let ended = run(command)?;
    match ended.code {
        Some(0) => Ok(Some(ended.text)),
        Some(1) if !ended.says("error: ") || ended.says("No such file") => Ok(None),
        _ => Err(Error::Failed(format!("{} failed: {}", command.get_program().display(), ended.quote(&[])))),
    }
}

/// The output of a query that must succeed.
pub(crate) fn read(command: &mut Command) -> Result<String> {
    let output = command.output().map_err(|error| cannot_run(command, &error))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    // apt names the cause in its first error, and only the consequence in its last.
    let errors = Ended { code: output.status.code(), text: String::from_utf8_lossy(&output.stderr).into_owned() };
    Err(Error::Failed(format!("{} failed: {}", command.get_program().display(), errors.quote(&["E: "]))))
}

pub(crate) fn cannot_run(command: &Command, error: &io::Error) -> Error {
    Error::Failed(format!("can't run {}: {error}", command.get_program().display()))
}

pub(crate) fn find_program(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_else(|| SYSTEM_PATH.into());
    std::env::split_paths(&path).map(|folder| folder.join(name)).find(|file| file.is_file())
}

pub(crate) fn last_line(text: &str) -> &str {
    text.lines().map(str::trim).rfind(|line| !line.is_empty()).unwrap_or_default()
}

impl Ended {
    pub fn is_ok(&self) -> bool {
        self.code == Some(0)
    }

    pub fn says(&self, phrase: &str) -> bool {
        self.text.contains(phrase)
    }

    /// The first lines that have one of the phrases, or else the last line.
    pub fn quote(&self, phrases: &[&str]) -> String {
        let lines = self.text.lines().filter(|line| phrases.iter().any(|phrase| line.contains(phrase)));
        let words: Vec<&str> = lines.take(MAX_QUOTED_LINES).flat_map(str::split_whitespace).collect();
        if words.is_empty() { last_line(&self.text).to_owned() } else { words.join(" ") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_query_names_the_full_disk_behind_apts_last_error() {
        let errors = "E: Write error - write (28: No space left on device)\nE: IO Error saving source cache\n\
                      E: The package lists or status file could not be parsed or opened.";
        let error = read(&mut tool("sh", ["-c", r#"echo "$0" >&2; exit 100"#, errors])).unwrap_err();
        assert!(error.to_string().contains("No space left on device"), "{error}");
    }

    #[test]
    fn a_run_ends_although_a_background_process_has_its_output() {
        let folder = tempfile::tempdir().unwrap();
        // The process ends when the test removes the folder.
        let script = r#"(while [ -d "$0" ]; do sleep 0.05; done) & echo done; exit 3"#;
        let ended = run(tool("sh", ["-c", script]).arg(folder.path())).unwrap();
        assert_eq!((ended.code, ended.text.as_str()), (Some(3), "done\n"));
    }
}
