//! The stored credentials of a node or a person.
//!
//! The folder holds `key.pem`, `cert.pem` (the whole chain), `ca.pem` (the pinned CA) and `peer-time`. Other TLS clients
//! can use the three PEM files as they are.

use std::path::{Path, PathBuf};

use crate::{Certificate, Chain, Connector, Error, Pinned, PrivateKey, UnixTime, files, unix_time};

const KEY: &str = "key.pem";
const CHAIN: &str = "cert.pem";
const AUTHORITY: &str = "ca.pem";
const PEER_TIME: &str = "peer-time";

/// What a client needs to connect by TLS.
#[derive(Debug, Clone)]
pub struct Credentials {
    /// Its key.
    pub key: PrivateKey,
    /// `None` if it has a pin and has not enrolled yet.
    pub chain: Option<Chain>,
    /// The peers that it trusts.
    pub trust: Pinned,
}

impl Credentials {
    /// A connector that presents the key.
    pub fn connector(&self) -> Result<Connector, Error> {
        let chain = self.chain.clone().map_or_else(|| self.key.self_signed(), Ok)?;
        Connector::new(self.trust, Some((&self.key, &chain)))
    }
}

/// A folder of credentials.
#[derive(Debug, Clone)]
pub struct CredentialFolder {
    path: PathBuf,
    remedy: String,
}

impl CredentialFolder {
    /// `remedy` ends each message about a damaged file: "restore the file, or …".
    pub fn new(path: impl Into<PathBuf>, remedy: impl Into<String>) -> Self {
        Self { path: path.into(), remedy: remedy.into() }
    }

    /// The folder.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Loads and cross-checks the files. Returns `None` if there is neither a pin nor a certificate.
    pub fn load(&self) -> Result<Option<Credentials>, Error> {
        let (chain, authority) = (self.read_chain(CHAIN)?, self.read_chain(AUTHORITY)?);
        let pin = match (&authority, &chain) {
            (None, None) => return Ok(None),
            (Some(authority), _) => authority.first().key_id,
            // CRASH: the first `save_chain` was interrupted between its two files.
            (None, Some(chain)) => {
                chain.issuers().first().ok_or_else(|| self.damaged(AUTHORITY, "it is missing"))?.key_id
            }
        };
        files::check_private(&self.path)?;
        let key = self.read_key()?.ok_or_else(|| self.damaged(KEY, "the certificate's key is missing"))?;
        if chain.as_ref().is_some_and(|chain| chain.first().key_id != key.id()) {
            return Err(self.damaged(KEY, Error::KeyMismatch));
        }
        if chain.as_ref().is_some_and(|chain| !chain.leads_to(pin)) {
            return Err(self.damaged(AUTHORITY, format!("this CA doesn't match {CHAIN}")));
        }
        // CRASH: after an interrupted rotation, the chain's CA is newer than the one in its own file.
        let pin = chain.as_ref().and_then(|chain| chain.issuers().first()).map_or(pin, |issuer| issuer.key_id);
        let peer_time = files::read(&self.path.join(PEER_TIME))?.and_then(|text| text.trim().parse().ok());
        Ok(Some(Credentials { key, chain, trust: Pinned { pin, peer_time: peer_time.map(unix_time) } }))
    }

    /// Returns the stored key, or stores a new one. Call this before enrolling, so that a retry presents the same key.
    pub fn key(&self) -> Result<PrivateKey, Error> {
        files::create_private_folder(&self.path)?;
        if let Some(key) = self.read_key()? {
            return Ok(key);
        }
        let key = PrivateKey::generate()?;
        files::write_private(&self.path.join(KEY), &key.to_pem())?;
        Ok(key)
    }

    /// Pins a CA before enrolment.
    pub fn save_pin(&self, authority: &Certificate) -> Result<(), Error> {
        self.key()?;
        files::write_private(&self.path.join(AUTHORITY), &authority.to_pem())
    }

    /// Stores a chain from an authenticated peer and pins its CA. The pin never moves back to an older CA.
    pub fn save_chain(&self, chain: &Chain) -> Result<(), Error> {
        let issuer = chain.issuers().first().ok_or(Error::MalformedCertificate)?;
        if chain.first().key_id != self.key()?.id() {
            return Err(Error::KeyMismatch);
        }
        if self.load()?.is_some_and(|stored| !chain.leads_to(stored.trust.pin)) {
            return Err(self.damaged(AUTHORITY, "this CA doesn't match the new certificate"));
        }
        files::write_private(&self.path.join(CHAIN), &chain.to_pem())?;
        self.save_pin(issuer)
    }

    /// Stores the time that an authenticated peer reported.
    pub fn save_peer_time(&self, time: UnixTime) -> Result<(), Error> {
        files::write_private(&self.path.join(PEER_TIME), &format!("{}\n", time.as_secs()))
    }

    fn read_key(&self) -> Result<Option<PrivateKey>, Error> {
        let pem = files::read_private(&self.path.join(KEY))?;
        pem.map(|pem| PrivateKey::from_pem(&pem).map_err(|error| self.damaged(KEY, error))).transpose()
    }

    fn read_chain(&self, name: &str) -> Result<Option<Chain>, Error> {
        let pem = files::read(&self.path.join(name))?;
        pem.map(|pem| Chain::from_pem(&pem).map_err(|error| self.damaged(name, error))).transpose()
    }

    fn damaged(&self, name: &str, problem: impl ToString) -> Error {
        Error::Credentials { path: self.path.join(name), problem: problem.to_string(), remedy: self.remedy.clone() }
    }
}
