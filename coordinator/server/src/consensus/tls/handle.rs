//! The handle to this peer's keys and roster.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, OnceLock};

use arc_swap::ArcSwap;
use rollcall_ident::PeerId;
use rollcall_rollout::SealingKeyId;
use rollcall_tls::{Authority, Chain, KeyId, PrivateKey};
use tokio::sync::{Notify, watch};

use super::SealingKey;
use super::http_certificate::HttpCertificate;
use super::leader_clock::LeaderClock;
use super::own_certificate::OwnCertificate;
use crate::consensus::storage::{Identity, KeyError, KeyFolder, KeyUse, Roster, View};
use crate::host::environment::{run_blocking, simulated};
use crate::host::mutex::lock;

/// Who may make a blank peer part of a cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Adopt {
    /// Anybody who reaches its gRPC port.
    #[default]
    Network,
    /// Only root and the peer's user, through the local socket.
    Local,
}

/// The security settings of a peer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SecurityConfig {
    /// Who may adopt it while it is blank.
    pub adopt: Adopt,
    /// Further DNS names and IP addresses for its certificate.
    pub san: Vec<String>,
    /// The operator's certificate file and key file for the HTTP port.
    pub http_files: Option<(PathBuf, PathBuf)>,
    /// The file whose text encrypts the receivers' secrets in an open cluster.
    pub notify_key_file: Option<PathBuf>,
}

/// This peer's keys, and what it trusts. Clones share their state.
#[derive(Clone)]
pub struct Security(pub(super) Arc<Shared>);

pub(super) struct Shared {
    folder: KeyFolder,
    adopt: Adopt,
    notify_key_file: Option<PathBuf>,
    /// The names in this peer's certificate.
    pub hosts: Vec<String>,
    pub identity: OnceLock<Identity>,
    pub keys: ArcSwap<Keys>,
    /// Held while `keys` and their files change.
    changing: Mutex<()>,
    authority: watch::Sender<Option<Arc<Authority>>>,
    pub certificate: Mutex<Option<Arc<OwnCertificate>>>,
    pub http_certificate: Option<HttpCertificate>,
    /// The wall time of the last applied entry, in seconds.
    pub log_time: AtomicU64,
    pub leader_clock: Mutex<Option<LeaderClock>>,
    /// Peers that have asked for TLS, although the roster doesn't have their key yet.
    pub asked_for_tls: Mutex<BTreeSet<PeerId>>,
    /// The address from which each peer last connected.
    pub peer_addresses: Mutex<BTreeMap<PeerId, IpAddr>>,
    pub peer_connected: Notify,
}

/// The content of the key folder.
#[derive(Clone, Default)]
pub(super) struct Keys {
    pub roster: Arc<Roster>,
    pub ca_certificates: Option<Arc<Chain>>,
    pub own: Option<PrivateKey>,
    /// The newest CA whose key is here.
    pub signer: Option<Arc<Authority>>,
    /// The certificate from the enrolment. It serves until the CA key arrives.
    pub enrolled: Option<Chain>,
}

impl Keys {
    pub fn pin(&self) -> Option<KeyId> {
        self.ca_certificates.as_ref().map(|certificates| certificates.first().key_id)
    }

    /// Parses the roster's certificates and finds the newest CA key in `folder`.
    fn load_signer(&mut self, folder: &KeyFolder) -> Result<(), KeyError> {
        let all = &self.roster.ca_certificates;
        self.ca_certificates = (!all.is_empty()).then(|| Chain::from_der(all)).transpose()?.map(Arc::new);
        for newest in 0..all.len() {
            let certificates = Chain::from_der(&all[newest..])?;
            if self.signer.as_ref().is_some_and(|signer| *signer.certificates() == certificates) {
                return Ok(());
            }
            if let Some(key) = folder.load_ca_key(certificates.first().key_id)? {
                self.signer = Some(Arc::new(Authority::new(key, certificates)?));
                return Ok(());
            }
        }
        self.signer = None;
        Ok(())
    }
}

impl Security {
    /// Reads the keys of the peer that is advertised at `address`. Blocks.
    pub(crate) fn load(data_dir: &Path, address: &str, config: &SecurityConfig) -> Result<Self, KeyError> {
        let folder = KeyFolder::open(data_dir)?;
        let keys = Keys { roster: folder.load_roster()?.into(), own: folder.load_peer_key()?, ..Keys::default() };
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
        let this = Self(Arc::new(Shared {
            folder,
            adopt: config.adopt,
            notify_key_file: config.notify_key_file.clone(),
            hosts: [&[host.to_owned()], &config.san[..]].concat(),
            identity: OnceLock::new(),
            keys: ArcSwap::default(),
            changing: Mutex::default(),
            authority: watch::Sender::new(None),
            certificate: Mutex::default(),
            http_certificate: config
                .http_files
                .clone()
                .map(|(chain, key)| HttpCertificate::load(chain, key))
                .transpose()?,
            log_time: AtomicU64::new(0),
            leader_clock: Mutex::default(),
            asked_for_tls: Mutex::default(),
            peer_addresses: Mutex::default(),
            peer_connected: Notify::new(),
        }));
        this.publish(keys)?;
        Ok(this)
    }

    /// Sets the identity that this peer's certificate names.
    pub(crate) fn run_as(&self, identity: Identity) -> Result<(), KeyError> {
        self.0.identity.get_or_init(|| identity);
        *lock(&self.0.certificate) = None;
        self.check_own_key()
    }

    /// Fails if the cluster knows this peer by a key that it doesn't have.
    fn check_own_key(&self) -> Result<(), KeyError> {
        match self.registered_key() {
            Some(key) if self.0.keys.load().own.as_ref().map(PrivateKey::id) != Some(key) => {
                Err(self.0.folder.wrong_peer_key())
            }
            _ => Ok(()),
        }
    }

    /// This peer's key, once it has run `init`, `join` or `cluster secure`.
    pub fn registered_key(&self) -> Option<KeyId> {
        self.0.keys.load().roster.key_of(self.0.identity.get()?.peer)
    }

    /// The current CA. `None` in an open or simulated cluster, and until this peer has the current CA key.
    pub fn authority(&self) -> Option<Arc<Authority>> {
        self.0.authority.borrow().clone()
    }

    /// Watches [`authority`](Self::authority).
    pub fn authorities(&self) -> watch::Receiver<Option<Arc<Authority>>> {
        self.0.authority.subscribe()
    }

    /// The CA certificates, newest first.
    pub fn ca_certificates(&self) -> Option<Arc<Chain>> {
        self.0.keys.load().ca_certificates.clone()
    }

    /// The id of the current CA key.
    pub fn pin(&self) -> Option<KeyId> {
        self.0.keys.load().pin()
    }

    /// The host names and addresses in this peer's certificate.
    pub fn hosts(&self) -> &[String] {
        &self.0.hosts
    }

    /// The current roster.
    pub fn roster(&self) -> Arc<Roster> {
        self.0.keys.load().roster.clone()
    }

    /// Whether this peer belongs to a secure cluster, even if its applied state doesn't say so yet.
    pub fn requires_tls(&self) -> bool {
        self.0.keys.load().roster.requires_tls
    }

    /// Whether `view` is too old to decide about callers, because this peer is joining or replaying its log.
    pub fn is_ahead_of(&self, view: &View) -> bool {
        let roster = &self.0.keys.load().roster;
        roster.revision > view.revision || (roster.is_provisional && roster.requires_tls)
    }

    /// Whether a caller on the network may make this peer part of an open cluster.
    pub fn adopts_from_network(&self) -> bool {
        self.0.adopt == Adopt::Network && !self.requires_tls()
    }

    /// This peer's key. The first call creates and stores it.
    pub async fn own_key(&self) -> Result<PrivateKey, KeyError> {
        self.change(|folder, keys| {
            if let Some(key) = &keys.own {
                return Ok(key.clone());
            }
            let key = PrivateKey::generate()?;
            folder.store_peer_key(&key)?;
            Ok(keys.own.insert(key).clone())
        })
        .await
    }

    /// Deletes a key that the cluster has refused.
    pub async fn discard_own_key(&self) -> Result<(), KeyError> {
        self.change(|folder, keys| folder.remove_peer_key().map(|()| keys.own = None)).await
    }

    /// Reads a CA key from the disk.
    pub async fn load_ca_key(&self, pin: KeyId) -> Result<Option<PrivateKey>, KeyError> {
        self.load_shared_key(KeyUse::Ca, pin).await
    }

    /// Stores the current CA key or a future one.
    pub async fn store_ca_key(&self, key: PrivateKey) -> Result<(), KeyError> {
        self.store_shared_key(KeyUse::Ca, key).await
    }

    /// Reads a key that all peers hold.
    pub async fn load_shared_key(&self, purpose: KeyUse, id: KeyId) -> Result<Option<PrivateKey>, KeyError> {
        let folder = self.0.folder.clone();
        run_blocking(move || folder.load_shared_key(purpose, id)).await?
    }

    /// Stores a key that all peers hold.
    pub async fn store_shared_key(&self, purpose: KeyUse, key: PrivateKey) -> Result<(), KeyError> {
        self.change(move |folder, _| folder.store_shared_key(purpose, &key)).await
    }

    /// Deletes the key of a receiver that was removed, so that no snapshot gives its secrets away.
    pub async fn remove_sealing_key(&self, id: KeyId) -> Result<(), KeyError> {
        self.change(move |folder, _| folder.remove_shared_key(KeyUse::Sealing, id)).await
    }

    /// The key in `notify_key_file`, if the config names one. It is read for each use, so it can be put there later.
    pub async fn file_sealing_key(&self) -> Result<Option<SealingKey>, KeyError> {
        let Some(path) = self.0.notify_key_file.clone() else { return Ok(None) };
        run_blocking(move || SealingKey::from_file(&path).map(Some)).await?
    }

    /// The sealing key with this id, if this peer has it.
    pub async fn sealing_key(&self, id: SealingKeyId) -> Result<Option<SealingKey>, KeyError> {
        Ok(match id {
            SealingKeyId::Shared(id) => {
                self.load_shared_key(KeyUse::Sealing, KeyId(id.0)).await?.as_ref().map(SealingKey::shared)
            }
            SealingKeyId::File(_) => self.file_sealing_key().await?.filter(|key| key.id == id),
        })
    }

    /// Stores the roster that `next` derives from the current one, if it returns one.
    pub async fn update_roster(
        &self,
        next: impl FnOnce(&Roster) -> Option<Roster> + Send + 'static,
    ) -> Result<(), KeyError> {
        self.change(|folder, keys| {
            if let Some(roster) = next(&keys.roster) {
                folder.store_roster(&roster)?;
                keys.roster = roster.into();
            }
            Ok(())
        })
        .await
    }

    /// Updates the roster if `view` has a newer one.
    pub async fn follow(&self, view: &View) -> Result<(), KeyError> {
        self.note_log_time(view.state.now().wall_time);
        let Some(me) = self.0.identity.get().map(|identity| identity.peer) else { return Ok(()) };
        if simulated().is_some() || !self.roster().is_outdated_by(&view.state, me) {
            return Ok(());
        }
        let state = view.state.clone();
        self.update_roster(move |roster| roster.is_outdated_by(&state, me).then(|| Roster::of(&state))).await?;
        self.check_own_key()
    }

    /// Presents `chain` until this peer has a CA key.
    pub async fn present(&self, chain: Chain) -> Result<(), KeyError> {
        self.change(|_, keys| {
            keys.enrolled = Some(chain);
            Ok(())
        })
        .await
    }

    async fn change<T: Send + 'static>(
        &self,
        edit: impl FnOnce(&KeyFolder, &mut Keys) -> Result<T, KeyError> + Send + 'static,
    ) -> Result<T, KeyError> {
        let this = self.clone();
        run_blocking(move || {
            let _one_at_a_time = lock(&this.0.changing);
            let mut keys = Keys::clone(&this.0.keys.load());
            let result = edit(&this.0.folder, &mut keys)?;
            this.publish(keys).map(|()| result)
        })
        .await?
    }

    fn publish(&self, mut keys: Keys) -> Result<(), KeyError> {
        keys.load_signer(&self.0.folder)?;
        // CRASH: the stored roster already names the newer CA, so a restart doesn't need these keys.
        for replaced in keys.signer.iter().flat_map(|signer| signer.certificates().issuers()) {
            self.0.folder.remove_shared_key(KeyUse::Ca, replaced.key_id)?;
        }
        let authority = keys.signer.clone().filter(|signer| Some(signer.pin()) == keys.pin());
        lock(&self.0.peer_addresses).retain(|peer, _| !keys.roster.was_removed(*peer));
        self.0.keys.store(Arc::new(keys));
        *lock(&self.0.certificate) = None;
        if self.authority().map(|known| known.pin()) != authority.as_ref().map(|new| new.pin()) {
            self.0.authority.send_replace(authority);
        }
        Ok(())
    }
}

impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Security").field("pin", &self.pin()).finish_non_exhaustive()
    }
}
