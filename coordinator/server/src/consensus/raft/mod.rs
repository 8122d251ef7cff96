//! Consensus between peers: the replicated log, leadership and membership.
//!
//! The composition root starts a [`Peer`]. It is blank until it joins a cluster, and holds a [`Consensus`] from then on.
//! Writes go through [`Consensus::propose`] and reads through [`Consensus::read`].
//!
//! Each folder exposes only what its `mod.rs` exports, and imports only from rows above its own:
//!
//! | module | job |
//! | --- | --- |
//! | `api`, `tuning`, `view`, `start_error` | shared types |
//! | `wire/` | messages and clients |
//! | `leadership/` | the current leader, failure detection, cluster time |
//! | `writing/`, `reading/` | batching and forwarding of writes; linearizable reads |
//! | `membership/` | adding, removing and moving peers |
//! | `short_replay` | the snapshots that keep a start short |
//! | `consensus` | starts the parts above and is their public handle |
//! | `peer`, `keys`, `checkup`, `export`, `releases` | the process's life cycle; moving the CA key; facts for `doctor`; saved snapshots; moving stored releases |
//! | `bootstrap`, `inbound/` | creating a cluster; serving other peers |
//!
//! # Invariants
//! - Only this module and `storage` use openraft, and no openraft type appears in the public API.
//! - A Raft id is never reused after its disk is lost. A peer without an identity is blank and accepts only a join.
//! - Every message names the cluster, the sender and the receiver. A mismatch is refused before openraft sees the message.
//! - A write is [`NotProposed`](ProposeError::NotProposed) only if it certainly reached no log. Otherwise it is
//!   [`Unknown`](ProposeError::Unknown).
//! - A linearizable read relies on a majority's confirmation after the read began (read index), never on a clock.
//!
//! # Deliberately absent
//! The meaning of commands, and the public API.

mod api;
mod bootstrap;
mod checkup;
mod consensus;
mod export;
mod inbound;
mod keys;
mod leadership;
mod membership;
mod peer;
mod reading;
mod releases;
mod short_replay;
mod start_error;
mod tuning;
mod wire;
mod writing;

pub use api::{
    Capacity, Checkup, KeyReport, Leadership, LevelTooLow, MemberStatus, MembershipError, NotProposed, Origin,
    PeerProblem, ProposeError, RaftStatus, ReadError, Unknown,
};
pub use bootstrap::FIRST_PEER;
pub use checkup::Examined;
pub use consensus::{Consensus, Observers};
pub use export::{Export, ExportError, ExportTurn};
pub use inbound::PeerService;
pub use peer::{Peer, PeerConfig};
pub(crate) use releases::fetch;
pub use start_error::StartError;
pub use tuning::Tuning;
pub use wire::check_address;
pub use writing::CommitObserver;

pub use crate::consensus::storage::types::WriteOutcome;
pub use crate::consensus::storage::{StateWatch, View};

/// Internals for the integration tests. A unit test that starts a peer would compile all of openraft a second time.
#[doc(hidden)]
pub mod for_tests {
    pub use super::wire::{
        BodyV1, CALL, ForwardedV1, FrameCodec, MAX_FRAME_BYTES, RefusalV1, ReplyV1, RequestV1, open, seal,
    };

    pub fn openraft(consensus: &super::Consensus) -> &crate::consensus::storage::types::Raft {
        &consensus.inner.raft
    }

    pub fn membership(
        consensus: &super::Consensus,
    ) -> std::sync::Arc<crate::consensus::storage::types::StoredMembership> {
        consensus.inner.directory.membership()
    }
}
