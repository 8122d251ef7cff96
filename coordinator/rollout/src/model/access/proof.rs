//! The proof of who made an entry.

use std::fmt;

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode, HEADER_BYTES, Kind};
use rollcall_ident::KeyId;

use crate::model::log::{Command, Proposal};

/// Begins the name of an actor at a peer's local socket.
pub(crate) const LOCAL_PREFIX: &str = "local:";

/// What a peer has verified about a caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum Proof {
    /// TLS proved that the caller holds this key.
    Key(KeyId),
    /// The caller sent the secret with this hash.
    Bearer(KeyId),
    /// The caller reached a peer's local socket.
    Local,
    /// Nothing. The actor is the caller's own claim.
    Claimed,
}

impl Proof {
    /// The key that the caller has used.
    pub(crate) fn key(self) -> Option<KeyId> {
        match self {
            Self::Key(key) | Self::Bearer(key) => Some(key),
            Self::Local | Self::Claimed => None,
        }
    }
}

impl fmt::Display for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(id) => write!(f, "key {id}"),
            Self::Bearer(id) => write!(f, "bearer key {id}"),
            Self::Local => f.write_str("local socket"),
            Self::Claimed => f.write_str("claimed"),
        }
    }
}

/// A command with the proof of its caller. The inner command is never another `Proved`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proved {
    proof: Proof,
    command: Command,
}

/// The stored tag of [`Command::Proved`].
pub(crate) const PROVED_TAG: u32 = 35;

/// The command has its own envelope, so that the decoder can read its tag first.
impl Encode for Proved {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        (self.proof, bincode::seal(Kind::LOG_ENTRY, &self.command)).encode(encoder)
    }
}

/// BOUND: refuses nesting before it recurses, so no input can overflow the stack.
impl<C> Decode<C> for Proved {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (proof, sealed) = <(Proof, Vec<u8>)>::decode(decoder)?;
        Ok(Self { proof, command: open_unless_among(&sealed, &[PROVED_TAG])? })
    }
}

/// Opens the command inside a wrapper.
pub(crate) fn open_unless_among(sealed: &[u8], wrapper_tags: &[u32]) -> Result<Command, DecodeError> {
    let body = sealed.get(HEADER_BYTES..).unwrap_or_default();
    if wrapper_tags.contains(&bincode::decode_from_slice::<u32, _>(body, bincode::config::standard())?.0) {
        return Err(DecodeError::Other("a wrapped command contains another"));
    }
    bincode::open(Kind::LOG_ENTRY, sealed).map_err(|error| DecodeError::OtherString(error.to_string()))
}

bincode::impl_borrow_decode!(Proved);

impl Command {
    /// Attaches `proof` in place of any earlier one. A claim stays unwrapped, so peers below feature level 4 can read it.
    #[must_use]
    pub fn proved(self, proof: Proof) -> Self {
        let command = if let Self::Proved(proved) = self { proved.command } else { self };
        if proof == Proof::Claimed { command } else { Self::Proved(Box::new(Proved { proof, command })) }
    }

    /// The command without its proof, and without what its caller accepts.
    #[must_use]
    pub fn without_proof(&self) -> &Self {
        self.accepting_part().map_or_else(|| self.inside_proof(), |accepting| &accepting.command)
    }

    pub(crate) fn inside_proof(&self) -> &Self {
        if let Self::Proved(proved) = self { &proved.command } else { self }
    }
}

impl Proposal {
    /// What was verified about the caller. `None` if the coordinator itself asks.
    #[must_use]
    pub fn proof(&self) -> Option<Proof> {
        match &self.command {
            Command::Proved(proved) => Some(proved.proof),
            // The coordinator proposes a hello, but its content is the agent's claim.
            command if command.hello().is_some() => Some(Proof::Claimed),
            _ => (!self.is_internal()).then_some(Proof::Claimed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nested_proof_is_not_decoded() {
        let read =
            |command: &Command| bincode::open::<Command>(Kind::LOG_ENTRY, &bincode::seal(Kind::LOG_ENTRY, command));
        let once = Command::AdvanceClock.proved(Proof::Local);
        assert_eq!(read(&once).unwrap(), once);
        assert_eq!(once.clone().proved(Proof::Local), once);
        let twice = Command::Proved(Box::new(Proved { proof: Proof::Local, command: once }));
        assert!(read(&twice).unwrap_err().to_string().contains("contains another"));
    }
}
