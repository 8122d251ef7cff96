//! The cluster's certificate authority (CA).

use std::ops::RangeInclusive;
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyUsagePurpose, SanType, SubjectPublicKeyInfo,
};

use crate::{Certificate, Chain, Error, Holder, KeyId, PrivateKey, SERVER_NAME, Subject, UnixTime, random_bytes};

/// How long the certificate of a peer, a node or a person is valid.
pub const CERTIFICATE_LIFETIME: Duration = Duration::from_hours(90 * 24);

/// How long a CA certificate is valid: 20 years.
pub const CA_LIFETIME: Duration = Duration::from_hours(7_305 * 24);

/// Certificates start this much earlier, for clocks that lag.
const BACKDATING: Duration = Duration::from_hours(1);

/// BOUND: about the year 9000. X.509 dates end in 9999.
const LATEST_START: Duration = Duration::from_secs(222_000_000_000);

/// A CA key with its certificate and those of the CAs before it.
#[derive(Debug, Clone)]
pub struct Authority {
    key: PrivateKey,
    certificates: Chain,
}

impl Authority {
    /// Creates a cluster's first CA.
    pub fn generate(now: UnixTime) -> Result<Self, Error> {
        let key = PrivateKey::generate()?;
        let certificate = ca_parameters(&key, now)?.self_signed(&*key.0)?;
        Ok(Self { key, certificates: Chain::from_der([certificate.der()])? })
    }

    /// Combines a stored key with the CA certificates, newest first.
    pub fn new(key: PrivateKey, certificates: Chain) -> Result<Self, Error> {
        if key.id() == certificates.first().key_id { Ok(Self { key, certificates }) } else { Err(Error::KeyMismatch) }
    }

    /// Creates the next CA, signed by this one.
    pub fn rotate(&self, now: UnixTime) -> Result<Self, Error> {
        let key = PrivateKey::generate()?;
        Ok(Self { certificates: self.sign(&ca_parameters(&key, now)?, &key.public_key())?, key })
    }

    /// The private key.
    #[must_use]
    pub fn key(&self) -> &PrivateKey {
        &self.key
    }

    /// The CA certificates, newest first.
    #[must_use]
    pub fn certificates(&self) -> &Chain {
        &self.certificates
    }

    /// The id of the CA key.
    #[must_use]
    pub fn pin(&self) -> KeyId {
        self.certificates.first().key_id
    }

    /// Signs a certificate for `public_key`. Only a peer's certificate is valid for a server, and only it gets `hosts`,
    /// which are DNS names or IP addresses.
    pub fn issue(&self, public_key: &[u8], subject: &Subject, hosts: &[String], now: UnixTime) -> Result<Chain, Error> {
        self.issue_between(public_key, subject, hosts, now..=now)
    }

    /// Like [`issue`](Self::issue), for a signer that knows only a range in which the current time lies.
    pub fn issue_between(
        &self,
        public_key: &[u8],
        subject: &Subject,
        hosts: &[String],
        now: RangeInclusive<UnixTime>,
    ) -> Result<Chain, Error> {
        let spread =
            Duration::from_secs(now.end().as_secs().min(LATEST_START.as_secs()).saturating_sub(now.start().as_secs()));
        let is_peer = matches!(subject.holder, Holder::Peer(_));
        let names = if is_peer { [&[SERVER_NAME.to_owned()], hosts].concat() } else { Vec::new() };
        let mut parameters =
            parameters(&subject.holder.to_string(), names, *now.start(), spread + CERTIFICATE_LIFETIME)?;
        parameters.subject_alt_names.push(SanType::URI(subject.to_uri().try_into()?));
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        parameters.extended_key_usages.extend(is_peer.then_some(ExtendedKeyUsagePurpose::ServerAuth));
        self.sign(&parameters, public_key)
    }

    fn sign(&self, parameters: &CertificateParams, public_key: &[u8]) -> Result<Chain, Error> {
        let issuer = Issuer::from_ca_cert_der(&self.certificates.first().der, &*self.key.0)?;
        let signed = parameters.signed_by(&SubjectPublicKeyInfo::from_der(public_key)?, &issuer)?;
        Ok(self.certificates.with_first(Certificate::from_der(signed.der())?))
    }
}

fn ca_parameters(key: &PrivateKey, now: UnixTime) -> Result<CertificateParams, Error> {
    let mut parameters =
        parameters(&format!("Rollcall CA {:.16}", key.id().to_string()), Vec::new(), now, CA_LIFETIME)?;
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    Ok(parameters)
}

fn parameters(name: &str, hosts: Vec<String>, now: UnixTime, lifetime: Duration) -> Result<CertificateParams, Error> {
    let now = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(now.as_secs()).clamp(BACKDATING, LATEST_START);
    let mut parameters = CertificateParams::new(hosts)?;
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters.serial_number = Some(random_bytes().to_vec().into());
    parameters.use_authority_key_identifier_extension = true;
    (parameters.not_before, parameters.not_after) = (now - BACKDATING, now + lifetime);
    Ok(parameters)
}
