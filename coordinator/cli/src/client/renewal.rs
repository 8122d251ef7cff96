//! Renews a person's certificate when it is due or the CA has changed.

use std::fs::File;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::anyhow;
use rollcall_proto::v1;
use rollcall_tls::{Chain, Credentials, KeyId, PeerTrust, Pinned, TrustError, UnixTime};
use tonic::Code;

use super::access;
use super::peer::Connection;
use crate::output::print_note;

/// BOUND: how long a renewal may delay a command.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(3);

/// Checks a peer like [`Pinned`], and notices when its CA is newer than the pin.
#[derive(Debug, Clone)]
pub(super) struct WatchedTrust {
    pub pinned: Pinned,
    pub newer_ca: Arc<OnceLock<KeyId>>,
}

impl PeerTrust for WatchedTrust {
    fn check(&self, chain: &Chain, now: UnixTime) -> Result<(), TrustError> {
        self.pinned.check(chain, now)?;
        if let Some(issuer) = chain.issuers().first().filter(|issuer| issuer.key_id != self.pinned.pin) {
            self.newer_ca.get_or_init(|| issuer.key_id);
        }
        Ok(())
    }
}

impl WatchedTrust {
    pub fn needs_renewal(&self, credentials: &Credentials) -> bool {
        self.newer_ca.get().is_some()
            || credentials.chain.as_ref().is_some_and(|chain| chain.first().renew_at() <= UnixTime::now())
    }
}

/// A failure is only a warning: the current certificate still works, and the next command tries again.
pub(super) async fn renew(connection: &Connection, limit: Duration) {
    let Some(context) = &connection.context else { return };
    let renewal = async {
        let mut client = access(connection.channel.clone());
        let answer =
            match tokio::time::timeout(RENEWAL_TIMEOUT.min(limit / 2), client.renew(v1::RenewRequest {})).await? {
                Ok(answer) => answer.into_inner(),
                // The command itself reports this refusal.
                Err(status) if matches!(status.code(), Code::Unauthenticated | Code::PermissionDenied) => return Ok(()),
                Err(status) => return Err(anyhow!("{}", status.message())),
            };
        // Commands may run in parallel. Some network file systems can't lock a folder.
        let _lock = File::open(context.folder.path()).and_then(|folder| folder.lock().map(|()| folder));
        context.folder.save_chain(&Chain::from_der(&answer.chain)?)?;
        Ok(context.folder.save_endpoints(&answer.endpoints)?)
    };
    if let Err(error) = renewal.await {
        print_note(&format!("warning: the certificate of context {} was not renewed: {error}", context.name));
    }
}
