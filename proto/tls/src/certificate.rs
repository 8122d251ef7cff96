//! One parsed certificate, and the subject that it names.

use std::fmt;

use rustls::pki_types::CertificateDer;
use rustls::server::ParsedCertificate;
use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;
use x509_parser::time::ASN1Time;

use crate::{Error, KeyId, UnixTime, sha256, unix_time};

/// BOUND: ours have under 1 KiB, plus a peer's extra names.
const MAX_CERTIFICATE_BYTES: usize = 8 << 10;

/// Who holds a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Holder {
    /// A peer, by id.
    Peer(u64),
    /// A node, by UUID.
    Node(String),
    /// A person, by name.
    User(String),
}

/// A holder and its cluster. The certificate carries them as the URI `rollcall://CLUSTER/KIND/NAME`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    /// The cluster's id at the time of signing. A recovered cluster has a new id and keeps its certificates.
    pub cluster: String,
    /// The holder.
    pub holder: Holder,
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Peer(id) => write!(f, "peer/{id}"),
            Self::Node(id) => write!(f, "node/{id}"),
            Self::User(name) => write!(f, "user/{name}"),
        }
    }
}

impl Subject {
    pub(crate) fn to_uri(&self) -> String {
        format!("rollcall://{}/{}", self.cluster, self.holder)
    }

    fn from_uri(uri: &str) -> Option<Self> {
        // Anybody can write a certificate, and subjects appear in logs.
        if uri.len() > 256 || !uri.bytes().all(|byte| byte.is_ascii_graphic()) {
            return None;
        }
        let (cluster, holder) = uri.strip_prefix("rollcall://")?.split_once('/')?;
        let holder = match holder.split_once('/')? {
            ("peer", id) => Holder::Peer(id.parse().ok()?),
            ("node", id) => Holder::Node(id.to_owned()),
            ("user", name) => Holder::User(name.to_owned()),
            _ => return None,
        };
        Some(Self { cluster: cluster.to_owned(), holder })
    }
}

/// A parsed certificate. Everything but the key is only a claim until [`is_signed_by`](Self::is_signed_by) confirms it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Certificate {
    /// The encoded certificate.
    pub der: CertificateDer<'static>,
    /// DER `SubjectPublicKeyInfo`.
    pub public_key: Vec<u8>,
    /// The id of the public key.
    pub key_id: KeyId,
    /// `None` for a CA, and for a certificate that Rollcall did not issue.
    pub subject: Option<Subject>,
    /// The start of its validity.
    pub not_before: UnixTime,
    /// The end of its validity.
    pub not_after: UnixTime,
}

impl Certificate {
    /// Parses DER.
    pub fn from_der(der: &[u8]) -> Result<Self, Error> {
        if der.len() > MAX_CERTIFICATE_BYTES {
            return Err(Error::MalformedCertificate);
        }
        let Ok(([], parsed)) = parse_x509_certificate(der) else { return Err(Error::MalformedCertificate) };
        let names = parsed.subject_alternative_name().map_err(|_| Error::MalformedCertificate)?;
        let subject = names.iter().flat_map(|names| &names.value.general_names).find_map(|name| match name {
            GeneralName::URI(uri) => Subject::from_uri(uri),
            _ => None,
        });
        let der = CertificateDer::from(der.to_vec());
        // INVARIANT: the key comes from the parser that checks handshakes, so two parsers can't disagree about it.
        let public_key =
            ParsedCertificate::try_from(&der).map_err(|_| Error::MalformedCertificate)?.subject_public_key_info();
        if *public_key != *parsed.public_key().raw {
            return Err(Error::MalformedCertificate);
        }
        let time = |time: ASN1Time| unix_time(time.timestamp().try_into().unwrap_or(0));
        Ok(Self {
            der,
            public_key: public_key.to_vec(),
            key_id: KeyId(sha256(&public_key)),
            subject,
            not_before: time(parsed.validity().not_before),
            not_after: time(parsed.validity().not_after),
        })
    }

    /// The certificate as PEM.
    #[must_use]
    pub fn to_pem(&self) -> String {
        let lines: String = self.der.chunks(48).map(|line| data_encoding::BASE64.encode(line) + "\n").collect();
        format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n")
    }

    /// Whether `issuer` is a CA certificate whose key signed this one. Dates are not checked.
    #[must_use]
    pub fn is_signed_by(&self, issuer: &Self) -> bool {
        let (Ok((_, this)), Ok((_, issuer))) = (parse_x509_certificate(&self.der), parse_x509_certificate(&issuer.der))
        else {
            return false;
        };
        issuer.is_ca() && this.issuer() == issuer.subject() && this.verify_signature(Some(issuer.public_key())).is_ok()
    }

    /// When to renew: between half and four fifths of the lifetime. The random serial number decides the point, so
    /// every peer computes the same one and a fleet's renewals spread out.
    #[must_use]
    pub fn renew_at(&self) -> UnixTime {
        let lifetime = self.not_after.as_secs().saturating_sub(self.not_before.as_secs());
        let [high, low, ..] = sha256(&self.der);
        let offset = lifetime * 3 / 10 * u64::from(u16::from_be_bytes([high, low])) / u64::from(u16::MAX);
        unix_time(self.not_before.as_secs() + lifetime / 2 + offset)
    }
}

/// Formats a time for a message.
pub(crate) fn date(time: &UnixTime) -> String {
    let time = ASN1Time::from_timestamp(time.as_secs().try_into().unwrap_or(i64::MAX)).map(|time| time.to_datetime());
    time.map_or_else(
        |_| "a time after the year 9999".to_owned(),
        |time| format!("{} {:02}:{:02} UTC", time.date(), time.hour(), time.minute()),
    )
}
