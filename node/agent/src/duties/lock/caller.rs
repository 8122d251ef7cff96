//! The agent's end of a connection from `rollcall-node lock`.

use rustix::net::{SendFlags, Shutdown};
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader, Lines, Take};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};

use super::protocol::{Notice, line};

/// BOUND: all that a caller sends.
const MAX_INPUT_BYTES: u64 = 1 << 20;

/// A caller. The default is one that an earlier agent served, and that has no connection.
#[derive(Default)]
pub(super) struct Caller {
    pub pid: Option<u32>,
    pub input: Input,
    pub output: Output,
}

#[derive(Default)]
pub(super) struct Input(Option<Lines<BufReader<Take<OwnedReadHalf>>>>);

#[derive(Default)]
pub(super) struct Output {
    stream: Option<OwnedWriteHalf>,
    last: Vec<Notice>,
}

impl Caller {
    pub fn new(stream: UnixStream) -> Self {
        let pid = stream.peer_cred().ok().and_then(|peer| peer.pid()).map(i32::cast_unsigned).filter(|pid| *pid > 0);
        let (input, output) = stream.into_split();
        let input = Input(Some(BufReader::new(input.take(MAX_INPUT_BYTES)).lines()));
        Self { pid, input, output: Output { stream: Some(output), last: Vec::new() } }
    }
}

impl Input {
    /// The next message, or `None` if the caller has left.
    pub async fn next<T: DeserializeOwned>(&mut self) -> Option<T> {
        serde_json::from_str(&self.0.as_mut()?.next_line().await.ok()??).ok()
    }

    /// Completes `work`, unless the caller leaves first.
    pub async fn unless_closed<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = async { while self.next::<String>().await.is_some() {} } => None,
            done = work => Some(done),
        }
    }
}

impl Output {
    /// Sends the notices that the last call did not have, without waiting. Disconnects a caller that does not read.
    pub fn tell(&mut self, notices: impl IntoIterator<Item = Notice>) {
        let before = std::mem::replace(&mut self.last, notices.into_iter().collect());
        let lines: String = self.last.iter().filter(|notice| !before.contains(notice)).map(line).collect();
        let Some(stream) = self.stream.as_ref().filter(|_| !lines.is_empty()) else { return };
        if rustix::net::send(stream.as_ref(), lines.as_bytes(), SendFlags::NOSIGNAL) != Ok(lines.len()) {
            let _ = rustix::net::shutdown(stream.as_ref(), Shutdown::Both);
        }
    }
}
