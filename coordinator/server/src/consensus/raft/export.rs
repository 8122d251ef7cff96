//! Exports a snapshot of the applied state for `snapshot save`, while the peer keeps applying.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use rollcall_ident::Revision;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout_at};

use super::consensus::Consensus;
use crate::consensus::storage::{SnapshotBuilder, SnapshotFile};
use crate::host::environment::run_blocking;

/// Why an export failed.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// BOUND: one export at a time, since each needs disk space for a copy of the state and its history.
    #[error("this peer is already exporting a snapshot; ask another peer, or retry in a few seconds")]
    Busy,
    /// The event history didn't catch up with the state in time.
    #[error("the event history of this peer doesn't get to revision {wanted} in time; ask another peer")]
    HistoryBehind {
        /// The snapshot's revision.
        wanted: Revision,
    },
    /// Writing the file failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The permit for one export.
pub struct ExportTurn {
    consensus: Consensus,
    permit: OwnedSemaphorePermit,
}

/// An exported snapshot. Dropping it deletes its file.
pub struct Export {
    /// The last revision in the snapshot.
    pub revision: Revision,
    file: SnapshotFile,
    _permit: OwnedSemaphorePermit,
}

impl Consensus {
    /// Takes the export permit.
    ///
    /// # Errors
    /// [`ExportError::Busy`].
    pub fn export_turn(&self) -> Result<ExportTurn, ExportError> {
        let permit = Arc::clone(&self.inner.exporting).try_acquire_owned().map_err(|_| ExportError::Busy)?;
        Ok(ExportTurn { consensus: self.clone(), permit })
    }
}

impl ExportTurn {
    /// Writes a snapshot of the current applied state.
    ///
    /// # Errors
    /// See [`ExportError`].
    pub async fn write(self, deadline: Instant) -> Result<Export, ExportError> {
        let inner = &self.consensus.inner;
        let view = inner.applied.borrow().clone();
        let revision = view.revision();
        let mut bounds = inner.history.subscribe();
        let recorded = bounds.wait_for(|bounds| bounds.applied >= revision);
        if !matches!(timeout_at(deadline, recorded).await, Ok(Ok(_))) {
            return Err(ExportError::HistoryBehind { wanted: revision });
        }
        let builder = SnapshotBuilder::new(view, inner.history.clone(), inner.snapshots.clone());
        let written = run_blocking(move || builder.export()).await.map_err(io::Error::other)?;
        Ok(Export { revision, file: written.map_err(io::Error::from)?, _permit: self.permit })
    }
}

impl Export {
    /// The file's size.
    pub fn bytes(&self) -> u64 {
        self.file.bytes()
    }

    /// Up to `max` bytes from `offset`; empty at its end.
    ///
    /// # Errors
    /// The file can't be read.
    pub async fn read_chunk(&self, offset: u64, max: usize) -> io::Result<Bytes> {
        self.file.read_chunk(offset, max).await
    }
}
