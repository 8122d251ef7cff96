//! The `lock` subcommand: asks the agent for the node's turn, and runs a command in it.

use std::env;
use std::ffi::OsString;
use std::fs::{File, TryLockError};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Duration;

use anyhow::{Result, bail};
use rollcall_ident::{Millis, escape_controls};
use rustix::io::{FdFlags, fcntl_setfd};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::net::UnixStream;
use tokio::time::{sleep, timeout};

use super::child::{self, Signals};
use super::folder::LockFolder;
use super::protocol::{MAX_PURPOSE_CHARS, Notice, Request, line};
use crate::driver::Backoff;
use crate::hooks::HOOK_TOKEN;

/// Tells a nested call which command file its ancestors hold.
const HELD_VARIABLE: &str = "ROLLCALL_LOCK";

/// A shorter wait is not printed.
const BRIEF_WAIT: Duration = Duration::from_millis(300);

const EXIT_NO_AGENT: u8 = 3;
const EXIT_TIMED_OUT: u8 = 4;
const EXIT_NOT_RUNNABLE: u8 = 127;

/// The options of `rollcall-node lock`.
#[derive(Debug, clap::Args)]
pub struct LockArgs {
    /// Exit with 4 if the turn has not come after this time, such as 30m [default: no limit]
    #[arg(long, value_name = "DURATION")]
    timeout: Option<Millis>,
    /// The command starts a reboot: unless it fails, keep the turn until the machine has booted again
    #[arg(long)]
    reboot: bool,
    /// The text for `rollcall token list` [default: the program's name]
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// The program and its arguments
    #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
    command: Vec<OsString>,
}

/// Refuses a call from a hook, which would wait for its own step.
///
/// # Errors
/// This process descends from a hook.
pub fn refuse_in_hook() -> Result<()> {
    if env::var_os(HOOK_TOKEN).is_some() {
        bail!("a hook can't take a lock, because it would wait for its own step; run the command directly");
    }
    Ok(())
}

/// Runs the command in the node's turn, and returns its exit code.
///
/// # Errors
/// The lock was refused, and the command has not run.
pub fn run(data_dir: &Path, args: &LockArgs) -> Result<ExitCode> {
    let (program, arguments) = args.command.split_first().expect("clap requires a command");
    if !child::is_runnable(program) {
        say(&format!("{} is not an executable program; for a shell command, use `sh -c`", program.display()));
        return Ok(EXIT_NOT_RUNNABLE.into());
    }
    let (folder, mut command) = (LockFolder::of(data_dir), Command::new(program));
    command.args(arguments);
    if let Some(file) = file_of_outer_lock(&folder) {
        if args.reboot {
            expect_reboot(&file, true)?;
        }
        return Err(command.exec().into());
    }
    // The arguments stay on this machine, because they may hold a secret.
    let purpose = args.reason.clone().unwrap_or_else(|| program.display().to_string());
    let request = Request { purpose: purpose.chars().take(MAX_PURPOSE_CHARS).collect() };
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let mut agent = match folder.connect().await {
            Ok(stream) => Agent { lines: BufReader::new(stream).lines(), waiting_on: String::new(), is_printed: true },
            Err(error) => {
                let is_denied = error.kind() == io::ErrorKind::PermissionDenied;
                let advice = if is_denied { "use sudo" } else { "start it, or restart it if it is an older version" };
                say(&format!("can't reach the agent of {}: {error}; {advice}", data_dir.display()));
                return Ok(EXIT_NO_AGENT.into());
            }
        };
        let limit = args.timeout.map_or(Duration::MAX, |limit| Duration::from_millis(limit.0));
        let Ok(granted) = timeout(limit, agent.acquire(&folder, &request)).await else {
            say(&format!("timed out waiting for {}; the command has not run", agent.waiting_on));
            return Ok(EXIT_TIMED_OUT.into());
        };
        let ((file, fence), mut signals) = (granted?, Signals::catch()?);
        command.env("ROLLCALL_FENCE", fence.to_string());
        let code = run_holding(&file, command, args.reboot, &mut signals).await?;
        tokio::select! {
            () = agent.wait_for_release() => {}
            _ = signals.next() => {}
        }
        Ok(code.into())
    })
}

/// Runs a command that inherits the lock on `file`. The lock then lasts even if this process is killed.
async fn run_holding(file: &File, mut command: Command, reboots: bool, signals: &mut Signals) -> io::Result<u8> {
    fcntl_setfd(file, FdFlags::empty())?;
    command.env(HELD_VARIABLE, identity_of(file)?);
    expect_reboot(file, reboots)?;
    let code = child::run(&mut command.into(), signals).await.map(child::exit_code).unwrap_or_else(|error| {
        say(&format!("can't run the command: {error}"));
        EXIT_NOT_RUNNABLE
    });
    // A signal is not a failure here, because the shutdown may have sent it.
    if !matches!(code, 0 | 129..=192) {
        expect_reboot(file, false)?;
    }
    // This also unlocks the copies that daemons have inherited.
    file.unlock()?;
    Ok(code)
}

fn expect_reboot(file: &File, is_expected: bool) -> io::Result<()> {
    file.set_len(is_expected.into())
}

fn open_command_file(folder: &LockFolder) -> io::Result<File> {
    File::options().read(true).write(true).open(folder.command_file())
}

/// Tells command files apart. An inode number alone may be used again.
fn identity_of(file: &File) -> io::Result<String> {
    let metadata = file.metadata()?;
    let created = metadata.created().ok().and_then(|at| at.duration_since(std::time::UNIX_EPOCH).ok());
    Ok(format!("{}-{}", metadata.ino(), created.unwrap_or_default().as_nanos()))
}

/// The command file, if this process descends from a command that still runs under the lock.
fn file_of_outer_lock(folder: &LockFolder) -> Option<File> {
    let (held, file) = (env::var(HELD_VARIABLE).ok()?, open_command_file(folder).ok()?);
    (identity_of(&file).ok()? == held && matches!(file.try_lock(), Err(TryLockError::WouldBlock))).then_some(file)
}

fn say(text: &str) {
    // A closed terminal must not change the exit code.
    let _ = writeln!(io::stderr(), "rollcall-node: {}", escape_controls(text));
}

/// The connection to the agent.
struct Agent {
    lines: Lines<BufReader<UnixStream>>,
    waiting_on: String,
    is_printed: bool,
}

impl Agent {
    /// Waits for the turn, also across restarts of the agent. Returns the locked command file and the fence.
    async fn acquire(&mut self, folder: &LockFolder, request: &Request) -> Result<(File, u64)> {
        loop {
            if let Some(granted) = self.ask(folder, request).await? {
                return Ok(granted);
            }
            let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));
            self.lines = loop {
                sleep(backoff.next_delay()).await;
                if let Ok(stream) = folder.connect().await {
                    break BufReader::new(stream).lines();
                }
                self.note_waiting("the agent to start again");
                self.print_waiting();
            };
        }
    }

    /// Asks once. Returns `None` if the connection ends without a decision.
    async fn ask(&mut self, folder: &LockFolder, request: &Request) -> Result<Option<(File, u64)>> {
        self.note_waiting("an earlier lock of this node; see `rollcall token list`");
        let mut file = None;
        while let Some(notice) = self.next().await {
            match notice {
                Notice::Ready => {
                    file.insert(open_command_file(folder)?).lock_shared()?;
                    // The next read notices a closed connection.
                    let _ = self.lines.get_mut().write_all(line(request).as_bytes()).await;
                }
                Notice::Run { fence } => return Ok(file.map(|file| (file, fence))),
                Notice::Refused(why) | Notice::Dismissed(why) => bail!("{why}; the command has not run"),
                Notice::Waiting(on) => self.note_waiting(&on),
                Notice::Released => {}
            }
        }
        Ok(None)
    }

    async fn wait_for_release(&mut self) {
        self.note_waiting("an answer from the cluster");
        while let Some(notice) = self.next().await {
            match notice {
                Notice::Released => return,
                Notice::Refused(why) | Notice::Dismissed(why) => return say(&why),
                Notice::Waiting(on) => self.note_waiting(&on),
                Notice::Ready | Notice::Run { .. } => {}
            }
        }
        say("the agent has stopped or restarted; it releases the lock when the services are healthy");
    }

    /// The next notice, or `None` at the end of the connection.
    async fn next(&mut self) -> Option<Notice> {
        loop {
            tokio::select! {
                line = self.lines.next_line() => if let Ok(notice) = serde_json::from_str(&line.ok()??) {
                    return Some(notice);
                },
                () = sleep(BRIEF_WAIT), if !self.is_printed => self.print_waiting(),
            }
        }
    }

    fn note_waiting(&mut self, on: &str) {
        self.is_printed &= self.waiting_on == on;
        on.clone_into(&mut self.waiting_on);
    }

    fn print_waiting(&mut self) {
        if !std::mem::replace(&mut self.is_printed, true) {
            say(&format!("waiting for {}", self.waiting_on));
        }
    }
}
