//! The text form of invitations and bearer keys: `rollcall-KIND-PAYLOAD`.
//!
//! The payload is base 32: a version, a flag for single use, the length of the endpoints, the pin, the secret, the
//! comma-separated endpoints, and four bytes of SHA-256 over the kind and all of these.

use std::fmt;
use std::str::FromStr;

use data_encoding::BASE32_DNSSEC;
use rollcall_proto::v1;

use crate::{KeyId, random_bytes, sha256};

const VERSION: u8 = 1;
const MAX_ENDPOINTS: usize = 3;
const CHECKSUM_BYTES: usize = 4;
/// The payload without the endpoints.
const FIXED_BYTES: usize = 4 + 32 + 16 + CHECKSUM_BYTES;
/// BOUND: three host names of the greatest length take under 1,400 characters.
const MAX_TEXT_BYTES: usize = 4_096;

/// 128 random bits. The state keeps only their hash.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(pub [u8; 16]);

impl Secret {
    /// Draws a new secret.
    #[must_use]
    pub fn generate() -> Self {
        Self(random_bytes())
    }

    /// SHA-256 of the secret. It is the id of the invitation or bearer key.
    #[must_use]
    pub fn hash(&self) -> [u8; 32] {
        sha256(&self.0)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// What an invitation admits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InvitationKind {
    /// An agent.
    Node,
    /// A peer.
    Peer,
    /// A person.
    User,
    /// A bearer key, which is sent with every call and never enrols.
    Key,
}

impl InvitationKind {
    const ALL: [Self; 4] = [Self::Node, Self::Peer, Self::User, Self::Key];

    /// The kind as it appears in the text and in the API.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Peer => "peer",
            Self::User => "user",
            Self::Key => "key",
        }
    }

    fn description(self) -> &'static str {
        match self {
            Self::Node => "a node's invitation, for `rollcall-node join`",
            Self::Peer => "a peer's invitation, for `rollcall-coordinator join`",
            Self::User => "a person's invitation, for `rollcall login`",
            Self::Key => "a bearer key, for ROLLCALL_KEY",
        }
    }

    /// The command that creates one.
    #[must_use]
    pub fn create_command(self) -> &'static str {
        match self {
            Self::Node => "rollcall invite node",
            Self::Peer => "rollcall invite peer",
            Self::User => "rollcall invite user NAME",
            Self::Key => "rollcall key create NAME",
        }
    }

    fn noun(self) -> &'static str {
        if self == Self::Key { "bearer key" } else { "invitation" }
    }
}

/// Why a text is not the expected invitation. No variant quotes the text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum InvitationError {
    #[error(
        "this is no invitation or bearer key: those are one word that starts with `rollcall-`; copy it again, or create \
         one with `rollcall invite` or `rollcall key create`"
    )]
    Unrecognised,
    #[error("the {} is cut off; copy all of it again, or create another with `{}`", .0.noun(), .0.create_command())]
    CutOff(InvitationKind),
    #[error("the {} is mistyped; copy it again, or create another with `{}`", .0.noun(), .0.create_command())]
    Mistyped(InvitationKind),
    #[error("the {} comes from a newer release; upgrade this program", .0.noun())]
    Newer(InvitationKind),
    #[error("this is {}; `{}` creates the right kind", found.description(), wanted.create_command())]
    WrongKind { found: InvitationKind, wanted: InvitationKind },
}

/// An invitation or a bearer key. It has no `Display`, so that it can't enter a message by accident.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Invitation {
    /// What it admits.
    pub kind: InvitationKind,
    /// Only such an invitation is accepted as a command-line argument.
    pub is_single_use: bool,
    /// Peers as `host:port`. The text holds the first three.
    pub endpoints: Vec<String>,
    /// The cluster's CA key.
    pub pin: KeyId,
    /// The secret.
    pub secret: Secret,
}

impl Invitation {
    /// Combines a secret with the answer to its registration. Returns `None` if the answer has no pin.
    #[must_use]
    pub fn new(kind: InvitationKind, uses: u32, secret: Secret, answer: &v1::SecretRegistered) -> Option<Self> {
        let pin = KeyId(answer.ca_pin.as_slice().try_into().ok()?);
        let is_single_use = uses <= 1 && kind != InvitationKind::Key;
        Some(Self { kind, is_single_use, endpoints: answer.endpoints.clone(), pin, secret })
    }

    /// Parses a text and checks its kind.
    pub fn parse_as(wanted: InvitationKind, text: &str) -> Result<Self, InvitationError> {
        let parsed: Self = text.parse()?;
        if parsed.kind == wanted { Ok(parsed) } else { Err(InvitationError::WrongKind { found: parsed.kind, wanted }) }
    }

    /// The text, including the secret.
    #[must_use]
    pub fn reveal(&self) -> String {
        let endpoints = self.endpoints[..self.endpoints.len().min(MAX_ENDPOINTS)].join(",");
        let [high, low] = u16::try_from(endpoints.len()).unwrap_or(u16::MAX).to_be_bytes();
        let head = [VERSION, self.is_single_use.into(), high, low];
        let mut payload = [&head[..], &self.pin.0, &self.secret.0, endpoints.as_bytes()].concat();
        payload.extend(checksum(self.kind, &payload));
        format!("rollcall-{}-{}", self.kind.name(), BASE32_DNSSEC.encode(&payload))
    }

    fn from_payload(kind: InvitationKind, payload: &[u8]) -> Option<Self> {
        let ([VERSION, single_use, _, _], rest) = payload.split_first_chunk()? else { return None };
        let (pin, rest) = rest.split_first_chunk()?;
        let (secret, endpoints) = rest.split_first_chunk()?;
        let endpoints =
            str::from_utf8(endpoints).ok().filter(|text| text.bytes().all(|byte| byte.is_ascii_graphic()))?;
        let endpoints = endpoints.split(',').take(MAX_ENDPOINTS).map(str::to_owned).collect();
        Some(Self { kind, is_single_use: *single_use == 1, endpoints, pin: KeyId(*pin), secret: Secret(*secret) })
    }
}

impl FromStr for Invitation {
    type Err = InvitationError;

    /// Ignores case, quotes, line breaks and a command in front, so a whole printed line can be pasted.
    fn from_str(text: &str) -> Result<Self, InvitationError> {
        if text.len() > MAX_TEXT_BYTES {
            return Err(InvitationError::Unrecognised);
        }
        let text = text.to_ascii_lowercase();
        let after_prefix =
            |kind: InvitationKind| Some((kind, text.split_once(&format!("rollcall-{}-", kind.name()))?.1));
        let (kind, encoded) =
            InvitationKind::ALL.into_iter().find_map(after_prefix).ok_or(InvitationError::Unrecognised)?;
        let encoded = encoded.split('|').next().unwrap_or_default();
        let encoded: Vec<u8> = encoded.bytes().filter(u8::is_ascii_alphanumeric).collect();
        match BASE32_DNSSEC.decode(&encoded).unwrap_or_default().split_last_chunk() {
            Some((payload, sum)) if *sum == checksum(kind, payload) => {
                Self::from_payload(kind, payload).ok_or(InvitationError::Newer(kind))
            }
            _ if is_cut_off(&encoded) => Err(InvitationError::CutOff(kind)),
            _ => Err(InvitationError::Mistyped(kind)),
        }
    }
}

/// Whether the text is shorter than its own length field says.
fn is_cut_off(encoded: &[u8]) -> bool {
    let Some(head) = encoded.get(..8) else { return true };
    let Ok(&[VERSION, _, high, low, _]) = BASE32_DNSSEC.decode(head).as_deref() else { return false };
    encoded.len() < BASE32_DNSSEC.encode_len(FIXED_BYTES + usize::from(u16::from_be_bytes([high, low])))
}

fn checksum(kind: InvitationKind, payload: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let [a, b, c, d, ..] = sha256(&[kind.name().as_bytes(), payload].concat());
    [a, b, c, d]
}
