//! Runs the package manager with its output in a log of limited size.

use std::fs::File;
use std::io::{self, PipeReader, Read as _, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::{ioctl_fionread, retry_on_intr};

use crate::error::{Error, Result};
use crate::tool::{Ended, cannot_run, tool};

/// BOUND: the size of the log, and the end that stays when it is cut. A package's script can print without limit.
const MAX_BYTES: usize = 8 << 20;
const KEPT_BYTES: usize = 2 << 20;

const CUT_NOTICE: &[u8] = b"-- what was printed before is left out\n";

/// The log, and what this run has added to it.
struct Log {
    file: File,
    size: usize,
    added: Vec<u8>,
}

impl Log {
    /// Moves up to `limit` bytes from the pipe. Returns false at its end.
    fn copy_from(&mut self, mut pipe: &PipeReader, limit: usize) -> io::Result<bool> {
        let mut chunk = vec![0; limit];
        let count = pipe.read(&mut chunk)?;
        self.added.extend_from_slice(&chunk[..count]);
        self.size += count;
        // A full disk loses the output, and must not end the installation.
        if self.size <= MAX_BYTES {
            let _ = self.file.write_all(&chunk[..count]);
        } else {
            self.added.splice(..self.added.len().saturating_sub(KEPT_BYTES), CUT_NOTICE.iter().copied());
            self.size = self.added.len();
            // The file may have a second name, so it is cut in place.
            let _ = self.file.set_len(0).and_then(|()| self.file.write_all(&self.added));
        }
        Ok(count > 0)
    }

    /// Copies the output until it ends, or `exit` does. Returns whether the output is still open.
    fn follow(&mut self, output: &PipeReader, exit: &PipeReader) -> io::Result<bool> {
        loop {
            let mut watched = [PollFd::new(output, PollFlags::IN), PollFd::new(exit, PollFlags::IN)];
            retry_on_intr(|| poll(&mut watched, None))?;
            if watched[1].revents().is_empty() {
                if !self.copy_from(output, 1 << 16)? {
                    return Ok(false);
                }
                continue;
            }
            let waiting = usize::try_from(ioctl_fionread(output)?).unwrap_or(MAX_BYTES);
            if waiting > 0 {
                self.copy_from(output, waiting)?;
            }
            return Ok(!watched[0].revents().contains(PollFlags::HUP));
        }
    }
}

/// Runs the command, and appends its output to the log at `path`. Returns when it exits, also while a background process
/// of a package's script has that output.
pub(crate) fn run_logged(mut command: Command, path: &Path) -> Result<Ended> {
    let file = File::options().create(true).append(true).open(path).map_err(Error::at(path))?;
    let size = file.metadata().map_err(Error::at(path))?.len().try_into().unwrap_or(MAX_BYTES);
    let mut log = Log { file, size, added: Vec::new() };
    let code = run_into(&mut command, &mut log).map_err(|error| cannot_run(&command, &error))?;
    Ok(Ended { code, text: String::from_utf8_lossy(&log.added).into_owned() })
}

fn run_into(command: &mut Command, log: &mut Log) -> io::Result<Option<i32>> {
    let (output, writer) = io::pipe()?;
    let (exit, exit_signal) = io::pipe()?;
    let mut child = command.stdout(writer.try_clone()?).stderr(writer).spawn()?;
    // This closes our own copies of the writer.
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let waiter = std::thread::spawn(move || {
        let _closed_at_exit = exit_signal;
        child.wait()
    });
    if log.follow(&output, &exit)? {
        // Without a reader, the background process would die of SIGPIPE. This one ends with it.
        let _ = tool("cat", ["-"]).current_dir("/").stdin(output).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
    }
    Ok(waiter.join().expect("waiting does not panic")?.code())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_keeps_the_end_of_a_long_output() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        let ended = run_logged(tool("sh", ["-c", "yes | head -c 30000000; echo last >&2; exit 3"]), &path).unwrap();
        let log = std::fs::read_to_string(&path).unwrap();
        assert!(log.len() <= MAX_BYTES && log.as_bytes().starts_with(CUT_NOTICE) && log.ends_with("y\nlast\n"));
        assert_eq!((ended.code, ended.quote(&[]).as_str()), (Some(3), "last"));
    }

    #[test]
    fn background_process_does_not_delay_the_end_and_can_still_print() {
        let folder = tempfile::tempdir().unwrap();
        let [go, answer] = ["go", "answer"].map(|name| folder.path().join(name));
        let script = r#"mkfifo go answer; (trap '' PIPE; read _ <go; echo late; echo $? >answer) & echo done"#;
        let mut command = tool("sh", ["-c", script]);
        command.current_dir(folder.path());
        assert_eq!(run_logged(command, &folder.path().join("log")).unwrap().text, "done\n");
        std::fs::write(go, "\n").unwrap();
        assert_eq!(std::fs::read_to_string(answer).unwrap(), "0\n");
    }
}
