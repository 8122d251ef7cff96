//! What all programs need from Linux: the atomic replacement of a file, and the facts in `/proc`.

mod atomic_writer;
pub mod proc;

pub use atomic_writer::{AtomicWriter, folder_of, sync_folder};
