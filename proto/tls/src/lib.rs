//! Keys, certificates, invitations and TLS connections, shared by all programs.
//!
//! The replicated state knows the key of every node and person. A certificate only presents that key. Clients trust a
//! peer whose [`Chain`] leads to the CA key that they have pinned.
//!
//! # Invariants
//! - No `Debug` output and no error contains a private key or a secret.
//! - Every config names its crypto provider, so no process-wide default is needed.
//!
//! # Deliberately absent
//! Roles. The state machine decides what a key may do.

mod authority;
mod certificate;
mod chain;
mod client;
mod credentials;
mod enrol;
mod error;
pub mod files;
mod invitation;
mod key;
pub mod secret_input;
mod server;
mod staging;
#[cfg(test)]
mod tests;
mod web_trust;

pub use authority::{Authority, CA_LIFETIME, CERTIFICATE_LIFETIME};
pub use certificate::{Certificate, Holder, Subject};
pub use chain::Chain;
pub use client::{Connector, PeerTrust, Pinned, TrustError, local_channel};
pub use credentials::{CredentialFolder, Credentials};
pub use enrol::{EnrolError, Enrolled, Enrolment};
pub use error::Error;
pub use invitation::{Invitation, InvitationError, InvitationKind, Secret};
pub use key::{KeyId, PrivateKey};
pub use rustls::pki_types::UnixTime;
pub use server::server_config;
pub use web_trust::web_client_config;

/// The name in every peer's certificate. Clients check it whatever address they dial.
pub const SERVER_NAME: &str = "server.rollcall";

/// The crypto provider for every TLS config.
#[must_use]
pub fn provider() -> std::sync::Arc<rustls::crypto::CryptoProvider> {
    #[allow(deprecated, reason = "ring has no post-quantum key exchange, but it is small and builds quickly")]
    let mut provider = rustls::crypto::ring::default_provider();
    // This suite matches the strength of the keys, and most processors compute its hash in hardware.
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != rustls::CipherSuite::TLS13_AES_128_GCM_SHA256);
    provider.into()
}

/// The provider for connections to a peer. It leaves out P-384, which rustls would prefer: that curve makes a handshake
/// four times slower, and a dead peer's agents all reconnect at once. Peers also recognise these clients by it.
fn cluster_provider() -> std::sync::Arc<rustls::crypto::CryptoProvider> {
    let mut provider = provider();
    std::sync::Arc::make_mut(&mut provider).kx_groups.retain(|group| group.name() != rustls::NamedGroup::secp384r1);
    provider
}

/// Converts seconds since 1970.
#[must_use]
pub fn unix_time(seconds: u64) -> UnixTime {
    UnixTime::since_unix_epoch(std::time::Duration::from_secs(seconds))
}

fn sha256(bytes: &[u8]) -> [u8; 32] {
    ring::digest::digest(&ring::digest::SHA256, bytes).as_ref().try_into().expect("SHA-256 has 32 bytes")
}

fn random_bytes() -> [u8; 16] {
    ring::rand::generate(&ring::rand::SystemRandom::new()).expect("the kernel provides random bytes").expose()
}
