//! The *worker*, which runs `rollcall-packages` for steps and patches: this program under another first argument.
//!
//! For `preflight` and `install` the worker is the hook's process, and replaces itself with the hook when it is done. It
//! thus has the hook's journal record, time limit and log, and outlives the agent as a hook does. For a patch it is the
//! child of the task's keeper.

mod job;
mod pins;
mod worker;

pub(crate) use job::Job;
pub use job::{Question, Task};
pub(crate) use pins::pins_of;
pub use pins::wanted_by_wire;
pub(crate) use worker::{LOCK_PATIENCE, PROGRAM, patch_arguments};
pub use worker::{ask, run_worker_if_called};
