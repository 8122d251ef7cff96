//! Injects ENOSPC and EIO errors into a simulated disk.

use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};

/// A disk's failure mode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Illness {
    /// Creating and writing fail with ENOSPC. Syncing still works.
    FullDisk,
    /// Creating, writing and syncing fail with EIO.
    BadDisk,
}

/// The operations that can fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// Creating a file, folder or link.
    Create,
    /// Writing data.
    Write,
    /// Syncing a file or folder.
    Sync,
}

/// A disk's current failure mode and its count of failed operations.
#[derive(Debug, Default)]
pub struct Ailment {
    illness: AtomicU8,
    refused_count: AtomicU64,
}

impl Ailment {
    /// Sets the failure mode. `None` makes the disk healthy.
    pub fn set(&self, illness: Option<Illness>) {
        let number = match illness {
            None => 0,
            Some(Illness::FullDisk) => 1,
            Some(Illness::BadDisk) => 2,
        };
        self.illness.store(number, Ordering::SeqCst);
    }

    /// Whether a failure mode is set.
    pub fn is_failing(&self) -> bool {
        self.illness.load(Ordering::SeqCst) != 0
    }

    /// The total number of failed operations.
    pub fn refused_count(&self) -> u64 {
        self.refused_count.load(Ordering::SeqCst)
    }

    /// Returns the failure mode if `call` must fail now, and counts the failure.
    pub(crate) fn refuses(&self, call: Operation) -> Option<Illness> {
        let illness = match (self.illness.load(Ordering::SeqCst), call) {
            (1, Operation::Create | Operation::Write) => Illness::FullDisk,
            (2, Operation::Create | Operation::Write | Operation::Sync) => Illness::BadDisk,
            _ => return None,
        };
        self.refused_count.fetch_add(1, Ordering::SeqCst);
        Some(illness)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_disk_still_syncs_but_failing_disk_does_not() {
        let ailment = Ailment::default();
        assert_eq!((ailment.refuses(Operation::Write), ailment.is_failing()), (None, false));
        ailment.set(Some(Illness::FullDisk));
        assert_eq!(
            (ailment.refuses(Operation::Create), ailment.refuses(Operation::Sync)),
            (Some(Illness::FullDisk), None)
        );
        ailment.set(Some(Illness::BadDisk));
        assert_eq!((ailment.refuses(Operation::Sync), ailment.is_failing()), (Some(Illness::BadDisk), true));
        ailment.set(None);
        assert_eq!((ailment.refuses(Operation::Sync), ailment.refused_count()), (None, 2));
    }
}
