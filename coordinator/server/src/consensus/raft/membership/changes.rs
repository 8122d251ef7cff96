//! Adds and removes peers. Repeating an interrupted request resumes it.
//!
//! To add a peer, the leader registers its address, which assigns the id. It then tells the peer to join, replicates to
//! it as a learner, and promotes it to voter. Removal reverses these steps.
//!
//! # Invariants
//! - An id is assigned once. A blank peer always gets a new one, even at a former peer's address.
//! - A peer is removed only if a majority of the remaining voters is alive.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use rollcall_ident::PeerId;
use rollcall_rollout::{Command, Proof, Reply, State};
use tokio::time::{Instant, timeout};

use super::Membership;
use crate::consensus::raft::StateWatch;
use crate::consensus::raft::api::{Leadership, MemberStatus, MembershipError, Origin, ProposeError};
use crate::consensus::raft::wire::{
    self, BodyV1, CallError, ChangeV1, IdentityV1, Lane, RefusalV1, ReplyV1, check_address, identify,
};
use crate::consensus::storage::Identity;
use crate::consensus::storage::types::{PeerNode, TypeConfig};
use crate::host::task::spawn;

/// BOUND: for a new peer to catch up, its snapshot included.
const CATCH_UP: Duration = Duration::from_secs(120);

/// BOUND: for a change of the membership to be committed.
const COMMIT: Duration = Duration::from_secs(15);

/// BOUND: a forwarded change. Slightly longer than the leader's own timeouts.
const FORWARDED: Duration = Duration::from_secs(150);

/// BOUND: the wait for a leader. Longer than an election.
const FIND_LEADER: Duration = Duration::from_secs(10);

/// The pause before retrying with the same leader.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// BOUND: a query of another peer, and a join, which stores the identity and starts consensus.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);
const JOIN: Duration = Duration::from_secs(10);

/// BOUND: the wait for the new CA key after a removal.
const ROTATION: Duration = Duration::from_secs(5);

type WriteError = RaftError<TypeConfig, ClientWriteError<TypeConfig>>;

impl Membership {
    pub async fn add_peer(&self, address: &str, origin: Origin) -> Result<PeerId, MembershipError> {
        check_address(address)
            .map_err(|expected| MembershipError::BadAddress { address: address.to_owned(), expected })?;
        let added = self.change(ChangeV1::AddPeer { address: address.to_owned(), origin: origin.into() }).await?;
        added.ok_or_else(|| unfinished(String::from("the leader didn't say which id it has")))
    }

    pub async fn remove_peer(&self, peer: PeerId, origin: Origin) -> Result<(), MembershipError> {
        // The entries of an open cluster carry no proof.
        let change = if origin.proof == Proof::Claimed || self.state().access().ca.is_none() {
            ChangeV1::RemovePeer { peer, origin: origin.into() }
        } else {
            ChangeV1::RemovePeerWithProof { peer, proof: origin.proof, origin: origin.into() }
        };
        self.change(change).await.map(drop)
    }

    pub async fn transfer_leader(&self, to: PeerId) -> Result<(), MembershipError> {
        self.change(ChangeV1::MoveLeader { to }).await.map(drop)
    }

    pub async fn members(&self) -> Vec<MemberStatus> {
        let leadership = *self.leadership.borrow();
        if let Some(Leadership { peer, is_me: false, .. }) = leadership
            && let Ok(client) = self.directory.client(peer)
            && let Ok(ReplyV1::Members(Ok(members))) = client.call(Lane::Control, BodyV1::Members, QUERY_TIMEOUT).await
        {
            return members;
        }
        self.members_here()
    }

    /// Runs the change on the leader, and retries across leader changes.
    async fn change(&self, change: ChangeV1) -> Result<Option<PeerId>, MembershipError> {
        let deadline = Instant::now() + FIND_LEADER;
        let mut leadership = self.leadership.clone();
        loop {
            let now = *leadership.borrow_and_update();
            let error = match now {
                None => unfinished(String::from("no leader is known")),
                Some(Leadership { is_me: true, .. }) => match self.change_here(change.clone()).await {
                    Err(error @ MembershipError::NotLeading { .. }) => error,
                    result => return result,
                },
                Some(Leadership { peer, .. }) => match self.change_there(peer, change.clone()).await {
                    Err(error @ MembershipError::NotLeading { .. }) => error,
                    result => return result,
                },
            };
            if Instant::now() >= deadline {
                return Err(error);
            }
            // Peers learn of a leader change at different times.
            if let Ok(Err(_)) = timeout(RETRY_PAUSE, leadership.changed()).await {
                return Err(error);
            }
        }
    }

    pub(super) async fn change_there(
        &self,
        leader: PeerId,
        change: ChangeV1,
    ) -> Result<Option<PeerId>, MembershipError> {
        let client = self.directory.client(leader).map_err(unfinished)?;
        match client.call(Lane::Control, BodyV1::Change(change), FORWARDED).await {
            Ok(ReplyV1::Changed(result)) => result,
            Ok(other) => Err(unfinished(client.unexpected(&other).to_string())),
            Err(error) => Err(unfinished(error.to_string())),
        }
    }

    /// Runs the change if this peer is the leader. The change continues if the caller disconnects, so it isn't left
    /// half done.
    pub async fn change_here(&self, change: ChangeV1) -> Result<Option<PeerId>, MembershipError> {
        self.check_leads()?;
        let this = self.clone();
        let work = spawn(async move {
            let result = match change {
                ChangeV1::AddPeer { address, origin } => {
                    this.add_peer_here(&address, origin.with(Proof::Claimed)).await.map(Some)
                }
                ChangeV1::RemovePeer { peer, origin } => {
                    this.remove_peer_here(peer, origin.with(Proof::Claimed)).await.map(|()| None)
                }
                ChangeV1::RemovePeerWithProof { peer, origin, proof } => {
                    this.remove_peer_here(peer, origin.with(proof)).await.map(|()| None)
                }
                ChangeV1::MoveLeader { to } => this.move_leader_here(to).await.map(|()| None),
                ChangeV1::PeerMoved { peer, address } => this.move_peer_here(peer, &address).await.map(|()| None),
            };
            // A leader that is cut off does not know the peers that its successor has registered.
            if result.as_ref().is_err_and(follows_from_the_registry) && this.reader.confirm_here().await.is_err() {
                return Err(MembershipError::NotLeading { peer: this.peer_id() });
            }
            result
        });
        work.await.unwrap_or_else(|_| Err(unfinished(String::from("the leader is stopping"))))
    }

    pub fn check_leads(&self) -> Result<(), MembershipError> {
        if self.leads() { Ok(()) } else { Err(MembershipError::NotLeading { peer: self.peer_id() }) }
    }

    async fn add_peer_here(&self, address: &str, origin: Origin) -> Result<PeerId, MembershipError> {
        let _one_at_a_time = self.changing.try_lock().map_err(|_| MembershipError::InProgress)?;
        self.finish_joint_consensus().await?;
        if self.state().access().ca.is_some() && registered_at(&self.state(), address).is_none() {
            let what = format!(
                "a peer of a secure cluster adds itself; run `rollcall invite peer`, then `rollcall-coordinator join` at {address}"
            );
            return Err(MembershipError::Refused { what });
        }
        let found = self.identify(address).await?;
        let level = self.state().feature_level();
        if found.feature_level < level {
            let address = address.to_owned();
            return Err(MembershipError::TooOld { address, known: found.feature_level, level });
        }
        let known_as = found.known_as.map(|(cluster, peer)| Identity { cluster, peer });
        let peer = match known_as {
            Some(identity) => self.known_peer(address, identity)?,
            None => self.register(address, &origin).await?,
        };
        self.join(peer, address).await?;
        self.replicate_to(peer, address).await?;
        self.promote_to_voter(peer).await?;
        tracing::info!(peer = peer.0, address, "a peer was added");
        Ok(peer)
    }

    /// Asks the process at `address` for its identity.
    async fn identify(&self, address: &str) -> Result<IdentityV1, MembershipError> {
        let unreachable = |what| MembershipError::Unreachable { address: address.to_owned(), what };
        let client = self.directory.client_at(wire::ANYBODY, address).map_err(unreachable)?;
        identify(&client).await.map_err(unreachable)
    }

    /// Accepts an existing identity only if it belongs to a current peer of this cluster.
    fn known_peer(&self, address: &str, found: Identity) -> Result<PeerId, MembershipError> {
        let ours = self.identity.cluster;
        if found.cluster != ours {
            let address = address.to_owned();
            return Err(MembershipError::OtherCluster { address, theirs: found.cluster, peer: found.peer, ours });
        }
        let state = self.state();
        if !state.peers().contains_key(&found.peer) && self.directory.membership().get_node(&found.peer.0).is_none() {
            return Err(MembershipError::WasRemoved { address: address.to_owned(), peer: found.peer });
        }
        Ok(found.peer)
    }

    /// Gives the peer at `address` a new id.
    async fn register(&self, address: &str, origin: &Origin) -> Result<PeerId, MembershipError> {
        let membership = self.directory.membership();
        let same_address = membership.nodes().find(|(_, node)| node.grpc_addr == address);
        if let Some((id, _)) = same_address {
            return Err(MembershipError::LostDisk { address: address.to_owned(), peer: PeerId(*id) });
        }
        // Remove the registration of an interrupted attempt. The peer may have used that id and lost its disk.
        let stale = registered_at(&self.state(), address);
        if let Some(peer) = stale {
            self.change_registry(Command::RemovePeer { peer }, origin).await?;
        }
        match self.change_registry(Command::AddPeer { address: address.to_owned() }, origin).await? {
            Reply::PeerAdded(peer) => Ok(peer),
            other => Err(MembershipError::Refused { what: format!("the registry answers {other:?}") }),
        }
    }

    pub async fn change_registry(&self, command: Command, origin: &Origin) -> Result<Reply, MembershipError> {
        let applied =
            self.writer.propose_here(origin.proposal(command), COMMIT).await.map_err(|error| match error {
                ProposeError::NotProposed { reason } => unfinished(reason.to_string()),
                ProposeError::Unknown { reason } => unfinished(reason.to_string()),
            })?;
        applied.outcome.map_err(|rejection| MembershipError::Refused { what: rejection.to_string() })
    }

    /// Tells the peer to store its identity and start.
    async fn join(&self, peer: PeerId, address: &str) -> Result<(), MembershipError> {
        let unreachable = |what| MembershipError::Unreachable { address: address.to_owned(), what };
        let client = self.directory.client_at(peer, address).map_err(unreachable)?;
        match client.call(Lane::Control, BodyV1::Join, JOIN).await {
            Ok(ReplyV1::Joined) => Ok(()),
            Ok(other) => Err(unfinished(client.unexpected(&other).to_string())),
            Err(CallError::Refused { refusal: RefusalV1::AlreadyJoined { cluster, peer }, .. }) => {
                let identity = Identity { cluster, peer };
                Err(self.known_peer(address, identity).err().unwrap_or(MembershipError::InProgress))
            }
            Err(error) => Err(unfinished(error.to_string())),
        }
    }

    async fn replicate_to(&self, peer: PeerId, address: &str) -> Result<(), MembershipError> {
        if self.directory.membership().voter_ids().any(|voter| voter == peer.0) {
            return Ok(());
        }
        let node = PeerNode { grpc_addr: address.to_owned() };
        match timeout(CATCH_UP, self.raft.add_learner(peer.0, node, true)).await {
            Ok(result) => result.map(drop).map_err(|error| changing(&error)),
            Err(_) => Err(unfinished(format!("peer {peer} has not caught up within {CATCH_UP:?}"))),
        }
    }

    async fn promote_to_voter(&self, peer: PeerId) -> Result<(), MembershipError> {
        if self.directory.membership().voter_ids().any(|voter| voter == peer.0) {
            return Ok(());
        }
        self.change_membership(ChangeMembers::AddVoterIds(BTreeSet::from([peer.0]))).await
    }

    pub async fn change_membership(&self, change: ChangeMembers<u64, PeerNode>) -> Result<(), MembershipError> {
        // ORDER: a leader may change the membership only after it has committed an entry of its own term.
        self.check_leads()?;
        match timeout(COMMIT, self.raft.change_membership(change, false)).await {
            Ok(result) => result.map(drop).map_err(|error| changing(&error)),
            Err(_) => Err(unfinished(String::from("it was not committed in time"))),
        }
    }

    /// Finishes a change of the voters that was interrupted between its two steps.
    pub async fn finish_joint_consensus(&self) -> Result<(), MembershipError> {
        if self.directory.membership().get_joint_config().len() > 1 {
            self.change_membership(ChangeMembers::AddVoterIds(BTreeSet::new())).await?;
        }
        Ok(())
    }

    /// Finishes an interrupted voter change whenever this peer becomes leader. Until then, commits need both the old and
    /// the new majority.
    pub async fn resume_changes(self) {
        let mut leadership = self.leadership.clone();
        while leadership.changed().await.is_ok() {
            if self.leads()
                && let Err(error) = self.finish_joint_consensus().await
            {
                tracing::warn!(%error, "could not finish an interrupted membership change");
            }
        }
    }

    async fn remove_peer_here(&self, peer: PeerId, origin: Origin) -> Result<(), MembershipError> {
        let one_at_a_time = self.changing.try_lock().map_err(|_| MembershipError::InProgress)?;
        self.finish_joint_consensus().await?;
        self.check_may_remove(peer, &origin)?;
        let members = self.members_here();
        let registered = self.state().peers().contains_key(&peer);
        let Some(member) = members.iter().find(|member| member.peer == peer) else {
            // Only the registration is left, from an interrupted removal or join.
            return match registered {
                true => self.change_registry(Command::RemovePeer { peer }, &origin).await.map(drop),
                false => Err(MembershipError::NoSuchPeer { peer }),
            };
        };
        if self.check_quorum_without(member, &members).is_err() {
            let staying = members.iter().filter(|other| other.voter && other.peer != peer);
            self.await_first_answers(&staying.map(|other| other.peer).collect()).await;
            self.check_leads()?;
            self.check_quorum_without(member, &members)?;
        }
        if peer == self.peer_id() {
            let successor = self.best_successor().ok_or_else(|| MembershipError::CantLead {
                peer,
                what: String::from("it leads now, and no other voter is alive and caught up to take over"),
            })?;
            self.move_leader_here(successor).await?;
            drop(one_at_a_time);
            // The caller retries on the new leader.
            return Err(MembershipError::NotLeading { peer });
        }
        if member.voter {
            self.change_membership(ChangeMembers::RemoveVoters(BTreeSet::from([peer.0]))).await?;
        }
        if self.directory.membership().get_node(&peer.0).is_some() {
            self.change_membership(ChangeMembers::RemoveNodes(BTreeSet::from([peer.0]))).await?;
        }
        if registered {
            self.change_registry(Command::RemovePeer { peer }, &origin).await?;
        }
        tracing::info!(peer = peer.0, "a peer was removed");
        // The leader's tasks replace the CA key. If that takes longer, they finish it in the background.
        let mut applied = StateWatch::new(self.applied.clone());
        let _ = timeout(
            ROTATION,
            applied.wait_until(|state| !state.peers().contains_key(&peer) && !state.access().needs_rotation),
        )
        .await;
        Ok(())
    }

    /// ORDER: Raft's membership changes before the registry does, so `apply` would refuse too late.
    fn check_may_remove(&self, peer: PeerId, origin: &Origin) -> Result<(), MembershipError> {
        let state = self.state();
        let allowed = state.authorize(&origin.proposal(Command::RemovePeer { peer }), state.now());
        allowed.map_err(|rejection| MembershipError::Refused { what: rejection.to_string() })?;
        let security = self.directory.clients().security();
        if security.roster().key_of(peer).is_some() && security.authority().is_none() {
            let me = self.peer_id();
            let what = format!(
                "the leader, peer {me}, needs the CA key to replace it; run `rollcall-coordinator join` there first"
            );
            return Err(MembershipError::Refused { what });
        }
        Ok(())
    }

    /// Checks that a majority of the remaining voters is alive.
    fn check_quorum_without(&self, gone: &MemberStatus, members: &[MemberStatus]) -> Result<(), MembershipError> {
        if !gone.voter {
            return Ok(());
        }
        let peer = gone.peer;
        let staying: Vec<_> = members.iter().filter(|member| member.voter && member.peer != peer).collect();
        if staying.is_empty() {
            return Err(MembershipError::LastVoter { peer });
        }
        let live_peers = self.live_peers();
        let live = staying.iter().filter(|member| live_peers.contains(&member.peer)).count();
        if live <= staying.len() / 2 {
            return Err(MembershipError::WouldLoseQuorum { peer, live: live as u64, voters: staying.len() as u64 });
        }
        Ok(())
    }
}

/// Addresses are unique in the registry.
pub(super) fn registered_at(state: &State, address: &str) -> Option<PeerId> {
    state.peers().values().find(|peer| peer.address == address).map(|peer| peer.id)
}

fn follows_from_the_registry(error: &MembershipError) -> bool {
    use MembershipError::{LostDisk, NoSuchPeer, Refused, WasRemoved};
    matches!(error, LostDisk { .. } | NoSuchPeer { .. } | Refused { .. } | WasRemoved { .. })
}

fn unfinished(what: String) -> MembershipError {
    MembershipError::Unfinished { what }
}

fn changing(error: &WriteError) -> MembershipError {
    match error {
        RaftError::APIError(ClientWriteError::ChangeMembershipError(ChangeMembershipError::InProgress(_))) => {
            MembershipError::InProgress
        }
        error => unfinished(error.to_string()),
    }
}
