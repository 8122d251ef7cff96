//! What the peer and the agent share as system services.

pub mod help;
pub mod log;
pub mod systemd;
