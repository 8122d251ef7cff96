//! Updates the address of a peer that has moved.
//!
//! The other peers don't know the new address, so the moved peer announces it to each of them until the leader has
//! recorded it. A follower passes the announcement on, because the leader may have moved too. A peer without a leader uses
//! the new address at once, because an election may need it. If all peers have moved, the config's `find_peers` has the
//! addresses to try.
//!
//! # Invariants
//! - If a data directory was copied, the process at the new address stops. A peer queries both addresses before it uses
//!   the new one, and refuses it if two processes answer.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver as _;
use rollcall_ident::PeerId;
use rollcall_rollout::Command;
use tokio::time::{sleep, timeout};

use super::Membership;
use super::changes::registered_at;
use crate::consensus::raft::api::{MembershipError, Origin};
use crate::consensus::raft::wire::{ANYBODY, BodyV1, ChangeV1, Lane, ProcessId, ReplyV1, check_address};
use crate::consensus::storage::types::PeerNode;

/// BOUND: the query for a process id.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// BOUND: the leader queries both addresses and commits the change.
const ANNOUNCE: Duration = Duration::from_secs(20);

/// The pause between attempts. A leader change ends it early.
const PAUSE: Duration = Duration::from_secs(1);

impl Membership {
    /// Announces this peer's address, and returns once the cluster has recorded it. A joining peer doesn't need this.
    pub async fn announce(self) {
        let address = self.address.clone();
        let me = self.peer_id();
        // openraft publishes the stored membership shortly after it starts.
        let mut metrics = self.raft.server_metrics();
        while self.directory.address(me).is_none() {
            if metrics.changed().await.is_err() {
                return;
            }
        }
        let mut leadership = self.leadership.clone();
        let mut told = None;
        while !self.is_known_at(&address) {
            leadership.mark_unchanged();
            match self.announce_once(&address).await {
                Ok(()) => {
                    tracing::info!(peer = me.0, address, "the others reach this peer at its new address");
                    return;
                }
                Err(error @ MembershipError::TwoProcesses { .. }) => {
                    // The process at the recorded address keeps running.
                    self.fatal.send_replace(Some(error.to_string()));
                    return;
                }
                Err(error) => {
                    // Log each error once.
                    if told.as_ref() != Some(&error) {
                        tracing::warn!(peer = me.0, address, %error, "the cluster doesn't know this peer's address yet");
                    }
                    told = Some(error);
                }
            }
            let Ok(changed) = timeout(PAUSE, leadership.changed()).await else { continue };
            if changed.is_err() {
                return;
            }
        }
    }

    /// Looks for the other peers at these addresses, until the cluster has recorded this peer's own.
    pub async fn find_moved_peers(self, addresses: Vec<String>) {
        while !self.is_known_at(&self.address) {
            for address in addresses.iter().filter(|address| **address != self.address) {
                if let Some(peer) = self.member_at(address).await.filter(|peer| *peer != self.peer_id())
                    && let Err(error) = self.use_address(peer, address).await
                {
                    tracing::debug!(peer = peer.0, address, %error, "can't use an address of find_peers");
                }
            }
            sleep(PAUSE).await;
        }
    }

    async fn member_at(&self, address: &str) -> Option<PeerId> {
        let client = self.directory.client_at(ANYBODY, address).ok()?;
        let Ok(ReplyV1::Identity(found)) = client.call(Lane::Control, BodyV1::Identify, QUERY_TIMEOUT).await else {
            return None;
        };
        found.known_as.filter(|(cluster, _)| *cluster == self.identity.cluster).map(|(_, peer)| peer)
    }

    /// Answers the announcement of another peer's new address.
    pub async fn answer_announcement(&self, peer: PeerId, address: String) -> Result<Option<PeerId>, MembershipError> {
        let leader = self.members_here().into_iter().find(|member| member.leader).map(|member| member.peer);
        // An older peer asks no further one after any other error than `NotLeading`.
        if leader.is_none()
            && let Err(error @ MembershipError::TwoProcesses { .. }) = self.use_address(peer, &address).await
        {
            return Err(error);
        }
        let change = ChangeV1::PeerMoved { peer, address };
        match leader.filter(|leader| *leader != self.peer_id()) {
            Some(leader) => self.change_there(leader, change).await,
            None => self.change_here(change).await,
        }
    }

    /// Reaches the member at `address` from now on, unless another process answers at its recorded address. Returns that one.
    async fn use_address(&self, peer: PeerId, address: &str) -> Result<String, MembershipError> {
        check_address(address)
            .map_err(|expected| MembershipError::BadAddress { address: address.to_owned(), expected })?;
        let known = self.directory.address(peer).ok_or(MembershipError::NoSuchPeer { peer })?;
        let unreachable = |what| MembershipError::Unreachable { address: address.to_owned(), what };
        let there = self.process_at(peer, address).await.map_err(unreachable)?;
        if known != address && self.process_at(peer, &known).await.is_ok_and(|process| process != there) {
            return Err(MembershipError::TwoProcesses { peer, known, announced: address.to_owned() });
        }
        self.directory.clients().note_move(peer, &known, address);
        Ok(known)
    }

    fn is_known_at(&self, address: &str) -> bool {
        let me = self.peer_id();
        let registered = self.state().peers().get(&me).is_none_or(|peer| peer.address == address);
        registered && self.directory.address(me).is_some_and(|known| known == address)
    }

    async fn announce_once(&self, address: &str) -> Result<(), MembershipError> {
        let change = ChangeV1::PeerMoved { peer: self.peer_id(), address: address.to_owned() };
        if self.leads() {
            return self.change_here(change).await.map(drop);
        }
        let members = self.members_here();
        let mut error = MembershipError::Unfinished { what: String::from("no other peer answers") };
        for member in members.iter().filter(|member| member.peer != self.peer_id()) {
            let Ok(client) = self.directory.client(member.peer) else { continue };
            match client.call(Lane::Control, BodyV1::Change(change.clone()), ANNOUNCE).await {
                Ok(ReplyV1::Changed(Ok(_))) => return Ok(()),
                Ok(ReplyV1::Changed(Err(refused @ MembershipError::TwoProcesses { .. }))) => return Err(refused),
                // That peer may only be cut off from the leader.
                Ok(ReplyV1::Changed(Err(refused))) => error = refused,
                Ok(other) => error = MembershipError::Unfinished { what: client.unexpected(&other).to_string() },
                Err(_) => {}
            }
        }
        Err(error)
    }

    /// On the leader: records a peer's new address, unless another process answers at the old one.
    pub async fn move_peer_here(&self, peer: PeerId, address: &str) -> Result<(), MembershipError> {
        let _one_at_a_time = self.changing.try_lock().map_err(|_| MembershipError::InProgress)?;
        let known = self.use_address(peer, address).await?;
        self.finish_joint_consensus().await?;
        // Addresses are unique in the registry. If two peers have swapped theirs, one must give its address up first.
        let former_owner = registered_at(&self.state(), address).filter(|owner| *owner != peer);
        if let Some(owner) = former_owner {
            let origin = Origin::coordinator(format!("peer {peer} answers at {address} now"));
            self.change_registry(Command::MovePeer { peer: owner, address: String::new() }, &origin).await?;
        }
        let registered = self.state().peers().get(&peer).is_some_and(|known| known.address != address);
        if registered {
            let origin = Origin::coordinator(format!("it was at {known}"));
            self.change_registry(Command::MovePeer { peer, address: address.to_owned() }, &origin).await?;
        }
        if known != address {
            let nodes = BTreeMap::from([(peer.0, PeerNode { grpc_addr: address.to_owned() })]);
            self.change_membership(ChangeMembers::SetNodes(nodes)).await?;
            tracing::info!(peer = peer.0, known, address, "a peer has another address");
        }
        Ok(())
    }

    /// The id of the process that answers as `peer` at `address`.
    async fn process_at(&self, peer: PeerId, address: &str) -> Result<ProcessId, String> {
        if peer == self.peer_id() && address == self.address {
            return Ok(self.process);
        }
        let client = self.directory.client_at(peer, address)?;
        match client.call(Lane::Control, BodyV1::WhichProcess, QUERY_TIMEOUT).await {
            Ok(ReplyV1::Process(process)) => Ok(process),
            Ok(other) => Err(client.unexpected(&other).to_string()),
            Err(error) => Err(error.to_string()),
        }
    }
}
