//! A receiver's secrets: its destination, and the key that signs its messages.

use data_encoding::{BASE64, BASE64_NOPAD};
use ring::hmac;
use rollcall_ident::Feature;
use rollcall_rollout::{MessageFormat, SealingKeyId};
use tonic::Status;

use crate::consensus::raft::{Consensus, LevelTooLow, View};
use crate::consensus::tls::SealingKey;
use crate::duties::outbound::{self, Destination, GivenRoute, MailRoute, SecretHeader};
use crate::messages::convert::FieldError;

/// The lengths that Standard Webhooks allows.
const SIGNING_KEY_BYTES: std::ops::RangeInclusive<usize> = 24..=64;

/// FORMAT: stands in place of the signing key, and is no base64.
const MAIL_MARK: &str = "mail:";

/// It has no `Debug`, so that it can't be logged.
#[expect(clippy::large_enum_variant, reason = "one is loaded for each attempt")]
pub enum Secrets {
    Web {
        destination: Destination,
        /// Empty for a format without signatures.
        signing_key: Vec<u8>,
    },
    Mail(Box<MailRoute>),
}

/// The secrets in a request. In a change, an empty one keeps its value.
#[derive(Clone, Default)]
pub struct GivenSecrets<'a> {
    pub url: &'a str,
    pub signing_key: &'a str,
    /// `Some(None)` removes it.
    pub header: Option<Option<SecretHeader>>,
    pub mail_from: &'a str,
    pub mail_to: &'a [String],
    /// An empty text removes it.
    pub mail_ca: Option<&'a str>,
}

impl Secrets {
    /// `present` are those that the request changes.
    ///
    /// # Errors
    /// Names the field, and never quotes it.
    pub fn parse(format: MessageFormat, given: GivenSecrets<'_>, present: Option<Self>) -> Result<Self, FieldError> {
        let GivenSecrets { url, signing_key, header, mail_from, mail_to, mail_ca } = given;
        if format == MessageFormat::Mail {
            let given = GivenRoute { url, from: mail_from, to: mail_to, ca: mail_ca };
            return match present {
                _ if !signing_key.is_empty() => Err(FieldError::new("signing_key", "mail is not signed")),
                _ if header.flatten().is_some() => Err(FieldError::new("header", "mail has its login in the URL")),
                Some(Self::Mail(route)) => route.changed(given),
                Some(Self::Web { .. }) | None => MailRoute::parse(given),
            }
            .map(|route| Self::Mail(Box::new(route)));
        }
        if !mail_from.is_empty() || !mail_to.is_empty() {
            return Err(FieldError::new("format", "only mail has a sender and recipients"));
        }
        if mail_ca.is_some() {
            return Err(FieldError::new("mail_ca", "only mail has a CA of its own"));
        }
        let is_change = present.is_some();
        let (destination, present_key) = match present {
            Some(Self::Web { destination, signing_key }) => (destination.changed(url, header)?, signing_key),
            Some(Self::Mail(_)) | None => (Destination::parse(url, header.flatten())?, Vec::new()),
        };
        let signing_key = match format {
            MessageFormat::Json if is_change && signing_key.is_empty() && present_key.is_empty() => {
                return Err(FieldError::new("signing_key", "the format json needs one; pass --new-signing-key"));
            }
            MessageFormat::Json if is_change && signing_key.is_empty() => present_key,
            _ => parse_signing_key(format, signing_key)?,
        };
        Ok(Self::Web { destination, signing_key })
    }

    /// Whether a request to add a receiver has these secrets. It need not repeat the signing key.
    pub fn are_given(&self, format: MessageFormat, given: &GivenSecrets<'_>) -> bool {
        let stored_key = match self {
            Self::Web { signing_key, .. } => BASE64.encode(signing_key),
            Self::Mail(_) => String::new(),
        };
        let signing_key = if given.signing_key.is_empty() { &stored_key } else { given.signing_key };
        let parsed = Self::parse(format, GivenSecrets { signing_key, ..given.clone() }, None);
        parsed.is_ok_and(|parsed| parsed.reveal() == self.reveal())
    }

    /// The name of the secret header.
    pub fn header_name(&self) -> Option<&str> {
        match self {
            Self::Web { destination, .. } => destination.header_name(),
            Self::Mail(_) => None,
        }
    }

    /// Reads a secret header. An empty text is none.
    ///
    /// # Errors
    /// It is malformed, or would replace a header of Standard Webhooks.
    pub fn parse_header(line: &str) -> Result<Option<SecretHeader>, FieldError> {
        match SecretHeader::parse(line)? {
            Some(header) if header.name().starts_with("webhook-") => {
                Err(FieldError::new("header", "names that begin with `webhook-` are reserved for the signature"))
            }
            header => Ok(header),
        }
    }

    /// Encrypts them for the state, under a new key unless `stored` has exactly these already.
    ///
    /// # Errors
    /// A peer could not read them, or the peers don't have one key or can't store it.
    pub async fn seal(
        &self,
        consensus: &Consensus,
        view: &View,
        name: &str,
        stored: Option<(SealingKeyId, &[u8])>,
    ) -> Result<(SealingKeyId, Vec<u8>), Status> {
        if let Self::Mail(route) = self
            && let Some(field) = route.field_of_level_11()
        {
            let known = LevelTooLow::check(&view.state, Feature::MailDelivery.level());
            known.map_err(|too_low| FieldError::new(field, too_low.to_string()))?;
        }
        // A retry must make the same command as the first attempt.
        if let Some((id, sealed)) = stored
            && let Some(key) = outbound::load_key(consensus, id).await?
            && self.seal_with(&key, name) == sealed
        {
            return Ok((id, sealed.to_vec()));
        }
        let key = outbound::new_key(consensus, view).await?;
        Ok((key.id, self.seal_with(&key, name)))
    }

    fn seal_with(&self, key: &SealingKey, name: &str) -> Vec<u8> {
        key.seal(name, self.reveal().as_bytes())
    }

    /// FORMAT: the signing key in base64, a space, and the destination.
    fn reveal(&self) -> String {
        match self {
            Self::Web { destination, signing_key } => {
                format!("{} {}", BASE64.encode(signing_key), destination.reveal())
            }
            Self::Mail(route) => format!("{MAIL_MARK} {}", route.reveal()),
        }
    }

    /// Decrypts the secrets of a receiver or of a ping.
    ///
    /// # Errors
    /// This peer lacks the key, and no other has given it.
    pub async fn load(consensus: &Consensus, name: &str, key: SealingKeyId, sealed: &[u8]) -> Result<Self, String> {
        let key = outbound::load_key(consensus, key).await.map_err(|error| error.to_string())?;
        let secrets = key.and_then(|key| Self::open(&key, name, sealed));
        secrets.ok_or_else(|| format!("peer {} lacks the key that decrypts its URL", consensus.peer_id()))
    }

    pub fn open(key: &SealingKey, name: &str, sealed: &[u8]) -> Option<Self> {
        let text = String::from_utf8(key.open(name, sealed)?).ok()?;
        Some(match text.split_once(' ')? {
            (MAIL_MARK, route) => Self::Mail(Box::new(MailRoute::from_revealed(route)?)),
            (signing_key, destination) => Self::Web {
                destination: Destination::from_revealed(destination)?,
                signing_key: BASE64.decode(signing_key.as_bytes()).ok()?,
            },
        })
    }
}

fn parse_signing_key(format: MessageFormat, text: &str) -> Result<Vec<u8>, FieldError> {
    let encoded = text.trim().trim_start_matches("whsec_").trim_end_matches('=');
    match (format, BASE64_NOPAD.decode(encoded.as_bytes())) {
        (MessageFormat::Json, Ok(key)) if SIGNING_KEY_BYTES.contains(&key.len()) => Ok(key),
        (MessageFormat::Json, _) => {
            Err(FieldError::new("signing_key", "expected `whsec_` and 24 to 64 bytes in base64"))
        }
        _ if encoded.is_empty() => Ok(Vec::new()),
        _ => Err(FieldError::new("signing_key", "Slack's format is not signed")),
    }
}

/// The header `webhook-signature`, if messages are signed.
pub(super) fn signature(signing_key: &[u8], id: &str, unix_seconds: u64, body: &str) -> Option<String> {
    let key = (!signing_key.is_empty()).then(|| hmac::Key::new(hmac::HMAC_SHA256, signing_key))?;
    let signature = hmac::sign(&key, format!("{id}.{unix_seconds}.{body}").as_bytes());
    Some(format!("v1,{}", BASE64.encode(signature.as_ref())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(format: MessageFormat, signing_key: &str, present: Option<Secrets>) -> Result<Secrets, FieldError> {
        Secrets::parse(format, GivenSecrets { url: "https://chat.test/", signing_key, ..Default::default() }, present)
    }

    fn key_of(secrets: &Secrets) -> &[u8] {
        let Secrets::Web { signing_key, .. } = secrets else { panic!("they are for mail") };
        signing_key
    }

    #[test]
    fn refusals_never_quote_the_secret() {
        for key in ["whsec_hidden", ""] {
            let error = parse(MessageFormat::Json, key, None).err().unwrap();
            assert!(error.field == "signing_key" && !error.problem.contains("hidden"), "{error}");
        }
        assert!(!Secrets::parse_header("Webhook-Id: hidden").err().unwrap().problem.contains("hidden"));
    }

    #[test]
    fn signing_key_stays_as_long_as_the_format_needs_it() {
        let key = format!("whsec_{}\n", BASE64.encode(&[7; 32]));
        let json = parse(MessageFormat::Json, &key, None).unwrap();
        let json = parse(MessageFormat::Json, "", Some(json)).unwrap();
        assert_eq!(key_of(&json), [7; 32]);
        let slack = parse(MessageFormat::Slack, "", Some(json)).unwrap();
        assert_eq!(signature(key_of(&slack), "id", 0, ""), None);
        assert!(parse(MessageFormat::Json, "", Some(slack)).is_err());
    }
}
