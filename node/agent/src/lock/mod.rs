//! `rollcall-node lock`: gives a command on this node its turn in the budgets of the node's groups.
//!
//! The caller (`command`) asks the agent through a local socket. The agent (`turn`) claims the lock in its session,
//! drains the services, lets the caller run the command, and drops the claim after the cluster has verified them.
//!
//! # Invariants
//! - The record is on disk before `drain` runs and before the command may start, so a restarted agent continues.
//! - The caller and its command share a file lock. The claim lasts while either of them holds it.

mod caller;
mod child;
pub mod command;
mod folder;
mod link;
mod protocol;
mod services;
mod shutdown;
mod turn;

use std::sync::Arc;

use caller::Caller;
use folder::LockFolder;
pub use link::LockLink;
pub use services::LockedService;
use turn::Turn;

use crate::disk::{DiskError, Layout};
use crate::driver::Backoff;
use crate::service::NodeContext;

/// Serves the callers of one node, one at a time.
#[derive(Debug)]
pub struct LockServer {
    node: Arc<NodeContext>,
    folder: LockFolder,
    services: Vec<LockedService>,
    interrupted: Option<folder::Record>,
}

impl LockServer {
    /// Restores the claim of a lock that an earlier agent held.
    ///
    /// # Errors
    /// [`DiskError`] if the lock's record can't be read.
    pub fn open(node: Arc<NodeContext>, layout: &Layout, services: Vec<LockedService>) -> Result<Self, DiskError> {
        let folder = LockFolder::of(layout.root());
        let interrupted = folder.load_record()?;
        node.lock.claim.send_replace(interrupted.as_ref().map(folder::Record::claim));
        Ok(Self { node, folder, services, interrupted })
    }

    /// Runs until the agent ends.
    pub async fn run(self) {
        tokio::join!(self.node.lock.report_claims(&self.node.outbox), self.serve());
    }

    async fn serve(&self) {
        // Callers wait in the socket's backlog meanwhile.
        let mut listener = self.folder.listen();
        if let Some(record) = self.interrupted.clone() {
            self.node.confirmed().await;
            Turn::resume(self, record).await;
        }
        if let Err(error) = &listener {
            tracing::warn!(%error, "`rollcall-node lock` is unavailable until its socket can be created");
        }
        let mut backoff = Backoff::standard();
        loop {
            if let Ok(listener) = &listener
                && let Ok((stream, _)) = listener.accept().await
            {
                Turn::serve(self, Caller::new(stream)).await;
            } else {
                // The disk may be full, or the agent may be out of file descriptors.
                tokio::time::sleep(backoff.next_delay()).await;
                listener = listener.or_else(|_| self.folder.listen());
            }
        }
    }
}
