//! `rollcall-coordinator cluster recover` and `snapshot restore`: create a new cluster from one peer's data or a saved
//! snapshot, and describe the result as JSON. No peer may be running in the folder.

use std::path::Path;

use rollcall_ident::ClusterId;
use rollcall_planning::schedule_command::{command_line, options_of};
use rollcall_rollout::{Actor, Store};
use serde_json::{Value, json};

use crate::consensus::storage::{
    CopyError, RefoundError, Refounded, Refounding, ReleaseFolder, Remains, SavedReleases, SnapshotFile, look_at_peer,
    refound_peer, refound_snapshot, rejoin_invitation_file,
};
use crate::host::environment::wall_clock;
use crate::messages::convert;
use crate::program::config::{Origin, RefoundArgs};

/// Why the command failed. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum RefoundCommandError {
    /// The data cannot be recovered.
    #[error(transparent)]
    Refound(#[from] RefoundError),
    /// The operator has not confirmed with `--force` that the majority is lost.
    #[error(
        "nothing was changed. {} holds peer {peer} of cluster {cluster}, whose voters are {voters}, with everything \
         up to revision {revision} (term {term}). `--force` makes a new cluster from it, without the other peers. \
         Use it only if a majority of the peers is lost for good: changes that only they have are lost too. Compare \
         the remaining peers and take the one with the highest term, and among those the highest revision",
        path.display()
    )]
    NotForced {
        /// The data directory.
        path: std::path::PathBuf,
        /// The peer's id.
        peer: u64,
        /// The peer's cluster.
        cluster: ClusterId,
        /// The cluster's voters.
        voters: String,
        /// The index of the last entry.
        revision: u64,
        /// The term of that entry.
        term: u64,
    },
    /// The advertised address is invalid.
    #[error("{address:?} is not an address to advertise: {expected}")]
    Address {
        /// The given address.
        address: String,
        /// The expected form.
        expected: String,
    },
}

/// Creates a new cluster from a stopped peer's data directory.
///
/// # Errors
/// [`RefoundCommandError`] names the cause and the remedy.
pub fn peer(path: &Path, args: RefoundArgs, force: bool) -> Result<Value, RefoundCommandError> {
    if !force {
        let (identity, Remains { revision, term, voters, .. }) = look_at_peer(path)?;
        let voters = voters.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        return Err(RefoundCommandError::NotForced {
            path: path.to_owned(),
            peer: identity.peer.0,
            cluster: identity.cluster,
            voters,
            revision: revision.0,
            term,
        });
    }
    Ok(described(path, refound_peer(path, &refounding(args)?)?, &SavedReleases::default()))
}

/// Creates a new cluster from a saved snapshot, in an empty data directory.
///
/// # Errors
/// [`RefoundCommandError`] names the cause and the remedy.
pub fn snapshot(
    file: &SnapshotFile,
    path: &Path,
    releases: &SavedReleases,
    args: RefoundArgs,
) -> Result<Value, RefoundCommandError> {
    Ok(described(path, refound_snapshot(file, path, &refounding(args)?)?, releases))
}

/// Copies the releases that the data directory lacks from `backup`, and lists those that it still lacks. The new cluster
/// exists by now, so a failure only makes a release missing.
fn complete_releases(path: &Path, store: &Store, backup: &SavedReleases) -> Vec<Value> {
    let folder = ReleaseFolder::open(path).map_err(CopyError::from);
    let complete = |file| {
        let folder = folder.clone()?;
        if folder.holds(file) { Ok(()) } else { folder.import(file, backup) }
    };
    let missing = store.releases().iter().filter_map(|(release, stored)| {
        let problem = match complete(stored.archive.file).err()? {
            CopyError::Missing => "no file".to_owned(),
            CopyError::Mismatch | CopyError::Cut => "its file is damaged".to_owned(),
            error => format!("this peer can't take it: {error}"),
        };
        Some(json!({ "ident": release.to_string(), "digest": stored.archive.file.digest.to_string(), "problem": problem }))
    });
    missing.collect()
}

fn refounding(args: RefoundArgs) -> Result<Refounding, RefoundCommandError> {
    let RefoundArgs { advertise: address, ca_key, origin: Origin { actor, reason } } = args;
    if let Some(address) = &address {
        crate::consensus::raft::check_address(address)
            .map_err(|expected| RefoundCommandError::Address { address: address.clone(), expected })?;
    }
    let cluster = ClusterId(uuid::Uuid::new_v4().into_bytes());
    Ok(Refounding { cluster, address, actor: Actor(actor), reason, wall_time: wall_clock(), ca_key })
}

/// Adds the releases, and describes the result. The JSON field names are a public interface.
fn described(path: &Path, refounded: Refounded, releases: &SavedReleases) -> Value {
    let Refounded {
        identity,
        address,
        revision,
        remains,
        given_up,
        freeze,
        former_files,
        access,
        has_new_ca,
        store,
        receivers,
        schedules,
    } = refounded;
    let security = access.map(|access| {
        json!({
            "ca_replaced": has_new_ca,
            "invitation_file": (has_new_ca && !access.nodes.is_empty()).then(|| rejoin_invitation_file(path)),
            "nodes": access.nodes.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "suspended_users": access.suspended.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "voided_invitation_count": access.voided_invitations,
            "voided_key_count": access.voided_keys,
        })
    });
    let receivers = receivers.iter().map(|(name, subscription)| {
        json!({
            "name": name.as_str(),
            "format": subscription.format.to_string(),
            "groups": subscription.groups.0.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "kinds": subscription.kinds.iter().map(ToString::to_string).collect::<Vec<_>>(),
        })
    });
    let schedules = schedules.iter().map(|(name, schedule)| {
        let command = command_line(name.as_str(), &options_of(&convert::schedule::spec(&schedule.spec)));
        json!({ "name": name.as_str(), "command": command, "had_ping": schedule.ping.is_some() })
    });
    json!({
        "data_dir": path,
        "cluster_id": identity.cluster.to_string(),
        "former_cluster_id": remains.cluster.map(|id| id.to_string()),
        "peer_id": identity.peer.to_string(),
        "address": Some(address).filter(|address| !address.is_empty()),
        "revision": revision.0,
        "former_revision": remains.revision.0,
        "former_term": remains.term,
        "given_up_peer_ids": given_up.iter().map(ToString::to_string).collect::<Vec<_>>(),
        "freeze_id": freeze.to_string(),
        "former_files": former_files,
        "security": security,
        "removed_receivers": receivers.collect::<Vec<_>>(),
        "halted_schedules": schedules.collect::<Vec<_>>(),
        "release_count": store.releases().len(),
        "missing_releases": complete_releases(path, &store, releases),
    })
}
