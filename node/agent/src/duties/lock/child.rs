//! Runs the caller's command in the foreground, until its work has ended.

use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::fs::Access;
use rustix::process::{Pid, Signal, WaitOptions, getpid, set_child_subreaper, wait};
use tokio::signal::unix::{self, SignalKind};

use super::connection::say;
use super::processes::{describe, orphans, sessions_below};
use crate::host::process::{ignores_signal, read_stat};
use crate::tools::releases::{hook_command, obstacle_to_start};

/// The signals that would otherwise end the caller before its command.
pub(super) struct Signals {
    terminate: unix::Signal,
    interrupt: unix::Signal,
    /// `None` under `nohup`. A handler would keep the command from ignoring the signal too.
    hangup: Option<unix::Signal>,
}

impl Signals {
    pub fn catch() -> io::Result<Self> {
        let catches_hangup = !ignores_signal(std::process::id(), Signal::HUP);
        Ok(Self {
            terminate: unix::signal(SignalKind::terminate())?,
            interrupt: unix::signal(SignalKind::interrupt())?,
            hangup: catches_hangup.then(|| unix::signal(SignalKind::hangup())).transpose()?,
        })
    }

    pub async fn next(&mut self) -> Signal {
        tokio::select! {
            _ = self.terminate.recv() => Signal::TERM,
            _ = self.interrupt.recv() => Signal::INT,
            Some(()) = async { self.hangup.as_mut()?.recv().await } => Signal::HUP,
        }
    }
}

/// Runs a command, and returns the exit code that a shell would report. `note` learns what it waits for.
///
/// A command that a signal has cut short may leave children that still do its work, so these are waited for too.
/// SIGTERM is passed on to whatever is waited for. The terminal sends its signals to all of them.
pub(super) async fn run(command: &mut Command, signals: &mut Signals, mut note: impl FnMut(String)) -> io::Result<u8> {
    set_child_subreaper(Some(getpid()))?;
    let mut exits = unix::signal(SignalKind::child())?;
    let pid = command.spawn()?.id();
    let mut sessions: Vec<u32> =
        read_stat(std::process::id()).map(|own| own.session).into_iter().chain([pid]).collect();
    let (mut code, mut is_signalled, mut is_terminated, mut awaited) = (None, false, false, Vec::new());
    loop {
        while let Ok(Some((child, status))) = wait(WaitOptions::NOHANG) {
            if child.as_raw_pid().cast_unsigned() == pid {
                code = status.exit_status().or(status.terminating_signal().map(|signal| 128 + signal));
            }
        }
        let running = match code {
            None => vec![pid],
            Some(code) if is_terminated || (is_signalled && code != 0) || matches!(code, 129..=192) => {
                orphans(&sessions)
            }
            Some(_) => {
                if let left @ [_, ..] = &orphans(&sessions)[..] {
                    say(&format!("warning: the turn does not cover what runs in the background: {}", describe(left)));
                }
                Vec::new()
            }
        };
        if running.is_empty() {
            return Ok(code.and_then(|code| code.try_into().ok()).unwrap_or(1));
        } else if running != awaited {
            if code.is_some() {
                say(&format!(
                    "the command has ended, but the turn lasts until its children have: {}",
                    describe(&running)
                ));
            }
            note(describe(&running));
            awaited = running;
        }
        tokio::select! {
            _ = exits.recv() => {}
            signal = signals.next() => {
                sessions.extend(sessions_below(&awaited));
                (is_signalled, is_terminated) = (true, is_terminated || signal == Signal::TERM);
                for pid in awaited.iter().filter(|_| signal == Signal::TERM).filter_map(|pid| Pid::from_raw(pid.cast_signed())) {
                    #[allow(clippy::disallowed_methods, reason = "our own child, not reaped yet")]
                    let _ = rustix::process::kill_process(pid, signal);
                }
            }
        }
    }
}

/// The command that starts `program`, or why it can't start. This is known before anything drains.
pub(super) fn command_for(program: &OsStr) -> Result<Command, String> {
    let is_executable = |path: &PathBuf| path.is_file() && rustix::fs::access(path, Access::EXEC_OK).is_ok();
    let path = if program.as_encoded_bytes().contains(&b'/') {
        Some(PathBuf::from(program)).filter(is_executable)
    } else {
        let folders = std::env::var_os("PATH").unwrap_or_else(|| "/bin:/usr/bin".into());
        std::env::split_paths(&folders).map(|folder| Path::new(".").join(folder).join(program)).find(is_executable)
    };
    let path = path.ok_or_else(|| {
        format!("{} is not an executable program; for a shell command, use `sh -c`", program.display())
    })?;
    if let Some(problem) = obstacle_to_start(&path) {
        return Err(format!("can't run {}: {problem}", path.display()));
    }
    Ok(Some(hook_command(&path))
        .filter(|with_shell| with_shell.get_program() != path)
        .unwrap_or_else(|| Command::new(program)))
}
