//! Reads a hook's stdout and stderr.

use std::io;
use std::os::fd::OwnedFd;

use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe::Receiver;

use super::output::{Collector, Stream};

/// The read ends of a hook's output pipes.
pub(super) struct Pipes {
    out: Receiver,
    err: Receiver,
    out_open: bool,
    err_open: bool,
}

impl Pipes {
    /// Wraps the read ends of stdout and stderr.
    pub(super) fn new(out: impl Into<OwnedFd>, err: impl Into<OwnedFd>) -> io::Result<Self> {
        let [out, err] = [out.into(), err.into()].map(Receiver::from_owned_fd);
        Ok(Self { out: out?, err: err?, out_open: true, err_open: true })
    }

    /// Collects output until both pipes are closed.
    pub(super) async fn drain_to_end(&mut self, collector: &mut Collector) {
        let (mut out, mut err) = ([0; 4096], [0; 4096]);
        while self.out_open || self.err_open {
            tokio::select! {
                read = self.out.read(&mut out), if self.out_open => match read {
                    Ok(0) | Err(_) => self.out_open = false,
                    Ok(bytes) => collector.push(Stream::Out, &out[..bytes]),
                },
                read = self.err.read(&mut err), if self.err_open => match read {
                    Ok(0) | Err(_) => self.err_open = false,
                    Ok(bytes) => collector.push(Stream::Err, &err[..bytes]),
                },
            }
        }
    }

    /// Collects output until `done` completes.
    pub(super) async fn drain_until<T>(&mut self, collector: &mut Collector, done: impl Future<Output = T>) -> T {
        let draining = async {
            self.drain_to_end(collector).await;
            std::future::pending::<()>().await;
        };
        tokio::select! {
            done = done => done,
            () = draining => unreachable!("it never completes"),
        }
    }
}
