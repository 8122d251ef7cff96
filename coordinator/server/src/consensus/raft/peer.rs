//! The life cycle of a peer: blank until it joins a cluster, then running.

use std::path::PathBuf;
use std::sync::Arc;

use futures::future::BoxFuture;
use rollcall_ident::{ClusterId, PeerId};
use tokio::sync::{Mutex, MutexGuard, watch};

use super::consensus::{Consensus, Observers};
use super::start_error::StartError;
use super::tuning::Tuning;
use super::wire::{RefusalV1, check_address};
use crate::consensus::storage::{DataDir, Identity};
use crate::consensus::tls::{NotAdmitted, Security, SecurityConfig};
use crate::host::environment::run_blocking;
use crate::host::shared::Shared;

/// A peer's configuration.
#[derive(Clone)]
pub struct PeerConfig {
    /// The data directory. It is created if missing, and locked.
    pub data_dir: PathBuf,
    /// `host:port` of its gRPC listener, as the other peers resolve it.
    pub address: String,
    /// Timeouts and sizes.
    pub tuning: Tuning,
    /// Callbacks for the metrics.
    pub observers: Observers,
    /// Adoption and certificates.
    pub security: SecurityConfig,
}

/// A peer. Clones share their state.
#[derive(Clone)]
pub struct Peer {
    pub(super) inner: Shared<Inner>,
}

pub(super) struct Inner {
    pub config: PeerConfig,
    pub dir: Arc<DataDir>,
    pub security: Security,
    pub running: watch::Sender<Option<Consensus>>,
    /// Held while this peer creates or joins a cluster.
    pub joining: Mutex<()>,
}

impl Peer {
    /// Locks the data directory. Starts consensus if the directory holds an identity; otherwise the peer stays blank.
    ///
    /// # Errors
    /// [`StartError`] says what to do about the directory or the configuration.
    pub async fn start(config: PeerConfig) -> Result<Self, StartError> {
        check_address(&config.address)
            .map_err(|expected| StartError::Address { address: config.address.clone(), expected })?;
        let PeerConfig { data_dir: path, address, security, .. } = config.clone();
        let (dir, identity, security) = run_blocking(move || {
            let dir = DataDir::lock(&path)?;
            let identity = dir.load_identity()?;
            identity.map_or(Ok(()), |identity| dir.check_not_outdated(identity))?;
            Ok::<_, StartError>((Arc::new(dir), identity, Security::load(&path, &address, &security)?))
        })
        .await??;
        let running = watch::Sender::new(None);
        let peer = Self { inner: Shared::new(Inner { config, dir, security, running, joining: Mutex::new(()) }) };
        match identity {
            Some(identity) => {
                peer.run_as(identity).await?.announce_address();
            }
            None if peer.security().adopts_from_network() => tracing::warn!(
                address = peer.address(),
                "this peer is blank, and anybody who reaches its port can adopt it with `rollcall cluster init`; run \
                 `rollcall-coordinator init` or `rollcall-coordinator join` for a secure cluster"
            ),
            None => tracing::info!(
                address = peer.address(),
                "this peer is blank: it waits for `rollcall-coordinator init` or `rollcall-coordinator join`"
            ),
        }
        Ok(peer)
    }

    /// Watches for consensus to start.
    pub fn running(&self) -> watch::Receiver<Option<Consensus>> {
        self.inner.running.subscribe()
    }

    /// The running peer; `None` while it is blank.
    pub fn consensus(&self) -> Option<Consensus> {
        self.inner.running.borrow().clone()
    }

    /// This peer's keys.
    pub fn security(&self) -> &Security {
        &self.inner.security
    }

    /// The advertised address.
    pub fn address(&self) -> &str {
        &self.inner.config.address
    }

    /// Stops; see [`Consensus::shutdown`].
    pub async fn shutdown(&self) {
        let _nobody_joins = self.inner.joining.lock().await;
        if let Some(consensus) = self.consensus() {
            consensus.shutdown().await;
        }
    }

    /// Starts consensus under an identity that is on disk.
    ///
    /// The future is boxed so that it is compiled once here, not in each program that awaits it.
    pub(super) fn run_as(&self, identity: Identity) -> BoxFuture<'_, Result<Consensus, StartError>> {
        Box::pin(async move {
            let PeerConfig { address, tuning, observers, .. } = self.inner.config.clone();
            let (dir, security) = (self.inner.dir.clone(), self.security().clone());
            security.run_as(identity)?;
            let consensus = Consensus::start(dir, identity, address, tuning, observers, security).await?;
            tracing::info!(cluster = %identity.cluster, peer = identity.peer.0, "this peer runs");
            self.inner.running.send_replace(Some(consensus.clone()));
            Ok(consensus)
        })
    }

    /// Makes the identity durable and starts.
    ///
    /// CRASH: once the identity is stored, a restarted peer runs under it and waits for the leader.
    pub(super) async fn store_identity_and_run(&self, identity: Identity) -> Result<Consensus, StartError> {
        let dir = self.inner.dir.clone();
        run_blocking(move || dir.store_identity(identity)).await??;
        self.run_as(identity).await
    }

    /// While the guard is held, nobody else makes this peer part of a cluster.
    pub async fn lock_adoption(&self) -> MutexGuard<'_, ()> {
        self.inner.joining.lock().await
    }

    /// Starts a blank peer under the identity from its enrolment.
    ///
    /// # Errors
    /// See [`start`](Self::start).
    pub async fn run_enrolled(
        &self,
        _adoption: MutexGuard<'_, ()>,
        identity: Identity,
    ) -> Result<Consensus, StartError> {
        self.store_identity_and_run(identity).await
    }

    /// Joins a cluster at its leader's request. Idempotent.
    pub(super) async fn join(&self, cluster: ClusterId, peer: PeerId) -> Result<(), JoinError> {
        let _one_at_a_time = self.inner.joining.lock().await;
        let wanted = Identity { cluster, peer };
        if let Some(consensus) = self.consensus() {
            let Identity { cluster, peer } = consensus.inner.identity;
            let same = consensus.inner.identity == wanted;
            return if same { Ok(()) } else { Err(RefusalV1::AlreadyJoined { cluster, peer }.into()) };
        }
        if !self.security().adopts_from_network() {
            return Err(RefusalV1::NotAdmitted { what: NotAdmitted::NotAdoptable.to_string() }.into());
        }
        self.store_identity_and_run(wanted).await?;
        Ok(())
    }
}

/// Why a join failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum JoinError {
    #[error(transparent)]
    Refused(#[from] RefusalV1),
    #[error(transparent)]
    Start(#[from] StartError),
}
