//! Renews a person's certificate once a day, and when the CA has changed. A login thus lasts from its latest use.

use std::fs::File;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::anyhow;
use rollcall_proto::v1;
use rollcall_tls::{Chain, Credentials, KeyId, PeerTrust, Pinned, TrustError, UnixTime};
use tonic::Code;

use super::access;
use super::peer::Connection;
use crate::display::output::print_note;

/// BOUND: how long a renewal may delay a command.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(3);

/// The age at which a certificate is renewed.
const RENEWAL_AGE: Duration = Duration::from_hours(24);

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

/// Why a certificate is renewed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Renewal {
    /// It has weeks left, so a failure is not worth a warning.
    Daily,
    /// Most of its life has passed, or the CA has changed.
    Due,
}

impl WatchedTrust {
    pub fn renewal(&self, credentials: &Credentials) -> Option<Renewal> {
        let (certificate, now) = (credentials.chain.as_ref()?.first(), UnixTime::now());
        if self.newer_ca.get().is_some() || certificate.renew_at() <= now {
            return Some(Renewal::Due);
        }
        (certificate.not_before.as_secs() + RENEWAL_AGE.as_secs() <= now.as_secs()).then_some(Renewal::Daily)
    }
}

/// A failure is only a warning: the current certificate still works, and the next command tries again.
pub(super) async fn renew(connection: &Connection, limit: Duration, why: Renewal) {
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
        let chain = Chain::from_der(&answer.chain)?;
        // A leader whose clock is behind must not shorten the login.
        let is_shorter = context.certificate().is_some_and(|stored| chain.first().not_after < stored.not_after);
        if !is_shorter || context.pin() != chain.issuers().first().map(|issuer| issuer.key_id) {
            context.folder.save_chain(&chain)?;
        }
        Ok(context.folder.save_endpoints(&answer.endpoints)?)
    };
    if let Err(error) = renewal.await
        && why == Renewal::Due
    {
        print_note(&format!("warning: the certificate of context {} was not renewed: {error}", context.name));
    }
}
