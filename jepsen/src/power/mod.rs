//! Simulated machines that can lose power. Each has its own namespaces and a disk that then loses unsynced data.
//!
//! - [`disk`]: a pure model of a disk's current and durable content.
//! - [`mount`]: that model as a FUSE file system with a power switch.
//! - [`machine`]: namespaces, a boot id and a disk for one program. [`first`] is its init process and [`network`] its
//!   link.
//! - [`ailment`]: injected disk errors.
//! - [`keeper`]: restarts a machine's program.
//! - [`apart`]: namespaces for the whole run.

pub mod ailment;
pub mod apart;
pub mod disk;
mod files;
pub mod first;
pub mod keeper;
pub mod machine;
pub mod mount;
pub mod network;
