//! Adds, removes and moves peers, transfers leadership, and reports each peer's status.

mod changes;
mod moved;
mod status;
mod transfer;

use std::sync::Arc;

use rollcall_ident::PeerId;
use rollcall_rollout::State;
use tokio::sync::{Mutex, watch};

use super::api::Leadership;
use super::leadership::FailureDetector;
use super::reading::Reader;
use super::tuning::Tuning;
use super::wire::{Directory, ProcessId};
use super::writing::Writer;
use crate::consensus::storage::types::Raft;
use crate::consensus::storage::{AppliedState, Identity};
use crate::host::shared::Shared;

/// This peer's handle for membership changes. Clones share their state.
#[derive(Clone)]
pub struct Membership {
    pub identity: Identity,
    /// The address that this process advertises.
    pub address: String,
    pub process: ProcessId,
    pub tuning: Tuning,
    pub raft: Raft,
    pub directory: Directory,
    pub writer: Writer,
    pub reader: Reader,
    pub detector: FailureDetector,
    pub leadership: watch::Receiver<Option<Leadership>>,
    pub applied: watch::Receiver<AppliedState>,
    /// Held during a change, so that only one runs at a time.
    pub changing: Arc<Mutex<()>>,
    /// Stops this peer with a reason.
    pub fatal: watch::Sender<Option<String>>,
}

impl Membership {
    fn peer_id(&self) -> PeerId {
        self.identity.peer
    }

    fn leads(&self) -> bool {
        self.leadership.borrow().is_some_and(|leadership| leadership.is_me)
    }

    fn state(&self) -> Shared<State> {
        self.applied.borrow().state.clone()
    }
}
