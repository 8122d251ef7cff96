//! Serves the requests of other peers.

mod file;
mod heartbeat;
mod receive;
mod service;

pub use service::PeerService;
