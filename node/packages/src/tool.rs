//! Runs the package tools.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use rustix::fs::{MemfdFlags, memfd_create};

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
    let mut attempt = || -> std::io::Result<Ended> {
        let mut file = File::from(memfd_create("output", MemfdFlags::CLOEXEC)?);
        let code = command.stdout(file.try_clone()?).stderr(file.try_clone()?).status()?.code();
        let mut bytes = Vec::new();
        file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(MAX_OUTPUT_BYTES)))?;
        file.take(MAX_OUTPUT_BYTES).read_to_end(&mut bytes)?;
        Ok(Ended { code, text: String::from_utf8_lossy(&bytes).into_owned() })
    };
    attempt().map_err(|error| cannot_run(command, &error))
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
    let errors = String::from_utf8_lossy(&output.stderr);
    Err(Error::Failed(format!("{} failed: {}", command.get_program().display(), last_line(&errors))))
}

pub(crate) fn cannot_run(command: &Command, error: &std::io::Error) -> Error {
    Error::Failed(format!("can't run {}: {error}", command.get_program().display()))
}

pub(crate) fn find_program(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_else(|| SYSTEM_PATH.into());
    std::env::split_paths(&path).map(|folder| folder.join(name)).find(|file| file.is_file())
}

fn last_line(text: &str) -> &str {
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
    fn a_run_ends_although_a_background_process_has_its_output() {
        let folder = tempfile::tempdir().unwrap();
        // The process ends when the test removes the folder.
        let script = r#"(while [ -d "$0" ]; do sleep 0.05; done) & echo done; exit 3"#;
        let ended = run(tool("sh", ["-c", script]).arg(folder.path())).unwrap();
        assert_eq!((ended.code, ended.text.as_str()), (Some(3), "done\n"));
    }
}
