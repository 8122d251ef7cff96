//! Reasons. `apply` stores codes with values, and whoever shows a reason renders its text. Rewording a text therefore
//! changes no state, no audit hash and no feature level.

mod cause;

use std::fmt;

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use rollcall_ident::{WallTime, mask_secrets};

pub use cause::Cause;

use crate::model::policy::in_words;

/// Why something happened or was refused: a chain of causes, each explained by the next.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Reason(Vec<Cause>);

impl Reason {
    /// The causes, the most general first.
    #[must_use]
    pub fn causes(&self) -> &[Cause] {
        &self.0
    }

    /// Whether it says nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The reason without the secrets in a person's words, which version 0.7 has stored whole.
    #[must_use]
    pub fn without_secrets(&self) -> Self {
        let mut masked = self.clone();
        for cause in &mut masked.0 {
            if let Cause::Text { text } = cause {
                *text = mask_secrets(text);
            }
        }
        masked
    }

    fn as_plain_text(&self) -> Option<&str> {
        match self.causes() {
            [] => Some(""),
            [Cause::Text { text }] => Some(text),
            _ => None,
        }
    }
}

impl Cause {
    /// This cause, explained by further ones.
    pub(crate) fn because(self, causes: &[Self]) -> Reason {
        Reason([&[self], causes].concat())
    }
}

impl From<Cause> for Reason {
    fn from(cause: Cause) -> Self {
        Self(vec![cause])
    }
}

impl From<&str> for Reason {
    fn from(text: &str) -> Self {
        if text.is_empty() { Self::default() } else { Cause::Text { text: text.to_owned() }.into() }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.iter().map(Cause::to_string).collect::<Vec<_>>().join(": "))
    }
}

impl fmt::Debug for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.as_plain_text() {
            Some(text) => write!(f, "{text:?}"),
            None => write!(f, "{:?}", self.0),
        }
    }
}

/// Plain text is stored as a string, so every string of a level without codes is a reason. Codes follow this marker, which
/// is not UTF-8.
const CODES_FOLLOW: &[u8] = &[0xFF];

impl Encode for Reason {
    fn encode<E: Encoder>(&self, to: &mut E) -> Result<(), EncodeError> {
        match self.as_plain_text() {
            Some(text) => text.encode(to),
            None => (CODES_FOLLOW, &self.0).encode(to),
        }
    }
}

impl<C> Decode<C> for Reason {
    fn decode<D: Decoder<Context = C>>(from: &mut D) -> Result<Self, DecodeError> {
        let bytes = Vec::<u8>::decode(from)?;
        if bytes == CODES_FOLLOW {
            return Vec::decode(from).map(Self);
        }
        str::from_utf8(&bytes).map(Self::from).map_err(|inner| DecodeError::Utf8 { inner })
    }
}

bincode::impl_borrow_decode!(Reason);

/// A wall time as the value of a cause. It is shown in RFC 3339.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Time(pub WallTime);

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&in_words(self.0))
    }
}

#[cfg(test)]
mod tests {
    use bincode::{HEADER_BYTES, Kind, open, seal};

    use super::*;

    #[test]
    fn plain_text_has_the_bytes_of_a_string() {
        for text in ["", "disk full", "\u{ff}"] {
            let bytes = seal(Kind::HISTORY, &text);
            assert_eq!(seal(Kind::HISTORY, &Reason::from(text)), bytes);
            assert_eq!(open(Kind::HISTORY, &bytes), Ok(Reason::from(text)));
        }
    }

    #[test]
    fn codes_are_stored_without_their_text() {
        let reason = Cause::Aborted.because(Reason::from("x").causes());
        assert_eq!(reason.to_string(), "aborted: x");
        let bytes = seal(Kind::HISTORY, &reason);
        assert_eq!(bytes[HEADER_BYTES..], [1, 0xFF, 2, 23, 0, 1, b'x']);
        assert_eq!(open(Kind::HISTORY, &bytes), Ok(reason));
    }
}
