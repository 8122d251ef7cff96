//! Converts keys and certificates to what the state holds of them.

use rollcall_ident::WallTime;
use rollcall_rollout::CaCertificates;
use rollcall_tls::{Authority, KeyId};

/// Converts a key id to the state's type.
pub(crate) fn to_state(key: KeyId) -> rollcall_ident::KeyId {
    rollcall_ident::KeyId(key.0)
}

/// The public part of a CA, as the state holds it.
pub fn certificates_of(authority: &Authority) -> CaCertificates {
    let chain = authority.certificates();
    let expires_at = WallTime(chain.first().not_after.as_secs() * 1_000);
    CaCertificates { pin: to_state(authority.pin()), chain: chain.to_der(), expires_at }
}
