//! The machine and the runtime: clocks, the network, tasks and open files.

pub mod environment;
pub mod folder_owner;
pub mod mutex;
pub mod open_files;
pub mod shared;
pub mod task;
