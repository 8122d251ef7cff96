//! The one stored value that contains its own type.

use std::fmt;
use std::ops::Deref;

use bincode::de::Decoder;
use bincode::de::read::Reader as _;
use bincode::error::DecodeError;
use bincode::{Decode, Encode};

use super::WaitingOn;

/// The stored tag of [`WaitingOn::MachineNeeded`].
const MACHINE_NEEDED_TAG: u8 = 27;

/// From this byte on, bincode reads a longer integer, which could spell the same tag.
const FIRST_LONG_TAG: u8 = 251;

/// The reason inside [`WaitingOn::MachineNeeded`]. It is never another `MachineNeeded`.
#[derive(Debug, Clone, PartialEq, Eq, Encode)]
pub struct InnerWait(pub(crate) Box<WaitingOn>);

/// BOUND: refuses nesting before it recurses, so no input can overflow the stack. The codec reads from slices, which can peek.
impl<C> Decode<C> for InnerWait {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        match decoder.reader().peek_read(1) {
            Some(&[tag]) if tag != MACHINE_NEEDED_TAG && tag < FIRST_LONG_TAG => Decode::decode(decoder).map(Self),
            _ => Err(DecodeError::Other("the reason for a needed machine is missing or nested")),
        }
    }
}

bincode::impl_borrow_decode!(InnerWait);

impl Deref for InnerWait {
    type Target = WaitingOn;

    fn deref(&self) -> &WaitingOn {
        &self.0
    }
}

impl fmt::Display for InnerWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use bincode::Kind;

    use super::*;

    #[test]
    fn nested_reason_is_not_decoded() {
        let wrap = |on| WaitingOn::MachineNeeded {
            node: "n".parse().unwrap(),
            group: "a.b".parse().unwrap(),
            on: InnerWait(Box::new(on)),
        };
        let read = |on: &WaitingOn| bincode::open::<WaitingOn>(Kind::SNAPSHOT, &bincode::seal(Kind::SNAPSHOT, on));
        let once = wrap(WaitingOn::Delay);
        assert_eq!(read(&once).unwrap(), once);
        assert!(read(&wrap(once)).unwrap_err().to_string().contains("nested"));
    }
}
