//! Runs each parser of untrusted input on arbitrary bytes. The property tests here and `scripts/fuzz` share the entry
//! points and the seeds.

mod seeds;
#[cfg(test)]
mod tests;

use std::io::Cursor;
use std::path::{Component, Path};

use prost::Message as _;
use rollcall_codec::{Decode, Encode, Kind, encode_envelope, open, seal};
use rollcall_coordinator::raft::for_tests::{ReplyV1, RequestV1};
use rollcall_ident::{NodeId, SessionEpoch};
use rollcall_node::package::for_fuzzing;
use rollcall_proto::v1;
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
}

impl Parser {
    /// Returns whether the parser accepts the input.
    ///
    /// # Panics
    /// If the parser panics, or accepts something that it must not.
    pub fn accepts(self, input: &[u8]) -> bool {
        match self {
            Self::PeerFrame => decodes::<RequestV1>(input) | decodes::<ReplyV1>(input),
            Self::Envelope => {
                rollcall_codec::decode_envelope(Kind::JOURNAL, input).is_ok()
                    | decodes::<rollcall_rollout::Command>(input)
                    | decodes::<rollcall_rollout::Event>(input)
                    | decodes::<rollcall_steps::Event>(input)
            }
            Self::SessionMessage => agent_message(input) | peer_message(input),
            Self::Invitation => invitation(&String::from_utf8_lossy(input)),
            Self::Certificate => Chain::from_der([input, input]).is_ok_and(|chain| {
                assert!(chain.first().renew_at() >= chain.first().not_before);
                chain.leads_to(chain.first().key_id) | chain.first().subject.is_some()
            }),
            Self::GroupFile => {
                rollcall_cli::parse_group_file(Path::new("group.toml"), &String::from_utf8_lossy(input)).is_ok()
            }
            Self::Archive => archive(&with_tar_checksums(input)),
            Self::Manifest => for_fuzzing::manifest(input).is_ok(),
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

/// What a peer accepts from an agent enters the log, so every peer must be able to decode it again.
fn agent_message(input: &[u8]) -> bool {
    fn is_stored<T: Decode<()> + Encode>(value: &T) -> bool {
        open::<T>(Kind::LOG_ENTRY, &seal(Kind::LOG_ENTRY, value)).map(|_| true).expect("an accepted message decodes")
    }
    match v1::AgentMessage::decode(input).ok().and_then(|message| message.kind) {
        Some(v1::agent_message::Kind::Hello(hello)) => {
            rollcall_coordinator::greeting(hello, String::new()).is_ok_and(|greeting| is_stored(&greeting.hello))
        }
        Some(v1::agent_message::Kind::Report(report)) => {
            let report = rollcall_coordinator::node_report(NodeId([1; 16]), SessionEpoch(1), report.kind, u32::MAX);
            report.is_ok_and(|report| is_stored(&report))
        }
        _ => false,
    }
}

fn peer_message(input: &[u8]) -> bool {
    match v1::PeerMessage::decode(input).ok().and_then(|message| message.kind) {
        Some(v1::peer_message::Kind::Orders(orders)) => {
            orders.groups.iter().all(|group| rollcall_wire::group_orders(group).is_ok())
        }
        _ => false,
    }
}

fn invitation(text: &str) -> bool {
    assert!(secret_input::redact(text).len() <= text.len());
    let Ok(invitation) = text.parse::<Invitation>() else { return false };
    assert_eq!(invitation.reveal().parse(), Ok(invitation));
    true
}

fn archive(input: &[u8]) -> bool {
    let Ok(paths) = for_fuzzing::archive(|| Box::new(Cursor::new(input.to_vec()))) else { return false };
    for path in paths {
        assert!(path.components().all(|part| matches!(part, Component::Normal(_))), "{path:?} leaves the release");
    }
    true
}

/// Repairs the checksum of each header, so that mutated headers reach the parser.
fn with_tar_checksums(input: &[u8]) -> Vec<u8> {
    let mut archive = input.to_vec();
    for block in archive.chunks_exact_mut(512).filter(|block| block[257..].starts_with(b"ustar")) {
        let mut header = tar::Header::from_byte_slice(block).clone();
        header.set_cksum();
        block.copy_from_slice(header.as_bytes());
    }
    archive
}
