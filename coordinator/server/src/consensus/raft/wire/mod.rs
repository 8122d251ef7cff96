//! Peer-to-peer messages and the clients that send them.

mod acknowledged;
mod client;
mod codec;
mod convert;
mod directory;
#[cfg(test)]
mod format;
mod identify;
mod messages;
mod network;

pub use client::{CallError, Clients, Lane, PeerClient, check_address};
pub use codec::{FrameCodec, MAX_FRAME_BYTES};
pub use directory::Directory;
pub use identify::identify;
pub use messages::*;
pub use network::Network;
