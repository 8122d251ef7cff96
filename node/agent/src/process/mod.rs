//! Processes: started in a group of their own, known by pid and start time, watched through a pidfd.
//!
//! # Invariants
//! - No signal goes to a process whose identity wasn't just checked, nor to pid 0, 1 or our own group.
//! - Nothing polls: an exit is an event on the pidfd, for our children and for processes that were re-adopted.

mod account;
mod handle;
mod inherited;
mod launch;
mod open_files;
mod pipe;
mod procfs;
mod signal;

pub use account::Account;
pub use handle::{Process, SpawnError, group_gone};
pub(crate) use launch::launch;
pub use open_files::raise_open_file_limit;
pub use pipe::{open_pipe, pipe_id, reopen_pipe};
pub use procfs::{ProcessStat, environment_value, find_by_environment, members_of_group, read_stat};
pub use signal::{ProcessKey, kill_by_environment, kill_by_environment_but_daemons};

use procfs::has_in_environment;
use signal::group_exists;
