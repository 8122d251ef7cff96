//! Runs each parser of untrusted input on arbitrary bytes. The property tests here and `scripts/fuzz` share the entry
//! points and the seeds.

#[cfg(feature = "node")]
mod archive;
#[cfg(feature = "coordinator")]
mod coordinator;
mod seeds;
#[cfg(test)]
mod tests;

use rollcall_codec::{Decode, Encode, Kind, encode_envelope, open, seal};
use rollcall_ident::{MAX_SETS, SetNames};
use rollcall_tls::{Chain, Invitation, secret_input};

/// A parser that reads input from other machines.
#[derive(Debug, Clone, Copy, strum::EnumString, strum::EnumIter)]
#[strum(serialize_all = "kebab-case")]
pub enum Parser {
    /// Requests and replies between peers.
    PeerFrame,
    /// Envelopes, and the commands, events and journal records in them.
    Envelope,
    /// Both directions of an agent's session.
    SessionMessage,
    /// Invitations and bearer keys.
    Invitation,
    /// The certificate that a caller presents.
    Certificate,
    /// The file of `rollcall group apply`.
    GroupFile,
    /// A release as a tar archive.
    Archive,
    /// `rollcall.toml`.
    Manifest,
    /// The replica sets in a label or in the output of a health check.
    SetList,
}

impl Parser {
    /// Returns whether the parser accepts the input.
    ///
    /// # Panics
    /// If the parser panics, or accepts something that it must not.
    pub fn accepts(self, input: &[u8]) -> bool {
        match self {
            #[cfg(feature = "coordinator")]
            Self::PeerFrame => coordinator::peer_frame(input),
            Self::Envelope => {
                rollcall_codec::decode_envelope(Kind::JOURNAL, input).is_ok()
                    | decodes::<rollcall_rollout::Command>(input)
                    | decodes::<rollcall_rollout::Event>(input)
                    | decodes::<rollcall_steps::Event>(input)
            }
            #[cfg(feature = "coordinator")]
            Self::SessionMessage => coordinator::session_message(input),
            Self::Invitation => invitation(&String::from_utf8_lossy(input)),
            Self::Certificate => Chain::from_der([input, input]).is_ok_and(|chain| {
                assert!(chain.first().renew_at() >= chain.first().not_before);
                chain.leads_to(chain.first().key_id) | chain.first().subject.is_some()
            }),
            #[cfg(feature = "cli")]
            Self::GroupFile => {
                rollcall_cli::parse_group_file("group.toml".as_ref(), &String::from_utf8_lossy(input)).is_ok()
            }
            #[cfg(feature = "node")]
            Self::Archive => archive::accepts(input),
            #[cfg(feature = "node")]
            Self::Manifest => rollcall_node::tools::releases::for_fuzzing::manifest(input).is_ok(),
            Self::SetList => set_list(&String::from_utf8_lossy(input)),
            #[cfg(not(all(feature = "cli", feature = "coordinator", feature = "node")))]
            _ => panic!("{self:?} needs a feature that this build lacks"),
        }
    }
}

/// Gives the body a valid checksum, as a sender would, and checks that a decoded value survives a round trip.
fn decodes<T: Decode<()> + Encode>(body: &[u8]) -> bool {
    let kind = Kind::PEER_MESSAGE;
    let Ok(value) = open::<T>(kind, &encode_envelope(kind, body)) else { return false };
    let sealed = seal(kind, &value);
    assert_eq!(open::<T>(kind, &sealed).map(|again| seal(kind, &again)), Ok(sealed));
    true
}

fn invitation(text: &str) -> bool {
    assert!(secret_input::redact(text).len() <= text.len());
    let Ok(invitation) = text.parse::<Invitation>() else { return false };
    assert_eq!(invitation.reveal().parse(), Ok(invitation));
    true
}

/// Budgets search the names, and the log stores their changes, so an accepted list must be sorted and stay as it is.
fn set_list(text: &str) -> bool {
    let Ok(sets) = SetNames::from_list(text) else { return false };
    let names = sets.as_slice();
    assert!(names.len() <= MAX_SETS && names.is_sorted_by(|earlier, later| earlier < later));
    assert_eq!(SetNames::new(names).as_ref(), Ok(&sets));
    true
}
