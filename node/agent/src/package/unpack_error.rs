//! Errors from copying or unpacking a release, before its ident is attached.

use std::io;
use std::path::{Path, PathBuf};

use rollcall_ident::ReleaseIdent;

use super::FetchError;
use crate::disk::DiskError;

/// Why a release cannot be copied or unpacked.
#[derive(Debug, thiserror::Error)]
pub(super) enum UnpackError {
    /// The release has a forbidden entry, lacks a required one, or is truncated.
    #[error("{0}")]
    Damaged(String),
    /// The disk has too little free space.
    #[error("it needs {} on the disk of {}, which has less left", format_size(*bytes), place.display())]
    NoRoom {
        /// The space that the release needs.
        bytes: u64,
        /// The destination folder.
        place: PathBuf,
    },
    /// An I/O error on the source or the destination.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

impl UnpackError {
    /// Converts this error to a [`FetchError`] for `ident`.
    pub(super) fn for_release(self, ident: &ReleaseIdent) -> FetchError {
        let ident = ident.clone();
        match self {
            Self::Damaged(problem) => FetchError::Damaged { ident, problem },
            Self::NoRoom { bytes, place } => FetchError::NoRoom { ident, bytes, place },
            Self::Disk(error) => error.into(),
        }
    }

    /// Returns a closure for `map_err` that turns "disk full" into [`Self::NoRoom`], for a release of `bytes` at
    /// `place`.
    pub(super) fn writing(path: &Path, bytes: u64, place: &Path) -> impl FnOnce(io::Error) -> Self {
        move |error| match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
                Self::NoRoom { bytes, place: place.to_owned() }
            }
            _ => DiskError::new("write", path)(error).into(),
        }
    }
}

/// Formats a size in binary units.
pub(super) fn format_size(bytes: u64) -> String {
    let units = [("GiB", 30), ("MiB", 20), ("KiB", 10)];
    match units.into_iter().find(|(_, shift)| bytes >> shift > 0) {
        Some((unit, shift)) => {
            let tenths = (u128::from(bytes) * 10) >> shift;
            format!("{}.{} {unit}", tenths / 10, tenths % 10)
        }
        None => format!("{bytes} bytes"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_use_the_largest_unit_that_fits() {
        for (bytes, expected) in [(0, "0 bytes"), (1023, "1023 bytes"), (1536, "1.5 KiB"), (17 << 30, "17.0 GiB")] {
            assert_eq!(format_size(bytes), expected);
        }
    }
}
