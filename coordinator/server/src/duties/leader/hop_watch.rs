//! Logs the hops of the releases that an earlier version has stored without them. Peers embed different packs, so `apply`
//! can't look them up.

use std::collections::BTreeSet;
use std::time::Duration;

use rollcall_ident::{Hop, ReleaseIdent};
use rollcall_release::recipes::{PACK_KEY, Pack};
use rollcall_rollout::{Command, State, StoreCommand, StoredRelease};
use tokio::time::sleep;

use crate::consensus::proposals::propose;
use crate::consensus::raft::Consensus;
use crate::consensus::storage::CopyError;
use crate::duties::releases::unpack;
use crate::messages::convert::store::hops_fit;

/// The pause after a failure, such as that of a file which this peer still fetches.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// Runs while this peer is the leader.
pub(super) async fn run(consensus: Consensus) {
    let mut applied = consensus.applied();
    let mut examined = BTreeSet::new();
    loop {
        let view = applied.current();
        let revision = view.state.store().modified_revision();
        examined.retain(|release| view.state.store().get(release).is_some());
        let open = unexamined(&view.state, &examined);
        drop(view);
        let mut has_failed = false;
        for (release, stored) in open {
            if log_hops(&consensus, &release, &stored).await {
                examined.insert(release);
            } else {
                has_failed = true;
            }
        }
        if has_failed {
            sleep(RETRY_PAUSE).await;
        } else if !applied.wait_until(|state| state.store().modified_revision() != revision).await {
            return;
        }
    }
}

fn unexamined(state: &State, examined: &BTreeSet<ReleaseIdent>) -> Vec<(ReleaseIdent, StoredRelease)> {
    let releases = state.store().releases().iter().filter(|(release, stored)| {
        stored.hops.is_empty() && stored.settings.contains_key(PACK_KEY) && !examined.contains(*release)
    });
    releases.map(|(release, stored)| (release.clone(), stored.clone())).collect()
}

/// Returns whether the release needs nothing more.
async fn log_hops(consensus: &Consensus, release: &ReleaseIdent, stored: &StoredRelease) -> bool {
    match hops_of(consensus, release, stored).await {
        Ok(hops) if hops.is_empty() || !hops_fit(&hops) => true,
        Ok(hops) => {
            let command = StoreCommand::NoteHops { release: release.clone(), hops };
            propose(consensus, Command::Store(Box::new(command))).await.is_some()
        }
        Err(error) => {
            tracing::debug!(%release, %error, "can't read the hops of a release yet");
            false
        }
    }
}

/// A release from a user's pack holds that pack's rules.
async fn hops_of(consensus: &Consensus, release: &ReleaseIdent, stored: &StoredRelease) -> Result<Vec<Hop>, CopyError> {
    if let Ok(built_in) = Pack::find(&stored.settings[PACK_KEY]) {
        return Ok(built_in.hops());
    }
    let unpacked = unpack(consensus.copies(), release, stored.archive).await?;
    Ok(unpacked.map(|release| release.recipe.pack().hops()).unwrap_or_default())
}
