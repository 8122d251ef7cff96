//! Private keys and their ids.

use std::fmt;
use std::sync::Arc;

use rcgen::{CertificateParams, KeyPair, PublicKeyData as _};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};

use crate::{Chain, Error, sha256};

/// SHA-256 of a public key in its DER `SubjectPublicKeyInfo` form. The id of a CA key is also called its pin.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyId(pub [u8; 32]);

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&data_encoding::HEXLOWER.encode(&self.0))
    }
}

impl fmt::Debug for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A private key. Clones share it.
#[derive(Clone)]
pub struct PrivateKey(pub(crate) Arc<KeyPair>);

impl PrivateKey {
    /// Generates a P-256 key, which every TLS client supports.
    pub fn generate() -> Result<Self, Error> {
        Ok(Self(Arc::new(KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?)))
    }

    /// Parses PKCS #8 PEM.
    pub fn from_pem(pem: &str) -> Result<Self, Error> {
        KeyPair::from_pem(pem).map(|pair| Self(Arc::new(pair))).map_err(|_| Error::MalformedKey)
    }

    /// The key as PKCS #8 PEM.
    #[must_use]
    pub fn to_pem(&self) -> String {
        self.0.serialize_pem()
    }

    /// The key in the form that rustls takes.
    #[must_use]
    pub fn to_der(&self) -> PrivateKeyDer<'static> {
        PrivatePkcs8KeyDer::from(self.0.serialize_der()).into()
    }

    /// The public key as DER `SubjectPublicKeyInfo`.
    #[must_use]
    pub fn public_key(&self) -> Vec<u8> {
        self.0.subject_public_key_info()
    }

    /// The id of the public key.
    #[must_use]
    pub fn id(&self) -> KeyId {
        KeyId(sha256(&self.public_key()))
    }

    /// A certificate that presents this key during enrolment. It grants nothing.
    pub fn self_signed(&self) -> Result<Chain, Error> {
        Chain::from_der([CertificateParams::default().self_signed(&*self.0)?.der()])
    }
}

impl fmt::Debug for PrivateKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PrivateKey").field(&self.id()).finish()
    }
}
