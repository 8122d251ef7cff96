//! Why a download failed.

use std::error::Error;
use std::io;

use rollcall_release::format_size;
use rustls::CertificateError;

/// Why an agent can't download a release. It tries again at least once a minute.
///
/// The same cause always has the same text, because the agent reports each new text.
#[derive(Debug, thiserror::Error)]
pub enum DownloadProblem {
    /// Neither the cluster nor the depot gives a digest. Remedy: Stop the rollout, and start it again with `--digest`.
    #[error(
        "a download needs a digest: pass `--digest` to `rollcall rollout start` or `rollcall package promote`. \
         `rollcall-node check ARCHIVE` prints it"
    )]
    NoDigest,
    /// The depot has no such archive, or the release was not uploaded.
    #[error("the server answers 404 Not Found for both .tar.zst and .tar.gz; upload the archive, or correct `source`")]
    NotFound,
    /// The depot answers 401 or 403. Remedy: Check the credentials in `source`.
    #[error("the server answers {0}; check the user and password in `source`, and that the archive exists")]
    Denied(reqwest::StatusCode),
    /// `denied`: The depot redirects to this server, which wants credentials.
    #[error(
        "the server redirects to {0}, which answers 401 Unauthorized; only the host and port in `source` \
         get its password"
    )]
    DeniedElsewhere(String),
    /// The server sends a web page in place of the file, usually a login page.
    #[error("{0} sends a web page instead of the file, probably a login page; check the user and password in `source`")]
    LoginPage(String),
    /// The archive is larger than `max_size`.
    #[error("the archive is larger than {}; raise `max_size` under [download]", format_size(*.0))]
    TooLarge(u64),
    /// The server's certificate can't be verified. Remedy: For a private CA, set `ca_file`.
    #[error("{0}; for a private CA or a self-signed certificate, name its PEM file as `ca_file` under [download]")]
    Untrusted(String),
    /// A redirect leaves HTTPS.
    #[error("the server redirects to an address without https://, which the agent does not follow")]
    InsecureRedirect,
    /// `not_found`: The cluster stores no such release.
    #[error("it is not stored there; run `rollcall package upload`, or name a `source` in the agent's config")]
    NotStored,
    /// No peer has an intact copy. Remedy: Upload the same files again.
    #[error("it is damaged or missing on every peer; run `rollcall package upload` with the same files")]
    Damaged,
    /// `peers_unavailable`: No peer sends the archive.
    #[error("{0}")]
    NoPeer(String),
    /// `depot_unavailable`: The connection to the server or the proxy has failed.
    #[error("the connection failed: {0}")]
    Broken(String),
    /// `depot_unavailable`: The server, the proxy or the network failed.
    #[error("{0}")]
    Unavailable(String),
}

impl DownloadProblem {
    /// The problem's name in reports.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::NoDigest => "no_digest",
            Self::NotFound | Self::NotStored => "not_found",
            Self::Damaged => "damaged",
            Self::NoPeer(_) => "peers_unavailable",
            Self::Denied(_) | Self::DeniedElsewhere(_) => "denied",
            Self::LoginPage(_) => "login_page",
            Self::TooLarge(_) => "too_large",
            Self::Untrusted(_) => "untrusted",
            Self::InsecureRedirect => "insecure_redirect",
            Self::Broken(_) | Self::Unavailable(_) => "depot_unavailable",
        }
    }

    /// Names the proxy in a problem that it may have caused.
    pub(super) fn through_proxy(self, proxy: &str) -> Self {
        match self {
            Self::Broken(_) | Self::Unavailable(_) => Self::Unavailable(format!("{self} (through the proxy {proxy})")),
            other => other,
        }
    }
}

impl From<reqwest::Error> for DownloadProblem {
    fn from(error: reqwest::Error) -> Self {
        // The address can hold a signature.
        let error = error.without_url();
        let mut cause: &(dyn Error + 'static) = &error;
        while let Some(inner) = cause_of(cause) {
            cause = inner;
        }
        if let Some(rustls::Error::InvalidCertificate(why)) = cause.downcast_ref() {
            return Self::Untrusted(describe(why));
        }
        // The library does not export the type of the proxy's answers.
        match cause.to_string().as_str() {
            "tunnel error: proxy authorization required" => {
                Self::Unavailable("the proxy answers 407; check the user and password of the proxy".to_owned())
            }
            "tunnel error: unsuccessful" => Self::Unavailable("the proxy does not connect to the server".to_owned()),
            why => Self::Broken(why.to_owned()),
        }
    }
}

/// Like `source`, which skips the error that an I/O error wraps.
fn cause_of<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    match error.downcast_ref::<io::Error>() {
        Some(error) => error.get_ref().map(|inner| inner as _),
        None => error.source(),
    }
}

fn describe(why: &CertificateError) -> String {
    use CertificateError::{Expired, ExpiredContext, NotValidYet, NotValidYetContext, Other};
    match why {
        // Their own text contains the current time.
        Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. } => {
            "the server's certificate has expired or is not valid yet by this machine's clock".to_owned()
        }
        Other(other) if other.to_string().contains("CaUsedAsEndEntity") => {
            "the server's certificate is self-signed and not trusted".to_owned()
        }
        why => format!("the server's certificate is not trusted ({why})"),
    }
}
