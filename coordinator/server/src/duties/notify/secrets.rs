//! A receiver's secrets: its destination, and the key that signs its messages.

use data_encoding::{BASE64, BASE64_NOPAD};
use ring::hmac;
use rollcall_ident::UserName;
use rollcall_rollout::{MessageFormat, SealingKeyId, Subscription};
use tonic::Status;

use crate::consensus::raft::{Consensus, View};
use crate::consensus::tls::SealingKey;
use crate::duties::outbound::{self, Destination, SecretHeader};
use crate::messages::convert::FieldError;

/// The lengths that Standard Webhooks allows.
const SIGNING_KEY_BYTES: std::ops::RangeInclusive<usize> = 24..=64;

/// It has no `Debug`, so that it can't be logged.
pub struct Secrets {
    pub destination: Destination,
    /// Empty for a format without signatures.
    signing_key: Vec<u8>,
}

impl Secrets {
    /// # Errors
    /// Names the field, and never quotes it.
    pub fn parse(format: MessageFormat, destination: Destination, signing_key: &str) -> Result<Self, FieldError> {
        let encoded = signing_key.trim().trim_start_matches("whsec_").trim_end_matches('=');
        let signing_key = match (format, BASE64_NOPAD.decode(encoded.as_bytes())) {
            (MessageFormat::Json, Ok(key)) if SIGNING_KEY_BYTES.contains(&key.len()) => key,
            (MessageFormat::Json, _) => {
                return Err(FieldError::new("signing_key", "expected `whsec_` and 24 to 64 bytes in base64"));
            }
            (MessageFormat::Slack, _) if encoded.is_empty() => Vec::new(),
            (MessageFormat::Slack, _) => return Err(FieldError::new("signing_key", "Slack's format is not signed")),
        };
        Ok(Self { destination, signing_key })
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

    /// Like [`Self::parse`], but an empty `signing_key` keeps the present one.
    ///
    /// # Errors
    /// Names the field, and never quotes it.
    pub fn changed(
        self,
        format: MessageFormat,
        destination: Destination,
        signing_key: &str,
    ) -> Result<Self, FieldError> {
        match format {
            MessageFormat::Json if signing_key.is_empty() && self.signing_key.is_empty() => {
                Err(FieldError::new("signing_key", "the format json needs one; pass --new-signing-key"))
            }
            MessageFormat::Json if signing_key.is_empty() => Ok(Self { destination, ..self }),
            MessageFormat::Json | MessageFormat::Slack => Self::parse(format, destination, signing_key),
        }
    }

    /// Encrypts them for the state, under a new key unless the receiver has exactly these already.
    ///
    /// # Errors
    /// The peers don't have one key, or can't store it.
    pub async fn seal(
        &self,
        consensus: &Consensus,
        view: &View,
        name: &UserName,
    ) -> Result<(SealingKeyId, Vec<u8>), Status> {
        // A retry must make the same command as the first attempt.
        if let Some(stored) = view.state.receivers().get(name).map(|receiver| &receiver.subscription)
            && let Some(key) = outbound::load_key(consensus, stored.key).await?
            && self.seal_with(&key, name) == stored.sealed
        {
            return Ok((stored.key, stored.sealed.clone()));
        }
        let key = outbound::new_key(consensus, view).await?;
        Ok((key.id, self.seal_with(&key, name)))
    }

    /// FORMAT: the signing key in base64, a space, and the destination.
    fn seal_with(&self, key: &SealingKey, name: &UserName) -> Vec<u8> {
        let text = format!("{} {}", BASE64.encode(&self.signing_key), self.destination.reveal());
        key.seal(name.as_str(), text.as_bytes())
    }

    /// Decrypts a receiver's secrets.
    ///
    /// # Errors
    /// This peer lacks the key, and no other has given it.
    pub async fn load(consensus: &Consensus, name: &UserName, subscription: &Subscription) -> Result<Self, String> {
        let key = outbound::load_key(consensus, subscription.key).await.map_err(|error| error.to_string())?;
        let secrets = key.and_then(|key| Self::open(&key, name, &subscription.sealed));
        secrets.ok_or_else(|| format!("peer {} lacks the key that decrypts its URL", consensus.peer_id()))
    }

    pub fn open(key: &SealingKey, name: &UserName, sealed: &[u8]) -> Option<Self> {
        let text = String::from_utf8(key.open(name.as_str(), sealed)?).ok()?;
        let (signing_key, destination) = text.split_once(' ')?;
        let signing_key = BASE64.decode(signing_key.as_bytes()).ok()?;
        Some(Self { destination: Destination::from_revealed(destination)?, signing_key })
    }

    /// The header `webhook-signature`, if messages are signed.
    pub(super) fn signature(&self, id: &str, unix_seconds: u64, body: &str) -> Option<String> {
        let key = (!self.signing_key.is_empty()).then(|| hmac::Key::new(hmac::HMAC_SHA256, &self.signing_key))?;
        let signature = hmac::sign(&key, format!("{id}.{unix_seconds}.{body}").as_bytes());
        Some(format!("v1,{}", BASE64.encode(signature.as_ref())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn destination() -> Destination {
        Destination::parse("https://chat.test/", None).unwrap()
    }

    #[test]
    fn refusals_never_quote_the_secret() {
        for key in ["whsec_hidden", ""] {
            let error = Secrets::parse(MessageFormat::Json, destination(), key).err().unwrap();
            assert!(error.field == "signing_key" && !error.problem.contains("hidden"), "{error}");
        }
        assert!(!Secrets::parse_header("Webhook-Id: hidden").err().unwrap().problem.contains("hidden"));
    }

    #[test]
    fn signing_key_stays_as_long_as_the_format_needs_it() {
        let key = format!("whsec_{}\n", BASE64.encode(&[7; 32]));
        let json = Secrets::parse(MessageFormat::Json, destination(), &key).unwrap();
        let json = json.changed(MessageFormat::Json, destination(), "").unwrap();
        assert_eq!(json.signing_key, [7; 32]);
        let slack = json.changed(MessageFormat::Slack, destination(), "").unwrap();
        assert_eq!(slack.signature("id", 0, ""), None);
        assert!(slack.changed(MessageFormat::Json, destination(), "").is_err());
    }
}
