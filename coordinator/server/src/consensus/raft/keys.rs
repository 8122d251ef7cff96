//! Moves CA keys and sealing keys between peers, and makes an enrolled peer a voter.
//!
//! A key is always pulled, never pushed, so [`Consensus::give_key`] is the only place where one leaves for a peer.

use std::time::Duration;

use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use rollcall_ident::{PeerId, Revision};
use rollcall_rollout::{MAX_RECEIVERS, SealingKeyId};
use rollcall_tls::{KeyId, PrivateKey};
use tokio::time::{Instant, sleep};

use super::api::MembershipError;
use super::consensus::Consensus;
use super::wire::{self, BodyV1, IdentityV1, KeyPemV1, Lane, ReplyV1};
use crate::consensus::storage::{KeyError, KeyUse};
use crate::consensus::tls::Sender;
use crate::host::task::spawn;

/// BOUND: a call that at most reads a file.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);
/// BOUND: a call that syncs a file.
const STORE_TIMEOUT: Duration = Duration::from_secs(8);

/// BOUND: a promotion, including the transfer of a snapshot.
const PROMOTE_TIMEOUT: Duration = Duration::from_secs(160);
/// BOUND: retries of a promotion. They outlast an election and the joins of other peers.
const RETRY_FOR: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

impl Consensus {
    /// The other members that this peer reaches by TLS.
    fn peers_with_keys(&self) -> Vec<PeerId> {
        let (roster, me) = (self.security().roster(), self.peer_id());
        let has_key = |peer| roster.key_of(peer).is_some();
        roster.peers.keys().copied().filter(|peer| *peer != me && has_key(me) && has_key(*peer)).collect()
    }

    pub(super) async fn ask(&self, peer: PeerId, body: BodyV1, timeout: Duration) -> Option<ReplyV1> {
        self.inner.directory.client(peer).ok()?.call(Lane::Control, body, timeout).await.ok()
    }

    /// Opens the TLS connections of Raft to every other peer.
    pub async fn connect_to_peers(&self) {
        let clients: Vec<_> =
            self.peers_with_keys().into_iter().flat_map(|peer| self.inner.directory.client(peer)).collect();
        let mut calls = Vec::new();
        for client in &clients {
            calls
                .extend([Lane::Control, Lane::Bulk].map(|lane| client.call(lane, BodyV1::WhichProcess, QUERY_TIMEOUT)));
        }
        join_all(calls).await;
    }

    /// Asks the other peers for the current CA key, unless this peer has it.
    ///
    /// # Errors
    /// The key can't be stored. It is no error if no peer has it.
    pub async fn fetch_current_ca_key(&self) -> Result<(), KeyError> {
        let security = self.security();
        let Some(pin) = security.pin().filter(|_| security.authority().is_none()) else { return Ok(()) };
        self.fetch_key(KeyUse::Ca, pin).await
    }

    /// Asks the other peers for a key, and stores it.
    ///
    /// # Errors
    /// The key can't be stored. It is no error if no peer has it.
    pub async fn fetch_key(&self, purpose: KeyUse, id: KeyId) -> Result<(), KeyError> {
        let mut answers: FuturesUnordered<_> =
            self.peers_with_keys().into_iter().map(|peer| self.ask_key(peer, purpose, id)).collect();
        while let Some(answer) = answers.next().await {
            if let Some(key) = answer {
                return self.security().store_shared_key(purpose, key).await;
            }
        }
        Ok(())
    }

    async fn ask_key(&self, peer: PeerId, purpose: KeyUse, id: KeyId) -> Option<PrivateKey> {
        let body = match purpose {
            KeyUse::Ca => BodyV1::CaKey { pin: id.0 },
            KeyUse::Sealing => BodyV1::SealingKey { id: id.0 },
        };
        let ReplyV1::CaKey(pem) = self.ask(peer, body, QUERY_TIMEOUT).await? else { return None };
        PrivateKey::from_pem(&pem?.0).ok().filter(|key| key.id() == id)
    }

    /// INVARIANT: a certificate isn't enough, since a removed peer can sign one until the rotation.
    pub(super) async fn give_key(&self, to: Sender, purpose: KeyUse, id: KeyId) -> Option<KeyPemV1> {
        let Sender::Registered(_) = to else { return None };
        Some(KeyPemV1(self.security().load_shared_key(purpose, id).await.ok()??.to_pem()))
    }

    /// Those of the keys that this peer lacks.
    pub async fn missing_sealing_keys(&self, ids: &[SealingKeyId]) -> Vec<SealingKeyId> {
        let mut missing = Vec::new();
        for id in ids.iter().take(MAX_RECEIVERS) {
            if !matches!(self.security().sealing_key(*id).await, Ok(Some(_))) {
                missing.push(*id);
            }
        }
        missing
    }

    /// Those of the keys that each peer lacks. Peers that don't answer are left out.
    pub async fn survey_sealing_keys(&self, ids: &[SealingKeyId]) -> Vec<(PeerId, Vec<SealingKeyId>)> {
        let ask = |peer| async move {
            if peer == self.peer_id() {
                return Some((peer, self.missing_sealing_keys(ids).await));
            }
            match self.ask(peer, BodyV1::MissingSealingKeys(ids.to_vec()), QUERY_TIMEOUT).await? {
                ReplyV1::MissingSealingKeys(missing) => Some((peer, missing)),
                _ => None,
            }
        };
        let peers: Vec<PeerId> = self.members_here().iter().map(|member| member.peer).collect();
        join_all(peers.into_iter().map(ask)).await.into_iter().flatten().collect()
    }

    /// Tells the other peers to fetch a new key from this one. Returns whether a majority of the voters has it.
    pub async fn spread_key(&self, purpose: KeyUse, id: KeyId, revision: Revision) -> bool {
        let voters: Vec<_> = self.inner.directory.membership().voter_ids().map(PeerId).collect();
        let body = match purpose {
            KeyUse::Ca => BodyV1::TakeCaKey { pin: id.0, revision },
            KeyUse::Sealing => BodyV1::TakeSealingKey { id: id.0, revision },
        };
        // Tasks, so that the slower peers get the key too.
        let offer = |peer| {
            let (this, body) = (self.clone(), body.clone());
            spawn(async move { (peer, this.ask(peer, body, STORE_TIMEOUT).await) })
        };
        let mut answers: FuturesUnordered<_> = self.peers_with_keys().into_iter().map(offer).collect();
        let mut holders = usize::from(voters.contains(&self.peer_id()));
        while holders <= voters.len() / 2 {
            let Some(answer) = answers.next().await else { return false };
            holders +=
                usize::from(matches!(answer, Ok((peer, Some(ReplyV1::CaKeyTaken(true)))) if voters.contains(&peer)));
        }
        true
    }

    /// Fetches and stores a new key.
    pub(super) async fn take_key(&self, from: Sender, purpose: KeyUse, id: KeyId, revision: Revision) -> Option<()> {
        let (Sender::Registered(from) | Sender::Certified(from)) = from else { return None };
        // ORDER: this peer must know of every removal first, or it could pass the key on to a removed peer.
        let view = self.applied().wait_for(revision, Instant::now() + STORE_TIMEOUT).await?;
        self.security().follow(&view).await.ok()?;
        let stored = self.security().store_shared_key(purpose, self.ask_key(from, purpose, id).await?).await;
        stored.inspect_err(|error| tracing::error!(%error, ?purpose, "could not store a new key")).ok()
    }

    /// Asks the peers at `endpoints` to replicate to this enrolled peer and to make it a voter.
    ///
    /// # Errors
    /// The leader's refusal, or the last failure.
    pub async fn become_voter(&self, endpoints: &[String]) -> Result<(), MembershipError> {
        let deadline = Instant::now() + RETRY_FOR;
        for endpoint in endpoints.iter().cycle() {
            if self.inner.directory.membership().voter_ids().any(|voter| voter == self.peer_id().0) {
                break;
            }
            match self.ask_promotion(endpoint).await.unwrap_or_else(|what| Err(MembershipError::Unfinished { what })) {
                Err(
                    MembershipError::InProgress
                    | MembershipError::NotLeading { .. }
                    | MembershipError::Unfinished { .. },
                ) if Instant::now() < deadline => sleep(RETRY_PAUSE).await,
                result => return result,
            }
        }
        Ok(())
    }

    /// The outer error is that of the call, and the inner one is the leader's.
    async fn ask_promotion(&self, endpoint: &str) -> Result<Result<(), MembershipError>, String> {
        let call = |peer, body, timeout| async move {
            let client = self.inner.directory.client_at(peer, endpoint)?;
            client.call(Lane::Control, body, timeout).await.map_err(|error| error.to_string())
        };
        let address = self.inner.membership.address.clone();
        if let ReplyV1::Identity(IdentityV1 { known_as: Some((_, peer)), .. }) =
            call(wire::ANYBODY, BodyV1::Identify, QUERY_TIMEOUT).await?
            && let ReplyV1::Changed(result) = call(peer, BodyV1::Promote { address }, PROMOTE_TIMEOUT).await?
        {
            return Ok(result.map(drop));
        }
        Err(format!("{endpoint} gave a reply of the wrong kind"))
    }
}
