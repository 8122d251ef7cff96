//! Lets a debug build act as the next release, with one more feature level, for upgrade tests.

use std::sync::atomic::{AtomicBool, Ordering};

use bincode::de::Decoder;
use bincode::error::DecodeError;
use bincode::{Decode, Encode};

static IS_PLAYED: AtomicBool = AtomicBool::new(false);

/// Makes this process act as the next release.
pub fn play_next_release() {
    IS_PLAYED.store(true, Ordering::SeqCst);
}

pub(crate) fn is_played() -> bool {
    IS_PLAYED.load(Ordering::Relaxed)
}

/// A level that only the next release knows. Other processes fail to decode it, as a real older build would.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode)]
pub struct NewLevel(pub u32);

impl<C> Decode<C> for NewLevel {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        if !is_played() {
            return Err(DecodeError::Other("something of the next release"));
        }
        u32::decode(decoder).map(Self)
    }
}

bincode::impl_borrow_decode!(NewLevel);
