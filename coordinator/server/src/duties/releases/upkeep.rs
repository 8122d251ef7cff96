//! Keeps this peer's files equal to the records in the state.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use rollcall_ident::{Digest, StableSort as _};
use rollcall_rollout::Store;
use tokio::time::{Instant, sleep, sleep_until};

use super::copies::survey;
use crate::consensus::raft::{Consensus, fetch};
use crate::consensus::storage::CopyError;

/// BOUND: the pause after a failure. It doubles up to the maximum.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// BOUND: the read that confirms a removal. It allows for an election.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// How often all files are read to find damage.
const SCRUB_EVERY: Duration = Duration::from_hours(24);

/// Runs until the peer stops.
pub async fn keep_up(consensus: Consensus) {
    tokio::select! {
        biased;
        () = follow_records(&consensus) => {}
        () = scrub(&consensus) => {}
    }
}

async fn follow_records(consensus: &Consensus) {
    let (mut applied, mut pause) = (consensus.applied(), FIRST_PAUSE);
    loop {
        let store = applied.current().state.store().clone();
        // ORDER: the removals make room for the fetches.
        let (swept, fetched) = (sweep(consensus, &store).await, fetch_missing(consensus, &store).await);
        let retry_at = match swept.as_ref().err().or(fetched.as_ref().err()) {
            Some(error) => {
                if pause < MAX_PAUSE && 2 * pause >= MAX_PAUSE {
                    tracing::warn!(%error, "this peer's stored releases stay out of date; see `rollcall doctor`");
                }
                pause = MAX_PAUSE.min(2 * pause);
                Some(Instant::now() + pause)
            }
            None => {
                pause = FIRST_PAUSE;
                None
            }
        };
        let due_at = retry_at.into_iter().chain(swept.ok().flatten()).min();
        let changed = async {
            // A failed fetch counts as a change too, and must not repeat without a pause.
            if retry_at.is_some() {
                sleep(FIRST_PAUSE.max(pause / 2)).await;
            }
            consensus.copies().folder().changed().notified().await;
        };
        tokio::select! {
            biased;
            is_running = applied.wait_until(|state| state.store().modified_revision() != store.modified_revision()) => {
                if !is_running {
                    return;
                }
            }
            () = changed => {}
            () = sleep_until(due_at.unwrap_or_else(Instant::now)), if due_at.is_some() => {}
        }
    }
}

/// Fetches the recorded files that this peer lacks, newest first.
async fn fetch_missing(consensus: &Consensus, store: &Store) -> Result<(), CopyError> {
    let (local, mut records) = (consensus.copies(), store.releases().values().collect::<Vec<_>>());
    records.stable_sort_by_key(|stored| Reverse(stored.revision));
    let files: Vec<_> = records.iter().map(|stored| stored.archive.file).collect();
    let held = local.holds(files.clone()).await?;
    let mut missing: Vec<_> = files.into_iter().zip(held).filter(|(_, held)| !held).map(|(file, _)| file).collect();
    local.note_missing(missing.len());
    missing.retain(|file| !local.folder().is_arriving(*file));
    if missing.is_empty() {
        return Ok(());
    }
    let (survey, mut result) = (survey(consensus, &missing).await, Ok(()));
    for (index, file) in missing.into_iter().enumerate() {
        match fetch(consensus, file, &survey.holders(index)).await {
            Ok(()) => local.note_missing(local.missing_count() - 1),
            Err(error) => result = Err(error),
        }
    }
    result
}

/// Removes the files that have no record. Returns when to look again at those that may still get one.
async fn sweep(consensus: &Consensus, store: &Store) -> Result<Option<Instant>, CopyError> {
    let (local, known) = (consensus.copies(), digests(store));
    if local.with_folder(|folder| Ok(folder.list()?)).await?.iter().all(|file| known.contains(&file.digest)) {
        return Ok(None);
    }
    // This peer may not have applied the record of a file that it holds for the majority.
    let asked_at = Instant::now();
    let view = consensus.read(asked_at + READ_TIMEOUT).await.map_err(|error| CopyError::Failed(error.to_string()))?;
    let recorded = digests(view.state.store());
    local.with_folder(move |folder| Ok(folder.sweep(&recorded, asked_at)?)).await
}

fn digests(store: &Store) -> BTreeSet<Digest> {
    store.releases().values().map(|stored| stored.archive.file.digest).collect()
}

/// Reads all files, at the start and then daily. The reader removes a damaged file, which is then fetched again.
async fn scrub(consensus: &Consensus) {
    let local = consensus.copies();
    loop {
        for file in local.with_folder(|folder| Ok(folder.list()?)).await.unwrap_or_default() {
            if let Err(CopyError::Failed(error)) = local.verify(file).await {
                tracing::error!(digest = %file.digest, error, "a stored release can't be read; fetching it again");
                if let Err(error) = fetch(consensus, file, &survey(consensus, &[file]).await.holders(0)).await {
                    tracing::error!(digest = %file.digest, %error, "could not replace a stored release");
                }
            }
        }
        local.folder().changed().notify_one();
        sleep(SCRUB_EVERY).await;
    }
}
