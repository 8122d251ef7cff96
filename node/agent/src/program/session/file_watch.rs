//! Waits for a change to some files, which need not exist.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use tokio::io::unix::AsyncFd;

/// A file's inode, mode, size and change time.
type Version = (u64, u32, u64, i64, i64);

/// Files as they were at one moment.
#[derive(Debug)]
pub(super) struct FileWatch(Vec<(PathBuf, Option<Version>)>);

impl FileWatch {
    pub(super) fn new(paths: impl IntoIterator<Item = PathBuf>) -> Self {
        Self(paths.into_iter().map(|path| (path.clone(), version(&path))).collect())
    }

    /// Completes when a file differs from that moment. Never completes without inotify, so callers need a timeout.
    pub(super) async fn changed(&self) {
        if let Err(error) = self.wait().await {
            tracing::debug!(%error, "can't watch the credentials");
            std::future::pending::<()>().await;
        }
    }

    #[allow(deprecated, reason = "the replacement is unsafe, and the descriptor is owned")]
    async fn wait(&self) -> io::Result<()> {
        let events = AsyncFd::new(inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?)?;
        let flags =
            WatchFlags::MOVE | WatchFlags::ATTRIB | WatchFlags::CLOSE_WRITE | WatchFlags::CREATE | WatchFlags::DELETE;
        loop {
            for folder in self.0.iter().filter_map(|(path, _)| path.ancestors().skip(1).find(|it| it.is_dir())) {
                inotify::add_watch(&events, folder, flags)?;
            }
            if self.0.iter().any(|(path, seen)| version(path) != *seen) {
                return Ok(());
            }
            let mut buffer = [0_u8; 4096];
            events.async_io(tokio::io::Interest::READABLE, |fd| Ok(rustix::io::read(fd, &mut buffer[..])?)).await?;
        }
    }
}

fn version(path: &Path) -> Option<Version> {
    let file = path.metadata().ok()?;
    // A failed write changes the folder's times, and must not trigger the next attempt.
    let (seconds, nanoseconds) = if file.is_dir() { (0, 0) } else { (file.ctime(), file.ctime_nsec()) };
    Some((file.ino(), file.mode(), file.size(), seconds, nanoseconds))
}
