//! Gives a descriptor that becomes readable when a process exits.
//!
//! That is a pidfd. Kernels before 5.3, such as that of RHEL 8, have none, and some sandboxes forbid the call. A thread then
//! watches the process, and closes a pipe when it has exited.

use std::io::{self, PipeWriter};
use std::os::fd::OwnedFd;
use std::sync::OnceLock;
use std::time::Duration;

use procfs::process::Stat;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::{Errno, retry_on_intr};
use rustix::process::{Pid, PidfdFlags, WaitId, WaitIdOptions, getpid, pidfd_open, waitid};

/// The time between two looks at a process that is not our child. Without a pidfd, nothing announces its exit.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

const STACK_BYTES: usize = 64 << 10;

/// Whether this process can open a pidfd.
#[must_use]
pub fn has_pidfds() -> bool {
    static HAS_PIDFDS: OnceLock<bool> = OnceLock::new();
    *HAS_PIDFDS.get_or_init(|| !matches!(pidfd_open(getpid(), PidfdFlags::empty()), Err(Errno::NOSYS | Errno::PERM)))
}

/// Watches the process that has this id now. If [`has_pidfds`], the result is its pidfd.
///
/// # Errors
/// There is no such process, or no descriptor or thread is left.
pub fn watch_exit(pid: u32) -> io::Result<OwnedFd> {
    let pid = i32::try_from(pid).ok().and_then(Pid::from_raw).ok_or(io::ErrorKind::InvalidInput)?;
    if has_pidfds() { Ok(pidfd_open(pid, PidfdFlags::empty())?) } else { watch_in_thread(pid) }
}

fn watch_in_thread(pid: Pid) -> io::Result<OwnedFd> {
    let start_time = look_at(pid)?.starttime;
    let (reader, writer) = io::pipe()?;
    let watcher = std::thread::Builder::new().name("watch-exit".to_owned()).stack_size(STACK_BYTES);
    watcher.spawn(move || await_exit(pid, start_time, &writer))?;
    Ok(reader.into())
}

/// Returns early once nobody reads the pipe, unless the process is our child.
fn await_exit(pid: Pid, start_time: u64, pipe: &PipeWriter) {
    let has_exited = || match look_at(pid) {
        // The first thread is a zombie from its own end on, while the others may still run.
        Ok(stat) => stat.starttime != start_time || (matches!(stat.state, 'Z' | 'X') && stat.num_threads <= 1),
        // A lack of descriptors says nothing about the process.
        Err(error) => error.kind() == io::ErrorKind::NotFound || Errno::from_io_error(&error) == Some(Errno::SRCH),
    };
    // This leaves a child for its owner to reap, and fails at once for any other process.
    let await_child = || retry_on_intr(|| waitid(WaitId::Pid(pid), WaitIdOptions::EXITED | WaitIdOptions::NOWAIT));
    if has_exited() || await_child().is_ok() {
        return;
    }
    let interval = LOOK_INTERVAL.try_into().expect("it is short");
    let is_abandoned = || poll(&mut [PollFd::new(pipe, PollFlags::empty())], Some(&interval)).is_ok_and(|it| it > 0);
    while !has_exited() && !is_abandoned() {}
}

fn look_at(pid: Pid) -> io::Result<Stat> {
    rollcall_os::proc::stat_of(pid.as_raw_pid().cast_unsigned())
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader};
    use std::process::{Command, Stdio};

    use super::*;

    fn becomes_readable(watch: &OwnedFd, limit: Duration) -> bool {
        poll(&mut [PollFd::new(watch, PollFlags::IN)], Some(&limit.try_into().unwrap())).unwrap() > 0
    }

    #[test]
    fn thread_reports_the_exit_of_a_child_and_of_another_process() {
        // Both run until their input ends.
        let mut command = Command::new("sh");
        command.args(["-c", "exec 3<&0; cat <&3 & echo $!; cat; exit 7"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let grandchild = BufReader::new(child.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
        let pids = [Pid::from_child(&child), Pid::from_raw(grandchild.parse().unwrap()).unwrap()];
        let watches = pids.map(|pid| watch_in_thread(pid).unwrap());
        assert!(!watches.iter().any(|watch| becomes_readable(watch, LOOK_INTERVAL * 2)));
        drop(child.stdin.take());
        assert!(watches.iter().all(|watch| becomes_readable(watch, Duration::from_secs(60))));
        assert_eq!(child.wait().unwrap().code(), Some(7), "the owner still reaps its child");
        watch_in_thread(pids[0]).unwrap_err();
    }
}
