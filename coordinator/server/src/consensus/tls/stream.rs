//! An accepted connection that its [`ConnectionInfo`] can close.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::OwnedSemaphorePermit;
use tonic::transport::server::Connected;

use super::ConnectionInfo;
use crate::host::environment::Connection as Stream;

/// An accepted connection of any transport.
pub struct Connection {
    stream: Box<dyn Stream>,
    info: ConnectionInfo,
    file: Option<OwnedSemaphorePermit>,
}

impl Connection {
    /// Wraps a stream whose handshake has finished.
    pub fn new(stream: impl Stream + 'static, info: ConnectionInfo) -> Self {
        Self { stream: Box::new(stream), info, file: None }
    }

    /// Counts the connection against a file budget until it is dropped.
    pub(crate) fn holding(mut self, file: OwnedSemaphorePermit) -> Self {
        self.file = Some(file);
        self
    }

    pub(crate) fn info(&self) -> &ConnectionInfo {
        &self.info
    }

    fn open_stream(&mut self, context: &Context<'_>) -> io::Result<Pin<&mut Box<dyn Stream>>> {
        self.info.wake_on_close(context.waker());
        if self.info.is_closed() {
            Err(io::ErrorKind::ConnectionAborted.into())
        } else {
            Ok(Pin::new(&mut self.stream))
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.info.close();
    }
}

impl Connected for Connection {
    type ConnectInfo = ConnectionInfo;

    fn connect_info(&self) -> ConnectionInfo {
        self.info.clone()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.open_stream(context)?.poll_read(context, buffer)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.open_stream(context)?.poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.open_stream(context)?.poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.open_stream(context)?.poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.open_stream(context)?.poll_shutdown(context)
    }
}
