//! Updates the address of a peer that has moved.
//!
//! The other peers don't know the new address, so the moved peer announces it to each of them until it reaches the
//! leader.
//!
//! # Invariants
//! - If a data directory was copied, the process at the new address stops. The leader queries both addresses and
//!   refuses the change if two processes answer.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver as _;
use rollcall_ident::PeerId;
use rollcall_rollout::Command;
use tokio::time::timeout;

use super::Membership;
use crate::raft::api::{MembershipError, Origin};
use crate::raft::wire::{BodyV1, ChangeV1, Lane, ProcessId, ReplyV1, check_address};
use crate::storage::types::PeerNode;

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
            let Ok(client) = self.directory.client_at(member.peer, &member.address) else { continue };
            match client.call(Lane::Control, BodyV1::Change(change.clone()), ANNOUNCE).await {
                Ok(ReplyV1::Changed(Ok(_))) => return Ok(()),
                Ok(ReplyV1::Changed(Err(refused))) => {
                    // The leader's refusal is final.
                    if !matches!(refused, MembershipError::NotLeading { .. }) {
                        return Err(refused);
                    }
                    error = refused;
                }
                Ok(other) => error = MembershipError::Unfinished { what: client.unexpected(&other).to_string() },
                Err(_) => {}
            }
        }
        Err(error)
    }

    /// On the leader: records a peer's new address, unless another process answers at the old one.
    pub async fn move_peer_here(&self, peer: PeerId, address: &str) -> Result<(), MembershipError> {
        check_address(address)
            .map_err(|expected| MembershipError::BadAddress { address: address.to_owned(), expected })?;
        let _one_at_a_time = self.changing.try_lock().map_err(|_| MembershipError::InProgress)?;
        self.finish_joint_consensus().await?;
        let known = self.directory.address(peer).ok_or(MembershipError::NoSuchPeer { peer })?;
        let unreachable = |what| MembershipError::Unreachable { address: address.to_owned(), what };
        let there = self.process_at(peer, address).await.map_err(unreachable)?;
        if known != address && self.process_at(peer, &known).await.is_ok_and(|process| process != there) {
            return Err(MembershipError::TwoProcesses { peer, known, announced: address.to_owned() });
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
