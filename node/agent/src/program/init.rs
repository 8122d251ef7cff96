//! A minimal init for containers, where process 1 must reap orphaned processes.
//!
//! Reaping inside the agent would take away the exit statuses of its own children. Process 1 therefore runs the agent
//! as a child, forwards signals to it, reaps all other processes, and exits when the agent does.

use std::env;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

use nix::sys::signal::{SigSet, Signal, kill};
use nix::unistd::Pid;
use rustix::process::{WaitOptions, wait};

/// The signals to forward. The kernel drops signals that process 1 does not handle.
const FORWARDED: [Signal; 6] =
    [Signal::SIGTERM, Signal::SIGINT, Signal::SIGQUIT, Signal::SIGHUP, Signal::SIGUSR1, Signal::SIGUSR2];

/// Shells report death by a signal as this number plus the signal.
const SIGNALLED: i32 = 128;

fn signals() -> SigSet {
    FORWARDED.into_iter().chain([Signal::SIGCHLD]).collect()
}

/// Unblocks the signals that the agent inherits as blocked from process 1.
///
/// # Errors
/// The system refused the change.
pub fn unblock_signals() -> io::Result<()> {
    Ok(signals().thread_unblock()?)
}

/// Whether this is process 1.
#[must_use]
pub fn is_needed() -> bool {
    std::process::id() == 1
}

/// Runs this program again as a child, and returns the child's exit code.
///
/// # Errors
/// The child can't be started.
pub fn run() -> io::Result<ExitCode> {
    let signals = signals();
    // ORDER: block signals before the child starts, so that its exit is not missed.
    signals.thread_block()?;
    // A separate process group keeps the agent from getting a terminal's signals twice.
    let child = Command::new(env::current_exe()?).args(env::args_os().skip(1)).process_group(0).spawn()?;
    rollcall_tls::secret_input::wipe_from_process();
    let agent = Pid::from_raw(child.id().cast_signed());
    loop {
        match signals.wait()? {
            Signal::SIGCHLD => {
                if let Some(code) = reap(agent) {
                    return Ok(ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX)));
                }
            }
            signal => forward(agent, signal),
        }
    }
}

/// Reaps all exited children. Returns the agent's exit code if it is one of them.
fn reap(agent: Pid) -> Option<i32> {
    let mut code = None;
    // One SIGCHLD may stand for several exits.
    while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG) {
        if pid.as_raw_nonzero().get() == agent.as_raw() {
            code = status.exit_status().or_else(|| status.terminating_signal().map(|signal| SIGNALLED + signal));
        }
    }
    code
}

#[allow(clippy::disallowed_methods, reason = "our own child, not reaped yet")]
fn forward(agent: Pid, signal: Signal) {
    // The agent may have just exited.
    let _ = kill(agent, signal);
}
