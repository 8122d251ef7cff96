//! Creates a cluster. This peer becomes the first voter and then adds the others one by one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::errors::{InitializeError, RaftError};
use rollcall_ident::{ClusterId, PeerId};
use rollcall_rollout::{Command, Proof, Rejection, Reply, State, known_level};
use tokio::sync::MutexGuard;
use tokio::time::{Instant, timeout};

use super::api::{MembershipError, Origin};
use super::consensus::Consensus;
use super::peer::Peer;
use super::wire::{self, Clients, check_address, identify};
use crate::consensus::storage::Identity;
use crate::consensus::storage::types::PeerNode;
use crate::host::environment;

/// The peer that makes the cluster. No later peer gets this id: entry 1 of the log is the first leader's blank one.
pub const FIRST_PEER: PeerId = PeerId(1);

/// BOUND: for the first peer to elect itself and write.
const FIRST_WRITES: Duration = Duration::from_secs(15);

/// BOUND: for the raises to this build's level. Each takes a sync of the log.
const RAISES: Duration = Duration::from_secs(30);

impl Peer {
    /// Creates a cluster from this blank peer and the blank peers at `others`. Returns once all are voters.
    ///
    /// Nothing is created unless all peers are reachable and blank. After a later interruption the cluster exists, and
    /// `add_peer` adds the missing peers.
    ///
    /// # Errors
    /// [`MembershipError`] names the peer that caused the failure.
    pub async fn init_cluster(&self, others: &[String], origin: Origin) -> Result<ClusterId, MembershipError> {
        let consensus = {
            let _one_at_a_time = self.inner.joining.lock().await;
            let identity = match self.consensus() {
                Some(consensus) => unfinished_identity(&consensus)?,
                None => new_identity(),
            };
            if self.security().requires_tls() {
                return Err(refused(String::from(
                    "this peer has the keys of a secure cluster; run `rollcall-coordinator init` or `join`",
                )));
            }
            self.check_all_blank(identity, others).await?;
            let consensus = match self.consensus() {
                Some(consensus) => consensus,
                None => self.store_identity_and_run(identity).await.map_err(|error| unfinished(error.to_string()))?,
            };
            self.write_first(&consensus, &origin).await?;
            await_raises(&consensus).await?;
            consensus
        };
        for address in others {
            consensus.add_peer(address, origin.clone()).await?;
        }
        Ok(consensus.cluster_id())
    }

    /// Creates a cluster of this peer alone, or finishes an interrupted attempt. An existing cluster stays as it is.
    ///
    /// # Errors
    /// The call can be repeated.
    pub async fn init_alone(
        &self,
        _adoption: &MutexGuard<'_, ()>,
        origin: &Origin,
    ) -> Result<Consensus, MembershipError> {
        let consensus = match self.consensus() {
            Some(consensus) => consensus,
            None => self.store_identity_and_run(new_identity()).await.map_err(|error| unfinished(error.to_string()))?,
        };
        if self.security().roster().is_provisional && unfinished_identity(&consensus).is_ok() {
            self.write_first(&consensus, origin).await?;
        }
        if self.security().roster().is_provisional {
            await_raises(&consensus).await?;
        }
        Ok(consensus)
    }

    async fn check_all_blank(&self, me: Identity, others: &[String]) -> Result<(), MembershipError> {
        let mut seen = BTreeSet::from([self.address()]);
        for address in others {
            let bad = |expected: &str| MembershipError::BadAddress {
                address: address.clone(),
                expected: expected.to_owned(),
            };
            check_address(address).map_err(|expected| bad(&expected))?;
            if !seen.insert(address) {
                return Err(bad("an address of another peer, named once"));
            }
        }
        let clients = Clients::new(me, self.security().clone());
        for address in others {
            let unreachable = |what| MembershipError::Unreachable { address: address.clone(), what };
            let client = clients.to(wire::ANYBODY, address).map_err(unreachable)?;
            match identify(&client).await.map_err(unreachable)?.known_as {
                None => {}
                // An interrupted attempt has already added this peer.
                Some((theirs, _)) if theirs == me.cluster => {}
                Some((theirs, peer)) => {
                    return Err(MembershipError::OtherCluster {
                        address: address.clone(),
                        theirs,
                        peer,
                        ours: me.cluster,
                    });
                }
            }
        }
        Ok(())
    }

    /// Writes the initial membership and registers the first peer.
    async fn write_first(&self, consensus: &Consensus, origin: &Origin) -> Result<(), MembershipError> {
        let node = PeerNode { grpc_addr: self.address().to_owned() };
        match consensus.inner.raft.initialize(BTreeMap::from([(FIRST_PEER.0, node)])).await {
            // An earlier attempt has already initialised the log.
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {}
            Err(error) => return Err(unfinished(error.to_string())),
        }
        let deadline = Instant::now() + FIRST_WRITES;
        let cluster_id = consensus.cluster_id();
        let first = propose_first(consensus, origin, Command::InitCluster { cluster_id }, deadline).await?;
        match first {
            Ok(_) => {}
            Err(Rejection::AlreadyInitialized(known)) if known == cluster_id => {}
            Err(rejection) => return Err(refused(rejection.to_string())),
        }
        let own = Command::AddPeer { address: self.address().to_owned() };
        match propose_first(consensus, origin, own, deadline).await? {
            Ok(Reply::PeerAdded(FIRST_PEER)) | Err(Rejection::PeerAddressTaken { peer: FIRST_PEER, .. }) => Ok(()),
            Ok(other) => Err(refused(format!("the registry answers {other:?}"))),
            Err(rejection) => Err(refused(rejection.to_string())),
        }
    }
}

/// A new cluster begins at level 1, as the logs of all releases do. Its first peer raises the level by itself.
async fn await_raises(consensus: &Consensus) -> Result<(), MembershipError> {
    let is_raised = |state: &State| state.feature_level() == known_level();
    match timeout(RAISES, consensus.applied().wait_until(is_raised)).await {
        Ok(true) => Ok(()),
        Ok(false) | Err(_) => Err(unfinished(format!("the cluster has not reached feature level {}", known_level()))),
    }
}

fn new_identity() -> Identity {
    Identity { cluster: ClusterId(environment::random_id().into_bytes()), peer: FIRST_PEER }
}

async fn propose_first(
    consensus: &Consensus,
    origin: &Origin,
    command: Command,
    deadline: Instant,
) -> Result<Result<Reply, Rejection>, MembershipError> {
    // A new cluster starts at a feature level that has no proofs.
    let origin = Origin { proof: Proof::Claimed, ..origin.clone() };
    let applied = consensus.propose_until(origin.proposal(command), deadline).await;
    applied
        .map(|applied| applied.outcome.map_err(|rejection| *rejection))
        .map_err(|error| unfinished(error.to_string()))
}

/// Returns the identity of a first peer that was interrupted before it registered itself. Any other peer already has a
/// cluster.
fn unfinished_identity(consensus: &Consensus) -> Result<Identity, MembershipError> {
    let identity = consensus.inner.identity;
    let written = consensus.state().state.peers().contains_key(&FIRST_PEER);
    if identity.peer == FIRST_PEER && !written {
        return Ok(identity);
    }
    Err(MembershipError::AlreadyInitialised { cluster: identity.cluster, peer: identity.peer })
}

fn unfinished(what: String) -> MembershipError {
    MembershipError::Unfinished { what }
}

fn refused(what: String) -> MembershipError {
    MembershipError::Refused { what }
}
