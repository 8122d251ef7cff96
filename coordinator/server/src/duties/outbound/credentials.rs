//! Several secret headers and a client certificate, and the one text in which they are encrypted.

use std::sync::Arc;

use rustls::InconsistentKeys;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

use super::SecretHeader;
use crate::messages::convert::FieldError;

/// BOUND: both are stored in each snapshot.
const MAX_HEADERS: usize = 16;
const MAX_PEM_BYTES: usize = 32 << 10;

/// How a peer authenticates to a server. It has no `Debug`, so that it can't be logged.
#[derive(Clone, Default)]
pub struct Credentials {
    pub(super) headers: Vec<SecretHeader>,
    pub(super) certificate: Option<ClientCertificate>,
}

#[derive(Clone)]
pub(super) struct ClientCertificate {
    pub signer: Arc<CertifiedKey>,
    chain_pem: String,
    key_pem: String,
}

impl Credentials {
    /// Each header is like `Name: value`. The certificate and its key are in PEM, or both are empty.
    ///
    /// # Errors
    /// Names the field, and never quotes a secret.
    pub fn parse<'a>(
        lines: impl IntoIterator<Item = &'a str>,
        chain_pem: &str,
        key_pem: &str,
    ) -> Result<Self, FieldError> {
        let invalid = |problem: String| FieldError::new("headers", problem);
        let mut headers: Vec<SecretHeader> = Vec::new();
        for line in lines {
            let number = headers.len() + 1;
            let parsed =
                SecretHeader::parse(line).map_err(|error| invalid(format!("number {number}: {}", error.problem)));
            let Some(header) = parsed? else { continue };
            if headers.iter().any(|earlier| earlier.name == header.name) {
                return Err(invalid(format!("{} is given twice", header.name)));
            }
            if number > MAX_HEADERS {
                return Err(invalid(format!("expected at most {MAX_HEADERS}")));
            }
            headers.push(header);
        }
        let has_certificate = !chain_pem.is_empty() || !key_pem.is_empty();
        let certificate = has_certificate.then(|| ClientCertificate::parse(chain_pem, key_pem)).transpose()?;
        Ok(Self { headers, certificate })
    }

    /// The text to encrypt, which is empty without credentials.
    ///
    /// FORMAT: one header on each line. Any certificate and its key follow, each after a NUL. Level 7 reads only one header.
    pub fn reveal(&self) -> String {
        let headers = self.headers.iter().map(SecretHeader::line).collect::<Vec<_>>().join("\n");
        match &self.certificate {
            Some(ClientCertificate { chain_pem, key_pem, .. }) => format!("{headers}\0{chain_pem}\0{key_pem}"),
            None => headers,
        }
    }

    /// The inverse of [`Self::reveal`].
    ///
    /// # Errors
    /// As for [`Self::parse`].
    pub fn from_revealed(text: &str) -> Result<Self, FieldError> {
        let (headers, certificate) = text.split_once('\0').unwrap_or((text, ""));
        let (chain_pem, key_pem) = certificate.split_once('\0').unwrap_or_default();
        Self::parse(headers.lines(), chain_pem, key_pem)
    }
}

impl ClientCertificate {
    fn parse(chain_pem: &str, key_pem: &str) -> Result<Self, FieldError> {
        let fits = |pem: &str| pem.len() <= MAX_PEM_BYTES && !pem.contains('\0');
        let chain = CertificateDer::pem_slice_iter(chain_pem.as_bytes()).collect::<Result<Vec<_>, _>>();
        let chain = chain.ok().filter(|chain| !chain.is_empty() && fits(chain_pem)).ok_or_else(|| {
            FieldError::new("client_certificate", "expected at most 32 KiB of PEM, with -----BEGIN CERTIFICATE-----")
        })?;
        let wrong_key = |problem| FieldError::new("client_key", problem);
        let key = PrivateKeyDer::from_pem_slice(key_pem.as_bytes()).ok().filter(|_| fits(key_pem));
        let key = key.ok_or_else(|| wrong_key("expected a private key in PEM, without a passphrase"))?;
        let key = rollcall_tls::provider().key_provider.load_private_key(key);
        let key =
            key.map_err(|_| wrong_key("expected RSA with 2048 to 4096 bits, ECDSA with P-256 or P-384, or Ed25519"))?;
        let signer = CertifiedKey::new(chain, key);
        // The server judges everything else. rustls can't read X.509 version 1, which OpenSSL makes and servers accept.
        if signer.keys_match() == Err(InconsistentKeys::KeyMismatch.into()) {
            return Err(wrong_key("does not belong to the first certificate"));
        }
        Ok(Self { signer: Arc::new(signer), chain_pem: chain_pem.to_owned(), key_pem: key_pem.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use rollcall_tls::PrivateKey;

    use super::*;

    fn certificate_and_key() -> (String, String) {
        let key = PrivateKey::generate().unwrap();
        (key.self_signed().unwrap().to_pem(), key.to_pem())
    }

    #[test]
    fn stored_text_gives_the_same_credentials() {
        let (chain, key) = certificate_and_key();
        let of_level_7 = "authorization: Bearer token";
        for text in ["", of_level_7, &format!("\0{chain}\0{key}"), &format!("a: b\nc: d\0{chain}\0{key}")] {
            assert_eq!(Credentials::from_revealed(text).unwrap().reveal(), text);
        }
    }

    #[test]
    fn refusals_name_the_cause_and_no_secret() {
        let (chain, key) = certificate_and_key();
        let (_, other_key) = certificate_and_key();
        for (headers, chain, key, cause) in [
            ("A: hidden\n\nhidden", "", "", "number 2"),
            ("A: hidden\na: hidden", "", "", "a is given twice"),
            ("", "hidden", &key, "BEGIN CERTIFICATE"),
            ("", &chain, "hidden", "without a passphrase"),
            ("", &chain, &other_key, "does not belong"),
        ] {
            let problem = Credentials::parse(headers.lines(), chain, key).err().unwrap().problem;
            assert!(problem.contains(cause) && !problem.contains("hidden"), "{problem}");
        }
    }
}
