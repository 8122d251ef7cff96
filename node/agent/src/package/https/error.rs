//! Why a download failed.

use crate::package::unpack_error::format_size;

/// Why a download failed. The same cause always has the same text, because the agent reports each new text.
#[derive(Debug, thiserror::Error)]
pub enum DownloadProblem {
    /// Neither the orders nor the depot give a digest.
    #[error(
        "a download needs a digest: pass `--digest` to `rollcall rollout start` or `rollcall package promote`. \
         `rollcall-node check ARCHIVE` prints it"
    )]
    NoDigest,
    /// The depot has no such archive.
    #[error("the server answers 404 Not Found for both .tar.zst and .tar.gz; upload the archive, or correct `source`")]
    NotFound,
    /// The depot wants other credentials.
    #[error("the server answers {0}; check the user and password in `source`, and that the archive exists")]
    Denied(ureq::http::StatusCode),
    /// The archive is larger than this many bytes.
    #[error("the archive is larger than {}; raise `max_size` under [download]", format_size(*.0))]
    TooLarge(u64),
    /// The server's certificate can't be verified.
    #[error("{0}; for a private CA, name its PEM file as `ca_file` under [download]")]
    Untrusted(String),
    /// A redirect leaves HTTPS.
    #[error("the server redirects to an address without https://, which the agent does not follow")]
    InsecureRedirect,
    /// The server, the proxy or the network failed.
    #[error("{0}")]
    Unavailable(String),
}

impl DownloadProblem {
    /// The problem's name in reports.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::NoDigest => "no_digest",
            Self::NotFound => "not_found",
            Self::Denied(_) => "denied",
            Self::TooLarge(_) => "too_large",
            Self::Untrusted(_) => "untrusted",
            Self::InsecureRedirect => "insecure_redirect",
            Self::Unavailable(_) => "depot_unavailable",
        }
    }
}

impl From<ureq::Error> for DownloadProblem {
    fn from(error: ureq::Error) -> Self {
        let tls = match &error {
            ureq::Error::Rustls(tls) => Some(tls),
            ureq::Error::Io(io) => io.get_ref().and_then(|inner| inner.downcast_ref()),
            _ => None,
        };
        if let Some(rustls::Error::InvalidCertificate(why)) = tls {
            use rustls::CertificateError::{ExpiredContext, NotValidYetContext};
            return Self::Untrusted(match why {
                // Their own text contains the current time.
                ExpiredContext { .. } | NotValidYetContext { .. } => {
                    "the server's certificate has expired or is not valid yet by this machine's clock".to_owned()
                }
                why => format!("the server's certificate is not trusted ({why})"),
            });
        }
        Self::Unavailable(match error {
            ureq::Error::RequireHttpsOnly(_) => return Self::InsecureRedirect,
            ureq::Error::Timeout(_) => "no data arrived within `stall_timeout`".to_owned(),
            // These may quote a redirect's address, which can hold a signature.
            ureq::Error::BadUri(_) | ureq::Error::Protocol(_) => "the answer is not valid HTTP".to_owned(),
            ureq::Error::Io(error) => format!("the connection failed: {error}"),
            other => other.to_string(),
        })
    }
}
