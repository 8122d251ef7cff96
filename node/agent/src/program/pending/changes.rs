//! Waits until files have changed or a process has ended, and then until the machine is quiet.

use std::ffi::OsString;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::host::process::Process;

/// An installation or a refresh counts as over when it has written nothing for this long.
const QUIET: Duration = Duration::from_secs(2);

/// BOUND: how long changes without a pause put a scan off.
const LONGEST_DELAY: Duration = Duration::from_secs(300);

/// BOUND: the processes that are watched. The end of one causes a scan, which names the next ones.
const MAX_PROCESSES: usize = 64;

/// The changes since one moment.
pub(super) struct Changes {
    events: AsyncFd<OwnedFd>,
    /// Each watch, with the only name in its folder that counts, if there is one.
    watches: Vec<(i32, Option<OsString>)>,
}

impl Changes {
    /// Watches files, and the entries of folders. A path need not exist.
    #[allow(deprecated, reason = "the replacement is unsafe, and the descriptor is owned")]
    pub fn watch(paths: &[PathBuf]) -> io::Result<Self> {
        let events = AsyncFd::new(inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?)?;
        let entries = WatchFlags::CREATE | WatchFlags::DELETE | WatchFlags::MOVE | WatchFlags::MASK_ADD;
        let add = |path: &Path, flags| match inotify::add_watch(&events, path, flags) {
            Err(rustix::io::Errno::NOENT | rustix::io::Errno::NOTDIR) => Ok(None),
            added => added.map(Some),
        };
        let mut watches = Vec::new();
        for path in paths {
            // The nearest folder tells when the path appears or is replaced.
            for (child, folder) in path.ancestors().zip(path.ancestors().skip(1)) {
                if let Some(watch) = add(folder, entries)? {
                    watches.push((watch, child.file_name().map(OsString::from)));
                    break;
                }
            }
            // A reader may set a file's mode, but only a refresh sets those in a folder.
            let content = if path.is_dir() { WatchFlags::MODIFY | WatchFlags::ATTRIB } else { WatchFlags::MODIFY };
            watches.extend(add(path, entries | content)?.map(|watch| (watch, None)));
        }
        Ok(Self { events, watches })
    }

    /// Completes after a change, the end of one of the processes, or `request`, once no further change follows.
    pub async fn settled(self, processes: &[u32], request: impl Future<Output = ()>, on_first_change: impl FnOnce()) {
        let mut exits = JoinSet::new();
        for process in processes.iter().take(MAX_PROCESSES).map(|pid| Process::watch(*pid)) {
            exits.spawn(async move {
                if let Some(process) = process {
                    process.exited().await;
                }
            });
        }
        tokio::select! {
            () = self.next() => {}
            () = request => {}
            Some(_) = exits.join_next() => {}
        }
        on_first_change();
        let _ = timeout(LONGEST_DELAY, async { while timeout(QUIET, self.next()).await.is_ok() {} }).await;
    }

    /// Completes at the next change that counts.
    async fn next(&self) {
        loop {
            match self.events.async_io(Interest::READABLE, |events| self.read(events)).await {
                Ok(true) => return,
                Ok(false) => {}
                // The runtime is shutting down.
                Err(_) => std::future::pending().await,
            }
        }
    }

    /// Reads some events, and tells whether one of them counts.
    fn read(&self, events: &OwnedFd) -> io::Result<bool> {
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut reader = inotify::Reader::new(events, &mut buffer);
        let mut counts = false;
        loop {
            let event = reader.next()?;
            let is_named =
                |name: &OsString| event.file_name().is_some_and(|it| it.to_bytes() == name.as_encoded_bytes());
            counts |= event.events().contains(ReadFlags::QUEUE_OVERFLOW)
                || self.watches.iter().any(|(watch, only)| *watch == event.wd() && only.as_ref().is_none_or(is_named));
            if reader.is_buffer_empty() {
                return Ok(counts);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use super::*;

    #[tokio::test]
    async fn only_a_change_of_a_watched_path_counts() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        fs::create_dir(path("lists")).unwrap();
        fs::write(path("status"), "").unwrap();
        let counts = |change: &dyn Fn() -> io::Result<()>| {
            let changes = Changes::watch(&["status", "lists", "signal", "absent/file"].map(path)).unwrap();
            change().unwrap();
            changes.read(changes.events.get_ref()).unwrap_or(false)
        };
        assert!(!counts(&|| fs::write(path("status-new"), "new")));
        assert!(!counts(&|| File::options().write(true).open(path("status")).and(fs::read(path("status"))).map(drop)));
        assert!(counts(&|| fs::rename(path("status-new"), path("status"))));
        assert!(counts(&|| fs::write(path("status"), "in place")));
        assert!(counts(&|| fs::write(path("lists/main"), "")));
        assert!(counts(&|| fs::write(path("signal"), "")));
        assert!(counts(&|| fs::create_dir(path("absent"))));
    }
}
