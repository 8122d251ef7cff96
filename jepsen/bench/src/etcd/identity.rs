//! The keys and certificates of etcd's members and clients.

use anyhow::Result;
use rollcall_tls::{Authority, Chain, Connector, Holder, Pinned, PrivateKey, Subject, UnixTime};

/// A new key and its certificate. A peer's is valid for the loopback address.
pub fn identity(authority: &Authority, holder: Holder) -> Result<(PrivateKey, Chain)> {
    let (key, subject) = (PrivateKey::generate()?, Subject { cluster: "bench".to_owned(), holder });
    let chain = authority.issue(&key.public_key(), &subject, &["127.0.0.1".to_owned()], UnixTime::now())?;
    Ok((key, chain))
}

/// A client with a certificate from `authority`.
pub fn client_of(authority: &Authority) -> Result<Connector> {
    let (key, chain) = identity(authority, Holder::User("bench".to_owned()))?;
    Ok(Connector::new(Pinned { pin: authority.pin(), peer_time: None }, Some((&key, &chain)))?)
}
