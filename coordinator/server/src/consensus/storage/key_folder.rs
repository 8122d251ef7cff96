//! The folder `tls` in the data directory.
//!
//! | file | content |
//! | --- | --- |
//! | `peer.key` | this peer's private key |
//! | `ca-PIN.key` | a CA key: the current one, and the next one during a rotation |
//! | `sealing-ID.key` | the key that encrypts the secrets of one receiver |
//! | `roster` | the [`Roster`] |
//!
//! Every function here blocks.

use std::path::{Path, PathBuf};
use std::{fs, io};

use bincode::Kind;
use rollcall_tls::{Error, KeyId, PrivateKey, files};

use super::Roster;
use crate::consensus::storage::{StorageError, write_atomic};

/// The folder's name.
pub const TLS_DIR: &str = "tls";

const PEER_KEY_FILE: &str = "peer.key";
const ROSTER_FILE: &str = "roster";

const REPLACE_PEER: &str = "run `rollcall cluster remove-peer`, move the data directory away, and run \
                            `rollcall-coordinator join`; for an only peer, run `rollcall cluster recover`";

/// Why this peer's keys can't be read, stored or used.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// A key or a certificate.
    #[error(transparent)]
    Tls(#[from] Error),
    /// The roster's file.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The task that accesses the disk panicked.
    #[error("accessing the keys failed: {0}")]
    Task(#[from] tokio::task::JoinError),
}

/// What a key that all peers hold is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyUse {
    /// It signs certificates.
    Ca,
    /// It encrypts secrets in the state.
    Sealing,
}

/// The key files of one data directory. The folder is created with the first of them.
#[derive(Debug, Clone)]
pub struct KeyFolder(PathBuf);

impl KeyFolder {
    /// Refuses a folder that other users can access.
    pub fn open(data_dir: &Path) -> Result<Self, KeyError> {
        let path = data_dir.join(TLS_DIR);
        if path.exists() {
            files::check_private(&path)?;
        }
        Ok(Self(path))
    }

    /// This peer's key, if it has one.
    pub fn load_peer_key(&self) -> Result<Option<PrivateKey>, KeyError> {
        load_key(&self.0.join(PEER_KEY_FILE), REPLACE_PEER)
    }

    /// Stores this peer's key.
    pub fn store_peer_key(&self, key: &PrivateKey) -> Result<(), KeyError> {
        self.store_key(&self.0.join(PEER_KEY_FILE), key)
    }

    pub(crate) fn remove_peer_key(&self) -> Result<(), KeyError> {
        remove(self.0.join(PEER_KEY_FILE))
    }

    pub(crate) fn wrong_peer_key(&self) -> KeyError {
        let problem = "it is missing, or isn't the key that the cluster knows for this peer";
        unusable(&self.0.join(PEER_KEY_FILE), problem, REPLACE_PEER)
    }

    /// The CA key with this pin, if it is here.
    pub fn load_ca_key(&self, pin: KeyId) -> Result<Option<PrivateKey>, KeyError> {
        self.load_shared_key(KeyUse::Ca, pin)
    }

    /// Stores a CA key beside the others.
    pub fn store_ca_key(&self, key: &PrivateKey) -> Result<(), KeyError> {
        self.store_shared_key(KeyUse::Ca, key)
    }

    pub(crate) fn load_shared_key(&self, purpose: KeyUse, id: KeyId) -> Result<Option<PrivateKey>, KeyError> {
        let (path, remedy) =
            (self.shared_key_path(purpose, id), "delete it, and the peer fetches the key from another peer");
        match (load_key(&path, remedy)?, purpose) {
            (Some(key), KeyUse::Ca) if key.id() != id => {
                Err(unusable(&path, "it isn't the key of this cluster's CA", remedy))
            }
            (Some(key), KeyUse::Sealing) if key.id() != id => Err(unusable(&path, "it holds another key", remedy)),
            (key, _) => Ok(key),
        }
    }

    pub(crate) fn store_shared_key(&self, purpose: KeyUse, key: &PrivateKey) -> Result<(), KeyError> {
        self.store_key(&self.shared_key_path(purpose, key.id()), key)
    }

    pub(crate) fn remove_shared_key(&self, purpose: KeyUse, id: KeyId) -> Result<(), KeyError> {
        remove(self.shared_key_path(purpose, id))
    }

    pub(crate) fn load_roster(&self) -> Result<Roster, KeyError> {
        let path = self.0.join(ROSTER_FILE);
        match fs::read(&path) {
            Ok(bytes) => bincode::open(Kind::PEER_ROSTER, &bytes)
                .map_err(|error| unusable(&path, error, "delete it, and the peer rebuilds it from its log")),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Roster::default()),
            Err(error) => Err(Error::File { path, error }.into()),
        }
    }

    /// Replaces the roster.
    pub fn store_roster(&self, roster: &Roster) -> Result<(), KeyError> {
        files::create_private_folder(&self.0)?;
        Ok(write_atomic(&self.0.join(ROSTER_FILE), &bincode::seal(Kind::PEER_ROSTER, roster))?)
    }

    fn shared_key_path(&self, purpose: KeyUse, id: KeyId) -> PathBuf {
        let prefix = match purpose {
            KeyUse::Ca => "ca",
            KeyUse::Sealing => "sealing",
        };
        self.0.join(format!("{prefix}-{:.16}.key", id.to_string()))
    }

    fn store_key(&self, path: &Path, key: &PrivateKey) -> Result<(), KeyError> {
        files::create_private_folder(&self.0)?;
        Ok(files::write_private(path, &key.to_pem())?)
    }
}

fn load_key(path: &Path, remedy: &str) -> Result<Option<PrivateKey>, KeyError> {
    let pem = files::read_private(path)?;
    pem.map(|pem| PrivateKey::from_pem(&pem).map_err(|error| unusable(path, error, remedy))).transpose()
}

fn remove(path: PathBuf) -> Result<(), KeyError> {
    match fs::remove_file(&path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(Error::File { path, error }.into()),
        _ => Ok(()),
    }
}

fn unusable(path: &Path, problem: impl ToString, remedy: &str) -> KeyError {
    Error::Credentials { path: path.to_owned(), problem: problem.to_string(), remedy: remedy.to_owned() }.into()
}
