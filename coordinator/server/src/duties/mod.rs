//! What a peer does by itself. Each duty reads the applied state, and decides only through the log.

pub mod alerts;
pub mod announce;
pub mod ca;
pub mod doctor;
pub mod leader;
pub mod metrics;
pub mod notify;
pub mod outbound;
pub mod releases;
pub mod sessions;
