//! Starts, identifies and signals processes. Each leads its own process group, is identified by pid and start time, and
//! is watched through a pidfd, or by a thread where the kernel has none.
//!
//! # Invariants
//! - A process's identity is checked immediately before each signal. Pids 0 and 1 and the agent's own group are never
//!   signalled.
//! - With pidfds, nothing polls. They report the exit of both children and adopted processes.

mod account;
mod exit;
mod handle;
mod inherited;
mod launch;
mod listeners;
mod open_files;
mod pipe;
mod procfs;
mod signal;

pub use account::Account;
pub use exit::Exit;
pub use handle::{Process, SpawnError, group_gone};
pub(crate) use launch::{execute, launch};
pub use listeners::{Listener, Listeners, children_of, listening_addresses, listens, process_tree};
pub use open_files::{raise_open_file_limit, withhold_inherited_files};
pub use pipe::{open_pipe, pipe_id, reopen_pipe};
pub use procfs::{ProcessStat, environment_value, find_by_environment, members_of_group, read_stat};
pub(crate) use procfs::{all_pids, ignores_signal};
pub use signal::{ProcessKey, kill_by_environment, kill_by_environment_but_daemons};
pub(crate) use signal::{kill_all, signal_parent, signal_process};

use procfs::has_in_environment;
use signal::group_exists;
