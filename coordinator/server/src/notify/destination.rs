//! A receiver's secrets.

use data_encoding::{BASE64, BASE64_NOPAD};
use reqwest::Url;
use ring::hmac;
use rollcall_ident::UserName;
use rollcall_rollout::MessageFormat;

use crate::convert::FieldError;
use crate::security::SealingKey;

/// BOUND: the URL is stored in each snapshot.
const MAX_URL_BYTES: usize = 2_048;

/// The lengths that Standard Webhooks allows.
const SIGNING_KEY_BYTES: std::ops::RangeInclusive<usize> = 24..=64;

/// Where messages go. It has no `Debug`, so that it can't be logged.
pub struct Destination {
    pub(super) url: Url,
    /// Empty for a format without signatures.
    signing_key: Vec<u8>,
}

impl Destination {
    /// # Errors
    /// Names the field, and never quotes it.
    pub fn parse(format: MessageFormat, url: &str, signing_key: &str) -> Result<Self, FieldError> {
        let url = url.trim();
        if url.len() > MAX_URL_BYTES {
            return Err(FieldError::new("url", format!("has {} bytes; at most {MAX_URL_BYTES}", url.len())));
        }
        let is_web = |url: &Url| matches!(url.scheme(), "http" | "https");
        let url = Url::parse(url).ok().filter(is_web).filter(|_| !url.contains(char::is_whitespace));
        let url = url.ok_or_else(|| FieldError::new("url", "expected one URL that begins with https:// or http://"))?;
        let encoded = signing_key.trim().trim_start_matches("whsec_").trim_end_matches('=');
        let signing_key = match (format, BASE64_NOPAD.decode(encoded.as_bytes())) {
            (MessageFormat::Json, Ok(key)) if SIGNING_KEY_BYTES.contains(&key.len()) => key,
            (MessageFormat::Json, _) => {
                return Err(FieldError::new("signing_key", "expected `whsec_` and 24 to 64 bytes in base64"));
            }
            (MessageFormat::Slack, _) if encoded.is_empty() => Vec::new(),
            (MessageFormat::Slack, _) => return Err(FieldError::new("signing_key", "Slack's format is not signed")),
        };
        Ok(Self { url, signing_key })
    }

    /// Encrypts it for the state. FORMAT: the signing key in base64, a space, and the URL.
    pub fn seal(&self, key: &SealingKey, name: &UserName) -> Vec<u8> {
        key.seal(name.as_str(), format!("{} {}", BASE64.encode(&self.signing_key), self.url).as_bytes())
    }

    pub(super) fn open(key: &SealingKey, name: &UserName, sealed: &[u8]) -> Option<Self> {
        let text = String::from_utf8(key.open(name.as_str(), sealed)?).ok()?;
        let (signing_key, url) = text.split_once(' ')?;
        Some(Self { url: url.parse().ok()?, signing_key: BASE64.decode(signing_key.as_bytes()).ok()? })
    }

    /// The header `webhook-signature`, if messages are signed.
    pub(super) fn signature(&self, id: &str, unix_seconds: u64, body: &str) -> Option<String> {
        let key = (!self.signing_key.is_empty()).then(|| hmac::Key::new(hmac::HMAC_SHA256, &self.signing_key))?;
        Some(format!(
            "v1,{}",
            BASE64.encode(hmac::sign(&key, format!("{id}.{unix_seconds}.{body}").as_bytes()).as_ref())
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_never_quote_the_secret() {
        let key = format!("whsec_{}", BASE64.encode(&[7; 32]));
        for (url, key, field) in [
            ("hidden.test/hook", key.as_str(), "url"),
            ("ftp://hidden.test/", &key, "url"),
            ("https://hidden.test/a\nhttps://hidden.test/b", &key, "url"),
            (&format!("https://hidden.test/{}", "a".repeat(MAX_URL_BYTES)), &key, "url"),
            ("https://hidden.test/", "whsec_hidden", "signing_key"),
            ("https://hidden.test/", "", "signing_key"),
        ] {
            let error = Destination::parse(MessageFormat::Json, url, key).err().unwrap();
            assert!(error.field == field && !error.problem.contains("hidden"), "{error}");
        }
        assert!(Destination::parse(MessageFormat::Json, " HTTPS://hidden.test/ \r\n", &format!("{key}\n")).is_ok());
    }
}
