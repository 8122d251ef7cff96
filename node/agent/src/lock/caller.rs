//! The agent's end of a connection from `rollcall-node lock`.

use std::io::ErrorKind;
use std::time::Duration;

use rustix::net::{SendFlags, Shutdown};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::net::UnixStream;

use super::protocol::{Notice, Request, line};

/// BOUND: the size of a request, and the wait for it. A suspended caller must not block the others.
const MAX_REQUEST_BYTES: u64 = 4096;
const REQUEST_LIMIT: Duration = Duration::from_secs(10);

/// A caller. The default is one that an earlier agent served, and that has no connection.
#[derive(Default)]
pub(super) struct Caller(Option<UnixStream>);

impl Caller {
    pub fn new(stream: UnixStream) -> Self {
        Self(Some(stream))
    }

    /// Asks for the request. Returns `None` if the caller has left.
    pub async fn read_request(&mut self) -> Option<Request> {
        self.tell(&Notice::Ready);
        let mut lines = BufReader::new(self.0.as_mut()?.take(MAX_REQUEST_BYTES)).lines();
        let line = tokio::time::timeout(REQUEST_LIMIT, lines.next_line()).await.ok()?.ok()??;
        serde_json::from_str(&line).ok()
    }

    /// Sends a notice without waiting. Disconnects a caller that does not read.
    pub fn tell(&self, notice: &Notice) {
        let (Some(stream), line) = (&self.0, line(notice)) else { return };
        if rustix::net::send(stream, line.as_bytes(), SendFlags::NOSIGNAL) != Ok(line.len()) {
            let _ = rustix::net::shutdown(stream, Shutdown::Both);
        }
    }

    /// Completes when the connection has ended. A caller sends nothing after its request.
    pub async fn left(&self) {
        let Some(stream) = &self.0 else { return };
        while stream.readable().await.is_ok() {
            if !stream.try_read(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
                return;
            }
        }
    }
}
