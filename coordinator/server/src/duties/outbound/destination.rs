//! A secret URL, and a secret header for the requests to it.

use std::sync::{Arc, OnceLock};

use data_encoding::BASE64;
use reqwest::header::{HeaderName, HeaderValue};
use reqwest::{Client, Url};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::Credentials;
use crate::messages::convert::FieldError;

/// BOUND: both are stored in each snapshot.
const MAX_URL_BYTES: usize = 2_048;
const MAX_HEADER_BYTES: usize = 4_096;

/// The headers that describe the connection or the body.
const RESERVED_HEADERS: [&str; 9] = [
    "connection",
    "content-encoding",
    "content-length",
    "content-type",
    "expect",
    "host",
    "te",
    "transfer-encoding",
    "upgrade",
];

/// Where requests go. It has no `Debug`, so that it can't be logged.
#[derive(Clone)]
pub struct Destination {
    pub(super) url: Url,
    header: Option<SecretHeader>,
    /// They are stored apart from the URL, so [`Self::reveal`] leaves them out.
    pub(super) credentials: Credentials,
    /// The certificates that are trusted in place of the system's.
    pub(super) private_ca: Option<Vec<CertificateDer<'static>>>,
    /// Made for the first request. Later ones reuse its connections.
    pub(super) client: Arc<OnceLock<Client>>,
}

/// A header such as `Authorization`. Only its value is a secret.
#[derive(Clone)]
pub struct SecretHeader {
    pub(super) name: HeaderName,
    pub(super) value: HeaderValue,
}

impl Destination {
    /// # Errors
    /// Names the field, and never quotes it.
    pub fn parse(url: &str, header: Option<SecretHeader>) -> Result<Self, FieldError> {
        let url = url.trim();
        if url.len() > MAX_URL_BYTES {
            return Err(FieldError::new("url", format!("has {} bytes; at most {MAX_URL_BYTES}", url.len())));
        }
        let is_web = |url: &Url| matches!(url.scheme(), "http" | "https");
        let url = Url::parse(url).ok().filter(is_web).filter(|_| !url.contains(char::is_whitespace));
        let url = url.ok_or_else(|| FieldError::new("url", "expected one URL that begins with https:// or http://"))?;
        Ok(Self::new(url, header))
    }

    fn new(url: Url, header: Option<SecretHeader>) -> Self {
        Self { url, header, credentials: Credentials::default(), private_ca: None, client: Arc::default() }
    }

    #[must_use]
    pub fn with_credentials(self, credentials: Credentials) -> Self {
        Self { credentials, ..self }
    }

    /// Trusts only the certificates in `pem`, unless that is empty.
    ///
    /// # Errors
    /// It has no certificate, or one that can't be used.
    pub fn trusting(self, pem: &str) -> Result<Self, FieldError> {
        if pem.is_empty() {
            return Ok(self);
        }
        Ok(Self { private_ca: Some(parse_ca("ca", pem)?), ..self })
    }

    /// Replaces the URL unless `url` is empty, and the header unless `header` is `None`.
    ///
    /// # Errors
    /// The URL is invalid, or would reveal the stored header to another server.
    pub fn changed(&self, url: &str, header: Option<Option<SecretHeader>>) -> Result<Self, FieldError> {
        let keeps_header = header.is_none() && self.header.is_some();
        let header = header.unwrap_or_else(|| self.header.clone());
        let changed = if url.is_empty() { Self::new(self.url.clone(), header) } else { Self::parse(url, header)? };
        if keeps_header && changed.url.origin() != self.url.origin() {
            return Err(FieldError::new("url", "is on another server, so give the secret header again or remove it"));
        }
        Ok(changed)
    }

    pub fn header_name(&self) -> Option<&str> {
        self.header.as_ref().map(|header| header.name.as_str())
    }

    /// The text to encrypt. FORMAT: the URL, and any header on a second line.
    pub fn reveal(&self) -> String {
        match &self.header {
            Some(header) => format!("{}\n{}", self.url, header.line()),
            None => self.url.to_string(),
        }
    }

    /// The inverse of [`Self::reveal`].
    pub fn from_revealed(text: &str) -> Option<Self> {
        let (url, header) = text.split_once('\n').unwrap_or((text, ""));
        Some(Self::new(url.parse().ok()?, SecretHeader::parse(header).ok()?))
    }

    pub(super) fn headers(&self) -> impl Iterator<Item = &SecretHeader> {
        self.header.iter().chain(&self.credentials.headers)
    }

    /// The secrets in the forms in which a server gets them, and could quote them.
    pub(super) fn secrets(&self) -> Vec<String> {
        let url = &self.url;
        let login = url.password().map(|password| format!("{}:{password}", url.username()));
        let basic = login.map(|login| BASE64.encode(login.as_bytes()));
        let of_headers =
            self.headers().map(SecretHeader::text).flat_map(|value| [Some(value), value.rsplit(' ').next()]);
        let path = Some(url.path()).filter(|path| *path != "/");
        let parts = [url.host_str(), path, url.query(), url.password(), basic.as_deref()];
        parts.into_iter().chain(of_headers).flatten().filter(|part| !part.is_empty()).map(str::to_owned).collect()
    }
}

/// Reads at least one certificate that can be trusted.
pub(super) fn parse_ca(field: &str, pem: &str) -> Result<Vec<CertificateDer<'static>>, FieldError> {
    let invalid = || FieldError::new(field, "expected certificates in PEM, beginning with -----BEGIN CERTIFICATE-----");
    let trusted: Vec<_> =
        CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<_, _>>().map_err(|_| invalid())?;
    for certificate in &trusted {
        RootCertStore::empty().add(certificate.clone()).map_err(|_| invalid())?;
    }
    if trusted.is_empty() { Err(invalid()) } else { Ok(trusted) }
}

impl SecretHeader {
    /// Reads `Name: value`. An empty text is no header.
    ///
    /// # Errors
    /// Names the field, and never quotes the value.
    pub fn parse(line: &str) -> Result<Option<Self>, FieldError> {
        let line = line.trim();
        if line.is_empty() {
            return Ok(None);
        }
        let malformed = || FieldError::new("header", "expected one line of ASCII, like `Authorization: Bearer TOKEN`");
        let (name, value) = line.split_once(':').filter(|_| line.is_ascii()).ok_or_else(malformed)?;
        let name: HeaderName = name.trim().parse().map_err(|_| malformed())?;
        let value = HeaderValue::from_str(value.trim()).ok().filter(|value| !value.is_empty());
        let mut value = value.ok_or_else(malformed)?;
        if name.as_str().len() + value.len() > MAX_HEADER_BYTES {
            return Err(FieldError::new("header", format!("has over {MAX_HEADER_BYTES} bytes")));
        }
        if RESERVED_HEADERS.contains(&name.as_str()) {
            return Err(FieldError::new("header", format!("{name} is reserved for HTTP itself")));
        }
        value.set_sensitive(true);
        Ok(Some(Self { name, value }))
    }

    pub fn name(&self) -> &str {
        self.name.as_str()
    }

    pub(super) fn line(&self) -> String {
        format!("{}: {}", self.name, self.text())
    }

    fn text(&self) -> &str {
        self.value.to_str().expect("`parse` accepts only ASCII")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_header() -> Destination {
        Destination::parse(" HTTPS://one.test/a \r\n", SecretHeader::parse("X-Key:  a: b\r\n").unwrap()).unwrap()
    }

    #[test]
    fn refusals_never_quote_the_secret() {
        let long = format!("https://hidden.test/{}", "a".repeat(MAX_URL_BYTES));
        for url in ["hidden.test/hook", "ftp://hidden.test/", "https://hidden.test/a\nhttps://hidden.test/b", &long] {
            let error = Destination::parse(url, None).err().unwrap();
            assert!(error.field == "url" && !error.problem.contains("hidden"), "{error}");
        }
        let long = format!("A: {}", "hidden".repeat(MAX_HEADER_BYTES));
        for line in ["hidden", "Bearer hidden: x", "A: hidden\r\nB: c", "A: hidden\u{e9}", "A:", "Host: hidden", &long]
        {
            let error = SecretHeader::parse(line).err().unwrap();
            assert!(error.field == "header" && !error.problem.contains("hidden"), "{error}");
        }
    }

    #[test]
    fn stored_text_gives_the_same_destination() {
        for text in ["https://one.test/a", "https://one.test/a\nx-key: a: b"] {
            assert_eq!(Destination::from_revealed(text).unwrap().reveal(), text);
        }
        assert_eq!(with_header().reveal(), "https://one.test/a\nx-key: a: b");
    }

    #[test]
    fn stored_header_never_goes_to_another_server() {
        let changed = |url, header| with_header().changed(url, header).map(|it| it.reveal()).ok();
        assert_eq!(changed("https://one.test/b", None).unwrap(), "https://one.test/b\nx-key: a: b");
        for url in ["https://two.test/a", "http://one.test/a", "https://one.test:8443/a"] {
            assert_eq!(changed(url, None), None, "{url}");
            assert_eq!(changed(url, Some(None)).unwrap(), url);
        }
        assert_eq!(changed("", Some(SecretHeader::parse("B: c").unwrap())).unwrap(), "https://one.test/a\nb: c");
    }
}
