//! Pipes for the output of hooks and services.

use std::fs::File;
use std::io::{self, PipeReader};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileTypeExt, MetadataExt, fchown};
use std::path::PathBuf;

use super::Account;

/// Opens an output pipe for a program that runs as `account`, or as the agent's user if `None`.
///
/// The write end is also open for reading, so the program blocks instead of getting SIGPIPE if the reader dies. The
/// user owns the pipe, because `> /dev/stderr` reopens it and would otherwise be denied.
///
/// # Errors
/// The pipe cannot be created or reopened.
pub fn open_pipe(account: Option<&Account>) -> io::Result<(PipeReader, File)> {
    let (reader, writer) = io::pipe()?;
    let both = File::options().read(true).write(true).open(format!("/proc/self/fd/{}", writer.as_raw_fd()))?;
    if let Some(account) = account.filter(|account| !account.is_own()) {
        // If this fails, starting the program as that user fails too, with a clearer error.
        let _ = fchown(&both, Some(account.uid), Some(account.gid));
    }
    Ok((reader, both))
}

/// Returns the pipe's inode number, which identifies it on this machine.
///
/// # Errors
/// `fstat` fails.
pub fn pipe_id(pipe: &File) -> io::Result<u64> {
    Ok(pipe.metadata()?.ino())
}

/// Opens the pipe `id` for reading, if it is the stdout or stderr of `pid`.
#[must_use]
pub fn reopen_pipe(pid: u32, id: u64) -> Option<File> {
    [1, 2].into_iter().map(|fd| PathBuf::from(format!("/proc/{pid}/fd/{fd}"))).find_map(|path| {
        let is_it = path.metadata().is_ok_and(|found| found.file_type().is_fifo() && found.ino() == id);
        if is_it { File::open(path).ok() } else { None }
    })
}
