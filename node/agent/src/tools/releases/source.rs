//! Where releases come from.

use std::path::PathBuf;
use std::str::FromStr;

use rollcall_ident::{Digest, ReleaseIdent};

use super::{DepotAddress, FetchError, Found};

/// A source of releases.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Source {
    /// A folder that holds `origin/name/version/release`, each a folder or an archive.
    Dir(PathBuf),
    /// A web server with the same layout, and only archives.
    Https(DepotAddress),
    /// The releases that were uploaded to the cluster.
    #[default]
    Peers,
}

/// Why a source cannot be parsed.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The scheme is unknown.
    #[error("this is not a source: dir:/path/of/releases or https://host/path was expected, or peers")]
    Unknown,
    /// The scheme is `http`.
    #[error("releases are not downloaded without TLS: use https://")]
    NotEncrypted,
    /// The URL is malformed.
    #[error("expected https://host[:port][/path] without a query; percent-encode special characters in a password")]
    InvalidUrl,
}

impl FromStr for Source {
    type Err = SourceError;

    fn from_str(text: &str) -> Result<Self, SourceError> {
        if text.trim().eq_ignore_ascii_case("peers") {
            return Ok(Self::Peers);
        }
        let (scheme, rest) = text.split_once(':').ok_or(SourceError::Unknown)?;
        match scheme.trim().to_ascii_lowercase().as_str() {
            "dir" if !rest.is_empty() => Ok(Self::Dir(PathBuf::from(rest))),
            "https" => {
                let address = rest.trim().strip_prefix("//").and_then(DepotAddress::parse);
                address.map(Self::Https).ok_or(SourceError::InvalidUrl)
            }
            "http" => Err(SourceError::NotEncrypted),
            _ => Err(SourceError::Unknown),
        }
    }
}

impl Source {
    /// Finds a release on this machine. A folder takes precedence over an archive.
    ///
    /// # Errors
    /// [`FetchError::NotFound`]
    pub fn find(&self, ident: &ReleaseIdent) -> Result<Found, FetchError> {
        self.find_with(ident, None)
    }

    /// Like [`Self::find`], but of several forms of the release it prefers the one with the expected digest.
    pub(super) fn find_with(&self, ident: &ReleaseIdent, expected: Option<Digest>) -> Result<Found, FetchError> {
        let Self::Dir(root) = self else {
            return Err(FetchError::NotFound { ident: ident.clone(), place: "this node's downloads".to_owned() });
        };
        let path = root.join(ident.bare().to_string());
        let with = |extension: &str| PathBuf::from(format!("{}{extension}", path.display()));
        let (zst, gz) = (with(".tar.zst"), with(".tar.gz"));
        let forms = [
            (path.is_dir(), Found::Folder(path)),
            (zst.is_file(), Found::TarZst(zst)),
            (gz.is_file(), Found::TarGz(gz)),
        ];
        let forms: Vec<Found> = forms.into_iter().filter_map(|(exists, form)| exists.then_some(form)).collect();
        let fitting = expected
            .filter(|_| forms.len() > 1)
            .and_then(|expected| forms.iter().find(|form| form.digests().is_ok_and(|found| found.has(expected))));
        let missing = || FetchError::NotFound { ident: ident.clone(), place: root.display().to_string() };
        fitting.or(forms.first()).cloned().ok_or_else(missing)
    }
}
