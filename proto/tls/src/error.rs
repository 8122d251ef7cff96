//! Errors of keys, certificates and their files.

use std::path::PathBuf;

/// Why a key or a certificate can't be used.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum Error {
    #[error("it isn't a private key in PKCS #8 PEM format")]
    MalformedKey,
    #[error("it isn't an X.509 certificate, or is cut off")]
    MalformedCertificate,
    #[error("the key doesn't belong to the certificate")]
    KeyMismatch,
    #[error("can't sign a certificate: {0}")]
    Signing(String),
    #[error("can't set up TLS: {0}")]
    Config(String),
    #[error("{}: {error}", path.display())]
    File { path: PathBuf, error: std::io::Error },
    #[error("other users can access {0} (mode {found:o}); run `chmod {wanted:o} {0}`", path.display())]
    Permissions { path: PathBuf, found: u32, wanted: u32 },
    #[error("{}: {problem}; restore the file, or {remedy}", path.display())]
    Credentials { path: PathBuf, problem: String, remedy: String },
}

impl From<rcgen::Error> for Error {
    fn from(error: rcgen::Error) -> Self {
        Self::Signing(error.to_string())
    }
}

impl From<rustls::Error> for Error {
    fn from(error: rustls::Error) -> Self {
        Self::Config(error.to_string())
    }
}
