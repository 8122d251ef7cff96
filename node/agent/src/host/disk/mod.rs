//! The agent's persistent state.
//!
//! The journal is appended to. Other files are replaced atomically: write a temporary file, fsync, rename, fsync the
//! folder. Readers handle missing, empty, truncated and corrupted files, and trust only data with a valid checksum.

mod claims;
mod error;
mod files;
mod identity;
mod journal;
mod layout;
mod lock;
mod mount;
mod place;
mod private;
#[cfg(test)]
#[path = "../../../../packages/src/recorded.rs"]
pub(crate) mod recorded;
mod salvage;
mod sealed;
mod session;

pub use claims::Claims;
pub use error::{DiskError, way_out};
pub use files::{
    create_data_dir, create_dir, read_optional, remove_temporaries, sync_dir, write_atomic, write_private,
    write_volatile, write_volatile_private,
};
pub use identity::{Identity, boot_id, machine_id};
pub use journal::{Journal, JournalError, highest_fence, keep_highest_fence, read_state};
pub use layout::{Layout, PATCH_RECORDS, ServiceLayout, patch_records, tasks_folder};
pub use lock::{DataDirLock, LockError};
pub use place::Place;
pub use private::{append_private, protect, protect_service_files};
pub use sealed::{open_sealed_text, read_sealed_text, seal_text};
pub use session::{Located, SessionMemory};
