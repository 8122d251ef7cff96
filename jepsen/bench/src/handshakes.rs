//! Measures the CPU cost of full TLS handshakes, which a dead peer's agents all make at once.

use std::time::Instant;

use anyhow::Result;
use rollcall_tls::{Authority, Chain, Connector, Holder, Pinned, PrivateKey, Subject, UnixTime, server_config};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

use crate::report::Findings;
use crate::row::Row;
use crate::times::ms;

/// One for each surviving peer.
const TASKS: usize = 2;

/// Runs both ends of each handshake in this process.
pub async fn measure(quick: bool) -> Result<Findings> {
    let count = if quick { 2_000 } else { 10_000 };
    let authority = Authority::generate(UnixTime::now())?;
    let (key, chain) = identity(&authority, Holder::Peer(1))?;
    let (acceptor, connector) = (TlsAcceptor::from(server_config(&key, &chain)?), client_of(&authority)?);
    let (mut tasks, began) = (JoinSet::new(), Instant::now());
    for _ in 0..TASKS {
        let (acceptor, connector) = (acceptor.clone(), connector.clone());
        tasks.spawn(async move {
            for _ in 0..count / TASKS {
                let (near, far) = tokio::io::duplex(1 << 14);
                tokio::try_join!(connector.handshake(near), acceptor.accept(far))?;
            }
            anyhow::Ok(())
        });
    }
    tasks.join_all().await.into_iter().collect::<Result<()>>()?;
    let row = Row::new("TLS.handshakes", format!("{count} full TLS handshakes"), ms(began.elapsed()), "ms");
    Ok(Findings { rows: vec![row.at_most(3_000.0).note("both ends, on two threads")] })
}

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
