//! Raises the agent's soft limit of open files, and gives its children the original limit and none of its files.
//!
//! A program that calls `select` breaks on descriptors above 1,023, so services and hooks must not inherit the raised limit.
//! Setting a limit between `fork` and `exec` needs unsafe code. The agent lowers its own limit during each spawn instead.

use std::fs;
use std::io;
use std::process::Child;
use std::sync::{Mutex, PoisonError};

use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit, setrlimit};

/// BOUND: descriptors that the spawn and the agent's other threads may open while the limit is lowered.
const HEADROOM: u64 = 64;

/// The soft limit before it was raised. The lock also serialises spawns, because all threads share the limit.
static ORIGINAL: Mutex<Option<u64>> = Mutex::new(None);

/// Raises the soft limit of open files to the hard limit.
///
/// # Errors
/// The system refused the change.
pub fn raise_open_file_limit() -> io::Result<()> {
    let mut original = ORIGINAL.lock().unwrap_or_else(PoisonError::into_inner);
    let limit = getrlimit(Resource::Nofile);
    if limit.current != limit.maximum {
        setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit })?;
        *original = limit.current;
    }
    Ok(())
}

/// Keeps the descriptors that the agent's parent left open from all children. A hook or a service could otherwise use a
/// file of root's, or hold a lock or a pipe after the agent has ended. They stay open here, because they may hold a lock
/// for the agent.
pub fn withhold_inherited_files() {
    close_fds::set_fds_cloexec(3, &[]);
}

/// Calls `spawn` so that the child gets the soft limit that the agent started with.
pub(super) fn with_original_limit(spawn: impl FnOnce() -> io::Result<Child>) -> io::Result<Child> {
    let guard = ORIGINAL.lock().unwrap_or_else(PoisonError::into_inner);
    let Some(soft) = *guard else {
        drop(guard);
        return spawn();
    };
    let raised = getrlimit(Resource::Nofile);
    let original = Rlimit { current: Some(soft), ..raised };
    let has_room = open_file_count().is_some_and(|count| count + HEADROOM < soft);
    if has_room && setrlimit(Resource::Nofile, original).is_ok() {
        let child = spawn();
        if let Err(error) = setrlimit(Resource::Nofile, raised) {
            tracing::warn!(%error, "can't raise the limit of open files again");
        }
        return child;
    }
    // The agent needs the raised limit itself. The child then runs with it for a moment.
    let child = spawn()?;
    if let Err(error) = prlimit(Some(Pid::from_child(&child)), Resource::Nofile, original) {
        tracing::warn!(pid = child.id(), %error, "the process keeps the agent's raised limit of open files");
    }
    Ok(child)
}

fn open_file_count() -> Option<u64> {
    fs::read_dir("/proc/self/fd").ok()?.count().try_into().ok()
}
