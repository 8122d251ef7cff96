//! `rollcall-node lock`: gives a command on this node its turn in the budgets of the node's groups.
//!
//! The caller (`command`) asks the agent through a local socket. The agent (`turn`) adds the request to the node's
//! [`rollcall_steps::Sequence`], which claims the lock, drains the services and undrains them.
//!
//! # Invariants
//! - The record is on disk before the claim and before the command may start, so a restarted agent continues.
//! - The caller and its command share a file lock. The turn lasts until the caller unlocks it, or else until all that
//!   hold it have ended.

mod caller;
mod child;
pub mod command;
mod comparison;
mod connection;
mod folder;
mod processes;
mod protocol;
mod turn;

use std::sync::Arc;

use caller::Caller;
pub(crate) use folder::{LockFolder, drain_of_older_agent};
use folder::{Record, Socket};
use tokio::sync::{Mutex, watch};
use tokio::task::JoinSet;

use crate::context::node::NodeContext;
use crate::host::backoff::Backoff;
use crate::host::disk::{DiskError, Layout};

/// BOUND: the callers that are connected to one socket. Further ones wait in its backlog.
const MAX_CALLERS: usize = 32;

/// Serves the callers of one node.
#[derive(Debug)]
pub struct LockServer {
    node: Arc<NodeContext>,
    folder: LockFolder,
    /// Callers take turns in the order of their arrival.
    turn: Mutex<()>,
    interrupted: Option<Record>,
    layout: Layout,
    /// The last lock whose command has ended, and what its comparison has missed.
    last_loss: watch::Sender<Option<(u64, String)>>,
}

impl LockServer {
    /// Restores the claim of a lock that an earlier agent held. The services must have been recovered.
    ///
    /// # Errors
    /// [`DiskError`] if the lock's record can't be read.
    pub fn open(node: Arc<NodeContext>, layout: &Layout) -> Result<Self, DiskError> {
        let folder = LockFolder::of(layout.root());
        let mut interrupted = folder.load_record()?;
        if let Some(record) = interrupted.as_mut().filter(|record| !record.drained.is_empty()) {
            record.drained.clear();
            folder.store_record(record)?;
        }
        node.sequencer.change(|sequence| sequence.lock_call = interrupted.as_ref().map(Record::call));
        Ok(Self {
            node,
            folder,
            turn: Mutex::default(),
            interrupted,
            layout: layout.clone(),
            last_loss: watch::Sender::new(None),
        })
    }

    /// Runs until the agent ends.
    pub async fn run(self) {
        let server = Arc::new(self);
        // ORDER: the interrupted lock gets the first turn.
        tokio::join!(biased; server.resume(), server.accept(Socket::Turns), server.accept(Socket::Verification));
    }

    async fn accept(self: &Arc<Self>, socket: Socket) {
        let (mut listener, mut backoff, mut callers) =
            (self.folder.listen(socket), Backoff::standard(), JoinSet::new());
        if let Err(error) = &listener {
            tracing::warn!(%error, "`rollcall-node lock` is unavailable until its socket can be created");
        }
        loop {
            if callers.len() >= MAX_CALLERS {
                callers.join_next().await;
            } else if let Ok(listener) = &listener
                && let Ok((stream, _)) = listener.accept().await
            {
                let (server, mut caller) = (Arc::clone(self), Caller::new(stream));
                callers.spawn(async move {
                    match socket {
                        Socket::Turns => server.serve(&mut caller).await,
                        Socket::Verification => server.report_verification(&mut caller, None).await,
                    }
                });
            } else {
                // The disk may be full, or the agent may be out of file descriptors.
                tokio::time::sleep(backoff.next_delay()).await;
                listener = listener.or_else(|_| self.folder.listen(socket));
            }
        }
    }
}
