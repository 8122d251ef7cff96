//! The launcher: this program, started under another name to become a service or its subreaper.
//!
//! It waits until the agent has moved it into a container, so that no early child escapes. Its stdin is a socket:
//!
//! | the agent sends | the launcher |
//! | --- | --- |
//! | [`EXECUTE`] | replaces itself with the program, which closes the socket |
//! | [`REAP`] | starts the program and sends its pid; after the agent's next byte, sends its exit status when it has one |
//! | nothing, because it has died | exits |
//!
//! A failure is one line: `!` and an error number or a text.

use std::env;
use std::ffi::CString;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};

use nix::sys::prctl;
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::SignalFd;
use rustix::process::{WaitOptions, wait};

use crate::host::marks::INSTANCE_MARK;
use crate::host::process::{Account, execute, signal_parent};

/// The launcher's first argument. The others are container prefix, release, mark, user and the program.
pub(super) const NAME: &str = "rollcall-reaper";

/// A subreaper's process name is this prefix and the pid of the service.
pub(super) const TITLE: &str = "reaper-";

pub(super) const EXECUTE: u8 = b'e';
pub(super) const REAP: u8 = b'r';

/// Whether this program can act as the launcher. One that only embeds the agent starts its services directly.
pub(super) static IS_AVAILABLE: AtomicBool = AtomicBool::new(false);

/// Acts as the launcher if this process was started as one. Call it first in `main`.
#[must_use]
pub fn run_launcher_if_called() -> Option<ExitCode> {
    IS_AVAILABLE.store(true, Ordering::Relaxed);
    env::args_os().next().filter(|name| name == NAME)?;
    let Ok(mut agent) = io::stdin().as_fd().try_clone_to_owned().map(UnixStream::from) else {
        return Some(ExitCode::FAILURE);
    };
    let Err(error) = run(&mut agent) else { return Some(ExitCode::SUCCESS) };
    let _ = writeln!(agent, "!{}", error.raw_os_error().map_or_else(|| error.to_string(), |code| code.to_string()));
    Some(ExitCode::FAILURE)
}

fn run(agent: &mut UnixStream) -> io::Result<()> {
    let arguments: Vec<_> = env::args_os().collect();
    let [_name, _prefix, _release, mark, user, program, rest @ ..] = arguments.as_slice() else {
        return Err(io::ErrorKind::InvalidInput.into());
    };
    let user = user.to_str().filter(|user| !user.is_empty());
    let account = user.map(Account::find).transpose().map_err(io::Error::other)?;
    let mut command = Command::new(program);
    // Only the service gets the mark, so that a subreaper is never mistaken for it.
    command.args(rest).env(INSTANCE_MARK, mark).stdin(Stdio::null());
    let mut order = [0];
    agent.read_exact(&mut order)?;
    match order {
        [REAP] => reap(agent),
        _ => {
            SigSet::empty().thread_set_mask()?;
            Err(execute(&mut command, account.as_ref()))
        }
    }
}

/// Starts the service and inherits its orphans. Returns when none of its processes is left.
///
/// No signal but SIGKILL ends it earlier, because the agent could then no longer find those processes.
fn reap(agent: &mut UnixStream) -> io::Result<()> {
    let agent_pid = std::os::unix::process::parent_id();
    prctl::set_child_subreaper(true)?;
    let signals = SigSet::from_iter([Signal::SIGCHLD, Signal::SIGTERM]);
    SigSet::all().thread_block()?;
    // A second launcher unblocks the signals for the service. If this process did, an early SIGTERM would end it.
    let (mut launcher, theirs) = UnixStream::pair()?;
    let main = Command::new("/proc/self/exe")
        .arg0(NAME)
        .args(env::args_os().skip(1))
        .process_group(0)
        .stdin(OwnedFd::from(theirs))
        .spawn()?
        .id();
    prctl::set_name(&CString::new(format!("{TITLE}{main}"))?)?;
    launcher.write_all(&[EXECUTE])?;
    let failure = io::read_to_string(launcher)?;
    if !failure.is_empty() {
        wait(WaitOptions::empty())?;
        return agent.write_all(failure.as_bytes());
    }
    // ORDER: the agent opens its pidfd before the process can be reaped. From here on the agent may be gone.
    let _ = writeln!(agent, "{main}").and_then(|()| agent.read_exact(&mut [0]));
    let signals = SignalFd::new(&signals)?;
    loop {
        match wait(WaitOptions::NOHANG) {
            Ok(Some((pid, status))) if pid.as_raw_pid().cast_unsigned() == main => {
                let _ = writeln!(agent, "{}", status.as_raw());
            }
            Ok(Some(_)) => {}
            Ok(None) => {
                let term = signals.read_signal()?.filter(|info| info.ssi_signo == Signal::SIGTERM as u32);
                // The release that upgrades the agent ends it with `kill $PPID`.
                if term.is_some_and(|info| info.ssi_pid == main) {
                    signal_parent(agent_pid, rustix::process::Signal::TERM);
                }
            }
            Err(_) => return Ok(()),
        }
    }
}
