//! Keeps the removal of a peer from losing stored releases.

use rollcall_ident::PeerId;
use tonic::{Code, Status};

use crate::api::calls::{Api, Caller};
use crate::duties::releases::{self, Shortfall};
use crate::messages::convert;

/// BOUND: the releases that a refusal names.
const MAX_NAMED: usize = 20;

/// Copies each release to a majority of the voters that remain without `leaving`.
///
/// # Errors
/// Names the releases for which that failed.
pub async fn secure_releases(api: &Api, caller: &Caller, leaving: PeerId) -> Result<(), Status> {
    let consensus = api.consensus()?;
    let voters = releases::voters(&consensus);
    let staying: Vec<_> = voters.iter().copied().filter(|voter| *voter != leaving).collect();
    // The removal itself refuses an unknown peer and the last voter. A learner counts for no majority.
    if staying.len() == voters.len() || staying.is_empty() {
        return Ok(());
    }
    let view = api.read(caller, None).await?;
    let (releases, files): (Vec<_>, Vec<_>) =
        view.state.store().releases().iter().map(|(release, stored)| (release, stored.archive.file)).unzip();
    if files.is_empty() {
        return Ok(());
    }
    tracing::info!(peer = leaving.0, releases = files.len(), "verifying the stored releases before a peer is removed");
    let mut short = releases::copy_to_majority(&consensus, &files, &staying).await;
    if !short.is_empty() {
        // A release that was removed or has expired meanwhile has lost its copies, and needs none.
        let latest = api.read(caller, None).await?;
        let recorded_file = |release| Some(latest.state.store().releases().get(release)?.archive.file);
        short.retain(|(index, _)| recorded_file(releases[*index]) == Some(files[*index]));
    }
    if short.is_empty() {
        return Ok(());
    }
    let line = |(index, shortfall): &(usize, Shortfall)| match shortfall {
        Shortfall::NoCopy => format!("\n  {}: no peer that answers has a copy", releases[*index]),
        Shortfall::Failed(failures) => format!("\n  {}: {failures}", releases[*index]),
    };
    let mut named: String = short.iter().take(MAX_NAMED).map(line).collect();
    if short.len() > MAX_NAMED {
        named += &format!("\n  and {} more", short.len() - MAX_NAMED);
    }
    let message = format!(
        "peer {leaving} was not removed, because these releases can't be copied to a majority of the remaining \
         voters:{named}\nBring the peers back, upload or remove the releases, or accept their loss with \
         `rollcall cluster remove-peer {leaving} --abandon-releases`"
    );
    Err(convert::problem(Code::FailedPrecondition, "releases_at_risk", message))
}
