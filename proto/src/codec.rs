//! The prost codec with small initial buffers.

use std::marker::PhantomData;

use prost::Message;
use tonic::codec::{BufferSettings, Codec};
use tonic_prost::{ProstDecoder, ProstEncoder};

/// BOUND: the initial size of a stream's buffers, which grow as needed. A peer can have 40,000 agent streams of about
/// 100 bytes per second, and tonic would allocate 16 KiB for each.
const BUFFER_BYTES: usize = 512;

/// BOUND: bytes encoded before sending. This is tonic's default.
const SENT_AFTER_BYTES: usize = 32 << 10;

/// The codec of every service in [`v1`](crate::v1).
#[derive(Debug, Clone)]
pub struct GrowingCodec<T, U>(PhantomData<(T, U)>);

pub(crate) fn settings() -> BufferSettings {
    BufferSettings::new(BUFFER_BYTES, SENT_AFTER_BYTES)
}

impl<T, U> Default for GrowingCodec<T, U> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<T, U> Codec for GrowingCodec<T, U>
where
    T: Message + Send + 'static,
    U: Message + Default + Send + 'static,
{
    type Encode = T;
    type Decode = U;
    type Encoder = ProstEncoder<T>;
    type Decoder = ProstDecoder<U>;

    fn encoder(&mut self) -> Self::Encoder {
        ProstEncoder::new(settings())
    }

    fn decoder(&mut self) -> Self::Decoder {
        ProstDecoder::new(settings())
    }
}
