//! A release from a pack, ready for its upload.

use rollcall_release::recipes::PackDraft;

use super::LocalRelease;
use crate::input::failure::Failure;

/// A checked release, with the temporary folder that holds it.
pub struct Draft {
    pub release: LocalRelease,
    pub written: PackDraft,
}

impl Draft {
    pub fn open(written: PackDraft) -> Result<Self, Failure> {
        Ok(Self { release: LocalRelease::open(&written.folder)?, written })
    }
}
