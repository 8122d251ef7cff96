//! Waits until a log file is written, created or replaced.

use std::io::{self, ErrorKind};
use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use rustix::io::Errno;

/// The kernel's notifications.
pub(super) struct Changes(OwnedFd);

impl Changes {
    pub fn new() -> io::Result<Self> {
        Ok(Self(inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?))
    }

    /// Watches the file that has this path now, and the folders above it for one that takes its place.
    pub fn watch(&self, path: &Path) -> io::Result<()> {
        let new_entries = WatchFlags::CREATE | WatchFlags::MOVED_TO | WatchFlags::ATTRIB;
        // ORDER: from the top, so that a folder is either watched or its creation is noticed.
        for folder in path.ancestors().skip(1).take(2).collect::<Vec<_>>().into_iter().rev() {
            self.add(folder, new_entries)?;
        }
        self.add(path, WatchFlags::MODIFY)
    }

    fn add(&self, path: &Path, flags: WatchFlags) -> io::Result<()> {
        match inotify::add_watch(&self.0, path, flags) {
            Ok(_) | Err(Errno::NOENT | Errno::ACCESS) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Waits for a change since the last call, and returns `false` if `input` is closed instead. Fails when nobody reads
    /// `output` any more, as after a crash of the agent.
    pub fn wait(&self, input: &impl AsFd, output: &impl AsFd) -> io::Result<bool> {
        let mut awaited = [
            PollFd::new(&self.0, PollFlags::IN),
            PollFd::new(output, PollFlags::empty()),
            PollFd::new(input, PollFlags::empty()),
        ];
        rustix::io::retry_on_intr(|| poll(&mut awaited, None))?;
        if !awaited[1].revents().is_empty() {
            return Err(ErrorKind::BrokenPipe.into());
        }
        if !awaited[2].revents().is_empty() {
            return Ok(false);
        }
        // The caller looks at the files again, so the events themselves don't matter.
        rustix::io::read(&self.0, &mut [0; 4096])?;
        Ok(true)
    }
}
