//! A command with the risks and the losses that its caller accepts. Since feature level 11.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode, Kind};
use rollcall_ident::Accepted;

use super::{Command, RolloutVerb};
use crate::model::access::{PROVED_TAG, open_unless_among};

/// The stored tag of [`Command::Accepting`].
const ACCEPTING_TAG: u32 = 62;

/// The inner command is no wrapper.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Accepting {
    pub(crate) accepted: Accepted,
    pub(crate) command: Command,
}

/// The command has its own envelope, so that the decoder can read its tag first.
impl Encode for Accepting {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        (&self.accepted, bincode::seal(Kind::LOG_ENTRY, &self.command)).encode(encoder)
    }
}

/// BOUND: refuses nesting before it recurses, so no input can overflow the stack.
impl<C> Decode<C> for Accepting {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (accepted, sealed) = <(Accepted, Vec<u8>)>::decode(decoder)?;
        Ok(Self { accepted, command: open_unless_among(&sealed, &[PROVED_TAG, ACCEPTING_TAG])? })
    }
}

bincode::impl_borrow_decode!(Accepting);

impl Command {
    /// Attaches what the caller accepts. `None` if that is anything, and the command neither starts work nor lets it go on.
    #[must_use]
    pub fn accepting(self, accepted: Accepted) -> Option<Self> {
        if accepted.is_empty() {
            return Some(self);
        }
        self.takes_acceptance().then(|| Self::Accepting(Box::new(Accepting { accepted, command: self })))
    }

    fn takes_acceptance(&self) -> bool {
        use RolloutVerb::{Resume, Retry, RetryPast};
        matches!(
            self,
            Self::StartRollout { .. }
                | Self::StartUpgrade(_)
                | Self::StartRestart { .. }
                | Self::StartReload { .. }
                | Self::StartTask(_)
                | Self::UndoRollout { .. }
                | Self::TakeBack { .. }
                | Self::Steer { verb: Resume { .. } | Retry { .. } | RetryPast { .. }, .. }
        )
    }

    pub(crate) fn accepting_part(&self) -> Option<&Accepting> {
        if let Self::Accepting(accepting) = self.inside_proof() { Some(accepting) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::access::Proof;

    #[test]
    fn nested_wrapper_is_not_decoded() {
        let read =
            |command: &Command| bincode::open::<Command>(Kind::LOG_ENTRY, &bincode::seal(Kind::LOG_ENTRY, command));
        let wrap = |command| Command::Accepting(Box::new(Accepting { accepted: Accepted::default(), command }));
        let once = wrap(Command::AdvanceClock).proved(Proof::Local);
        assert_eq!(read(&once).unwrap(), once);
        assert_eq!(*once.without_proof(), Command::AdvanceClock);
        for twice in [wrap(wrap(Command::AdvanceClock)), wrap(once)] {
            assert!(read(&twice).unwrap_err().to_string().contains("contains another"));
        }
    }
}
