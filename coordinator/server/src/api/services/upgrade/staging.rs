//! Makes the release of an upgrade, and finds its ident.

use std::collections::BTreeMap;
use std::os::unix::fs::FileExt as _;

use bytes::Bytes;
use rollcall_ident::{Digest, ReleaseIdent, WallTime};
use rollcall_planning::Cluster as _;
use rollcall_planning::upgrade::Edition;
use rollcall_release::Draft;
use rollcall_release::recipes::{PackDraft, RecipeError};
use rollcall_rollout::{Archive, ArchiveFormat, Rejection, State, StoreRejection, StoredFile};
use tonic::Status;

use super::host::{Host, PlanError};
use crate::api::services::upload::{MAX_CHUNK_BYTES, TIMESTAMP_FORMAT, first_free, not_stored};
use crate::consensus::raft::{Consensus, View};
use crate::duties::releases::{MAX_PACK_ARCHIVE_BYTES, Spread};
use crate::host::environment::run_blocking;

/// The target of an upgrade.
pub(super) struct Staged {
    pub ident: ReleaseIdent,
    pub archive: Archive,
    pub settings: BTreeMap<String, String>,
    /// The archive, unless it is stored already.
    bytes: Option<Bytes>,
}

impl Staged {
    pub fn stored(ident: &ReleaseIdent, state: &State) -> Result<Self, Rejection> {
        let stored = state.store().get(ident).ok_or_else(|| StoreRejection::NotStored(ident.clone()))?;
        Ok(Self { ident: ident.clone(), archive: stored.archive, settings: stored.settings.clone(), bytes: None })
    }

    /// Copies the base. A stored release with the same files stands for the copy, and so keeps its history and its quarantine.
    pub async fn copy(edition: Edition, made_at: WallTime, view: &View, host: &Host) -> Result<Self, PlanError> {
        let (written, draft) = in_background(move || {
            let written = edition.copy()?;
            let time = jiff::Timestamp::from_millisecond(made_at.0.cast_signed()).map_err(failed)?;
            let draft = Draft::open(&written.folder, &time.strftime(TIMESTAMP_FORMAT).to_string()).map_err(failed)?;
            Ok((written, draft))
        })
        .await?;
        let alike = view.state.stored_alike(draft.ident(), draft.contents()).cloned();
        if let Some(alike) = alike
            && contents_of(&alike, host).await? == Some(draft.contents())
        {
            return Ok(Self::stored(&alike, &view.state)?);
        }
        let ident = first_free(view.state.store(), draft.ident());
        in_background(move || Self::pack(&written, &draft, ident)).await
    }

    fn pack(written: &PackDraft, draft: &Draft, ident: ReleaseIdent) -> Result<Self, PlanError> {
        let packed = draft.archive(&ident, MAX_PACK_ARCHIVE_BYTES).map_err(failed)?;
        let mut bytes = vec![0; usize::try_from(packed.bytes).map_err(failed)?];
        packed.file.read_exact_at(&mut bytes, 0).map_err(failed)?;
        let file = StoredFile { digest: packed.digest, size_bytes: packed.bytes };
        let archive = Archive { file, format: ArchiveFormat::TarZst, contents: draft.contents() };
        Ok(Self { ident, archive, settings: written.recipe.public_values(), bytes: Some(bytes.into()) })
    }

    /// Returns once a majority of the voters has synced a new archive.
    pub async fn spread(&self, consensus: &Consensus) -> Result<(), Status> {
        let Some(mut rest) = self.bytes.clone() else { return Ok(()) };
        let file = self.archive.file;
        let mut spread = Spread::begin(consensus, file).await.map_err(|failures| not_stored(file, &failures))?;
        while !rest.is_empty() && spread.send(rest.split_to(rest.len().min(MAX_CHUNK_BYTES))).await {}
        spread.finish().await.map_err(|failures| not_stored(file, &failures))
    }
}

/// Hashes the files of a stored release. The hash in its record is only its uploader's word.
async fn contents_of(ident: &ReleaseIdent, host: &Host) -> Result<Option<Digest>, PlanError> {
    let Ok(release) = host.release(ident).await? else { return Ok(None) };
    in_background(move || {
        Ok(Draft::open(release.folder.path(), release.ident.release()).ok().map(|draft| draft.contents()))
    })
    .await
}

pub(super) async fn in_background<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, PlanError> + Send + 'static,
) -> Result<T, PlanError> {
    run_blocking(work).await.map_err(|error| Status::internal(format!("planning failed: {error}")))?
}

fn failed(error: impl ToString) -> RecipeError {
    RecipeError::Failed(error.to_string())
}
