//! The text that names and idents are made of.
//!
//! Every applied entry clones names into events and map nodes. Short texts are inline and long ones are shared, so a
//! clone never allocates.

use std::fmt;
use std::ops::Deref;

use bincode::de::read::Reader as _;
use bincode::de::{BorrowDecoder, Decoder};
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{BorrowDecode, Decode, Encode};
use smol_str::SmolStr;

/// BOUND: the longest is a group's name, of two parts of 100 bytes.
const MAX_BYTES: usize = 255;

/// Text that is cheap to copy.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Text(SmolStr);

impl Deref for Text {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl From<&str> for Text {
    fn from(text: &str) -> Self {
        Self(text.into())
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, f)
    }
}

/// Encoded like a `String`.
impl Encode for Text {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        str::encode(self, encoder)
    }
}

impl<C> Decode<C> for Text {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let length = usize::try_from(u64::decode(decoder)?).unwrap_or(usize::MAX);
        let mut bytes = [0; MAX_BYTES];
        let bytes = bytes.get_mut(..length).ok_or(DecodeError::Other("a name is longer than any can be"))?;
        decoder.claim_bytes_read(length)?;
        decoder.reader().read(bytes)?;
        let text = std::str::from_utf8(bytes).map_err(|inner| DecodeError::Utf8 { inner })?;
        Ok(text.into())
    }
}

impl<'de, C> BorrowDecode<'de, C> for Text {
    fn borrow_decode<D: BorrowDecoder<'de, Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Self::decode(decoder)
    }
}

#[cfg(test)]
mod tests {
    use bincode::config::standard;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn text_is_encoded_like_a_string(text in "\\PC{0,60}") {
            let bytes = bincode::encode_to_vec(&text, standard()).unwrap();
            prop_assert_eq!(&bytes, &bincode::encode_to_vec(Text::from(text.as_str()), standard()).unwrap());
            let (read, length): (Text, usize) = bincode::decode_from_slice(&bytes, standard()).unwrap();
            prop_assert_eq!((&*read, length), (text.as_str(), bytes.len()));
        }
    }

    #[test]
    fn invalid_length_or_utf8_is_rejected() {
        for bytes in [vec![251, 0, 1], vec![253, 255, 255, 255, 255, 255, 255, 255, 255], vec![5, b'a'], vec![1, 0xff]]
        {
            assert!(bincode::decode_from_slice::<Text, _>(&bytes, standard()).is_err(), "{bytes:?}");
        }
    }
}
