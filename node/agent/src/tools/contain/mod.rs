//! Keeps all processes of a supervised service together, even if they daemonize or overwrite their environment.
//!
//! Each start gets a *container*: a transient systemd scope, or else a cgroup, or else a subreaper. A container outlives
//! the agent. It names its node, group, main process and release, so `/proc` alone is enough to find it again.

mod cgroup;
mod launcher;
mod members;
mod name;
mod scope;
mod start;

pub use cgroup::{join_scope_of, remove_empty_cgroups};
pub use launcher::run_launcher_if_called;
pub(crate) use members::relatives_of;
pub use name::Containers;
pub use scope::is_shutting_down;
pub use start::{Launch, Reaper};
