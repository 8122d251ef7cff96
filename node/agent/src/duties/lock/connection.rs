//! The caller's end of its connection to the agent.

use std::fs::File;
use std::io::{self, Write as _};
use std::time::Duration;

use anyhow::{Result, bail};
use rollcall_ident::escape_controls;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::net::UnixStream;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::folder::{LockFolder, Socket};
use super::protocol::{Notice, Request, line};
use crate::host::backoff::Backoff;

/// A shorter wait is not printed.
const BRIEF_WAIT: Duration = Duration::from_millis(300);

/// BOUND: how long `--timeout 0s` waits to hear that the turn is free. The cluster may be electing a leader.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// BOUND: how long a caller waits for an agent that has stopped.
const RESTART_LIMIT: Duration = Duration::from_secs(120);

pub(super) fn say(text: &str) {
    // A closed terminal must not change the exit code.
    let _ = writeln!(io::stderr(), "rollcall-node: {}", escape_controls(text));
}

pub(super) struct Agent<'a> {
    folder: &'a LockFolder,
    lines: Lines<BufReader<UnixStream>>,
    pub waiting_on: String,
    is_printed: bool,
}

impl<'a> Agent<'a> {
    pub async fn connect(folder: &'a LockFolder) -> io::Result<Self> {
        let lines = BufReader::new(folder.connect(Socket::Turns).await?).lines();
        Ok(Self { folder, lines, waiting_on: String::new(), is_printed: true })
    }

    /// Waits for the turn, also across restarts of the agent. Returns the locked command file and the fence, or `None`
    /// after `limit`. A limit of zero takes only a free turn, and lets its hooks run.
    pub async fn acquire(&mut self, request: &Request, limit: Option<Duration>) -> Result<Option<(File, u64)>> {
        let only_if_free = limit.is_some_and(|limit| limit.is_zero());
        let first_deadline =
            limit.and_then(|limit| Instant::now().checked_add(if only_if_free { ANSWER_LIMIT } else { limit }));
        let (mut deadline, mut file, mut is_uncovered) = (first_deadline, None, false);
        self.note_waiting("an earlier lock of this node; see `rollcall token list`");
        loop {
            let next = async {
                let notice = self.next().await;
                if notice.is_none() {
                    self.reconnect(Socket::Turns).await;
                }
                notice
            };
            let Ok(notice) = (match deadline {
                Some(deadline) => timeout_at(deadline, next).await,
                None => Ok(next.await),
            }) else {
                return Ok(None);
            };
            match notice {
                None => (deadline, file) = (first_deadline, None),
                Some(Notice::Ready) => {
                    file.insert(self.folder.open_command_file()?).lock_shared()?;
                    self.send(request);
                }
                Some(Notice::Run { fence }) if file.is_some() => return Ok(file.map(|file| (file, fence))),
                Some(Notice::Refused(why) | Notice::Dismissed(why)) => bail!("{why}; the command has not run"),
                Some(Notice::Warning(text)) => say(&format!("warning: {text}")),
                Some(Notice::Blocked) if only_if_free => return Ok(None),
                Some(Notice::Granted) if only_if_free => deadline = None,
                Some(Notice::Uncovered) if !std::mem::replace(&mut is_uncovered, true) => {
                    say("no budget covers this node, so it takes turns with all such nodes, one at a time");
                }
                Some(_) => {}
            }
        }
    }

    /// Waits for the verification, and returns whether the services are unhealthy. If the agent stops meanwhile, only a
    /// caller that `needs_result` waits for the next one.
    pub async fn finds_unhealthy(&mut self, needs_result: bool) -> bool {
        let mut is_unhealthy = false;
        self.note_waiting("an answer from the cluster");
        loop {
            let warning = if is_unhealthy { "warning: " } else { "" };
            match self.next().await {
                Some(Notice::Released) => return false,
                Some(Notice::Unhealthy) => is_unhealthy = true,
                Some(Notice::Refused(why) | Notice::Dismissed(why)) => {
                    say(&format!("{warning}{why}"));
                    return is_unhealthy;
                }
                Some(_) => {}
                None if needs_result && timeout(RESTART_LIMIT, self.reconnect(Socket::Verification)).await.is_ok() => {}
                None => {
                    say("the agent has stopped or restarted; it releases the lock when the services are healthy");
                    return needs_result;
                }
            }
        }
    }

    /// Tells the agent which processes keep the turn.
    pub fn name_processes(&mut self, names: &str) {
        self.send(&names);
    }

    /// Sends without waiting. The next read notices a closed connection.
    fn send(&mut self, message: &impl serde::Serialize) {
        let _ = rustix::net::send(
            self.lines.get_ref().get_ref(),
            line(message).as_bytes(),
            rustix::net::SendFlags::NOSIGNAL,
        );
    }

    async fn reconnect(&mut self, socket: Socket) {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));
        self.lines = loop {
            sleep(backoff.next_delay()).await;
            if let Ok(stream) = self.folder.connect(socket).await {
                break BufReader::new(stream).lines();
            }
            self.note_waiting("the agent to start again");
            self.print_waiting();
        };
    }

    /// The next notice that is not about the wait, or `None` at the end of the connection.
    async fn next(&mut self) -> Option<Notice> {
        loop {
            tokio::select! {
                line = self.lines.next_line() => match serde_json::from_str(&line.ok()??) {
                    Ok(Notice::Waiting(on)) => self.note_waiting(&on),
                    Ok(notice) => return Some(notice),
                    Err(_) => {}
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
