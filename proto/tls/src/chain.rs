//! Certificate chains.
//!
//! Each CA certificate is signed by the CA key before it. A client with an older pin can therefore follow a rotation,
//! while a client with the new pin refuses the old key.

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use crate::{Certificate, Error, KeyId};

/// BOUND: certificates in a chain. Older CAs are left out, so a client can miss 30 rotations.
const MAX_LENGTH: usize = 33;

/// BOUND: the default of Java's `jdk.tls.maxCertificateChainLength`.
const MAX_PORTABLE_LENGTH: usize = 10;

/// One or more certificates, each of which claims to be signed by the next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chain(Vec<Certificate>);

impl Chain {
    /// Parses DER certificates.
    pub fn from_der(certificates: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Result<Self, Error> {
        let parsed = certificates.into_iter().take(MAX_LENGTH).map(|der| Certificate::from_der(der.as_ref()));
        let parsed = parsed.collect::<Result<Vec<_>, _>>()?;
        if parsed.is_empty() { Err(Error::MalformedCertificate) } else { Ok(Self(parsed)) }
    }

    /// Parses PEM certificates.
    pub fn from_pem(pem: &str) -> Result<Self, Error> {
        let blocks = CertificateDer::pem_slice_iter(pem.as_bytes());
        Self::from_der(blocks.collect::<Result<Vec<_>, _>>().map_err(|_| Error::MalformedCertificate)?)
    }

    pub(crate) fn with_first(&self, first: Certificate) -> Self {
        Self([first].into_iter().chain(self.0.iter().cloned()).take(MAX_LENGTH).collect())
    }

    /// The part that every TLS library accepts from a server. It reaches back nine rotations.
    #[must_use]
    pub fn portable(&self) -> Self {
        Self(self.0.iter().take(MAX_PORTABLE_LENGTH).cloned().collect())
    }

    /// The holder's certificate, or the current one in a chain of CAs.
    #[must_use]
    pub fn first(&self) -> &Certificate {
        &self.0[0]
    }

    /// The CA certificates behind the first certificate, newest first.
    #[must_use]
    pub fn issuers(&self) -> &[Certificate] {
        &self.0[1..]
    }

    /// Whether valid signatures lead from the CA key `pin` to the first certificate. Dates are not checked.
    #[must_use]
    pub fn leads_to(&self, pin: KeyId) -> bool {
        let anchor = self.issuers().iter().position(|issuer| issuer.key_id == pin);
        // Starting at the pin, a forged chain fails at its first forged link.
        anchor.is_some_and(|anchor| (0..=anchor).rev().all(|link| self.0[link].is_signed_by(&self.0[link + 1])))
    }

    /// The certificates as DER, for a message (`Vec<u8>`) or for rustls (`CertificateDer`).
    #[must_use]
    pub fn to_der<T: From<Vec<u8>>>(&self) -> Vec<T> {
        self.0.iter().map(|certificate| certificate.der.to_vec().into()).collect()
    }

    /// The certificates as PEM.
    #[must_use]
    pub fn to_pem(&self) -> String {
        self.0.iter().map(Certificate::to_pem).collect()
    }
}
