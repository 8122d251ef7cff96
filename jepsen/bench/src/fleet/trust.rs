//! Verifies each peer's chain once for the whole fleet. The peers see no difference: every handshake is a full one.

use std::sync::{Mutex, PoisonError};

use rollcall_tls::{Chain, KeyId, PeerTrust, Pinned, TrustError, UnixTime};

/// Pairs of a pin and a peer's key.
static VERIFIED: Mutex<Vec<(KeyId, KeyId)>> = Mutex::new(Vec::new());

#[derive(Debug)]
pub struct VerifiedOnce(pub Pinned);

impl PeerTrust for VerifiedOnce {
    fn check(&self, chain: &Chain, now: UnixTime) -> Result<(), TrustError> {
        let mut verified = VERIFIED.lock().unwrap_or_else(PoisonError::into_inner);
        let pair = (self.0.pin, chain.first().key_id);
        if !verified.contains(&pair) {
            self.0.check(chain, now)?;
            verified.push(pair);
        }
        Ok(())
    }
}
