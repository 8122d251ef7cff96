//! Errors from fetching a release.

use std::io;
use std::path::{Path, PathBuf};

use rollcall_ident::{Digest, ReleaseIdent};
use rollcall_release::{FileError, Findings, Problem, UnpackError, format_size};

use super::{DownloadProblem, SourceDigests};
use crate::host::disk::DiskError;

/// Why a release could not be fetched and verified. The running service is not affected.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// The source does not have the release.
    #[error("{ident} isn't in {place}: neither a folder nor a .tar.zst or .tar.gz of that name is there")]
    NotFound {
        /// The requested release.
        ident: ReleaseIdent,
        /// The folder that was searched.
        place: String,
    },
    /// The release can't be downloaded.
    #[error("can't download {url}: {problem}")]
    Download {
        /// The release's URL, without credentials and file ending.
        url: String,
        /// The cause.
        problem: DownloadProblem,
    },
    /// The digest differs from the promoted one.
    #[error("the digest of {ident} is {}, but {expected} was promoted; {}", found.blake3, about_sha256(found))]
    DigestDiffers {
        /// The requested release.
        ident: ReleaseIdent,
        /// The digest that was promoted.
        expected: Digest,
        /// The digests that were found.
        found: Box<SourceDigests>,
    },
    /// The release has a forbidden entry or lacks a required one.
    #[error("{ident} is damaged: {problem}")]
    Damaged {
        /// The requested release.
        ident: ReleaseIdent,
        /// A description of the damage.
        problem: String,
    },
    /// The release would fail on this node after the service is stopped.
    #[error("{ident} can't be run here: {findings}")]
    Unfit {
        /// The requested release.
        ident: ReleaseIdent,
        /// The problems found.
        findings: Findings,
    },
    /// The disk has too little free space.
    #[error(
        "{ident} needs {} on the disk of {}, which has less left: free some space there",
        format_size(*bytes),
        place.display()
    )]
    NoRoom {
        /// The requested release.
        ident: ReleaseIdent,
        /// The space that the release needs.
        bytes: u64,
        /// The destination folder.
        place: PathBuf,
    },
    /// The manifest names a different release.
    #[error("{ident} says in its rollcall.toml that it is {found}")]
    WrongIdent {
        /// The requested release.
        ident: ReleaseIdent,
        /// The ident in the manifest.
        found: ReleaseIdent,
    },
    /// A hook is not executable.
    #[error("hooks/{hook} of {ident} is not executable: run `chmod +x` on it, and make the release again")]
    HookNotExecutable {
        /// The requested release.
        ident: ReleaseIdent,
        /// The hook's name.
        hook: &'static str,
    },
    /// The group configuration for this release is unavailable or unusable.
    #[error("the configuration of {ident}: {problem}")]
    Config {
        /// The release with its configuration.
        ident: ReleaseIdent,
        /// The problem and how to fix it.
        problem: String,
    },
    /// The service's systemd unit can't be rolled.
    #[error("{0}")]
    Unit(String),
    /// The release's `preflight` hook did not succeed.
    #[error("{0}")]
    Preflight(String),
    /// An I/O error on the source or the store.
    #[error("{}: {source}", path.display())]
    Io {
        /// The affected file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
}

fn about_sha256(found: &SourceDigests) -> String {
    match found.sha256 {
        Some(sha256) => format!("its SHA-256 digest is {sha256}"),
        None => "it is a folder, and a SHA-256 digest fits only an archive: use the digest from `rollcall-node check`"
            .to_owned(),
    }
}

impl From<DiskError> for FetchError {
    fn from(error: DiskError) -> Self {
        Self::Io { path: error.path, source: error.source }
    }
}

impl From<FileError> for FetchError {
    fn from(error: FileError) -> Self {
        Self::Io { path: error.path, source: error.source }
    }
}

impl FetchError {
    /// The error's name in reports, in snake_case.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::NotFound { .. } => "not_found",
            Self::Download { problem, .. } => problem.name(),
            Self::DigestDiffers { .. } => "digest_differs",
            Self::Damaged { .. } => "damaged",
            Self::Unfit { findings, .. } => match findings.0.first().map(|finding| &finding.problem) {
                // These two keep their released names.
                Some(Problem::NoRun) => "damaged",
                Some(Problem::NoRunBit) => "hook_not_executable",
                _ => "unfit",
            },
            Self::NoRoom { .. } => "no_room",
            Self::WrongIdent { .. } => "wrong_ident",
            Self::HookNotExecutable { .. } => "hook_not_executable",
            Self::Config { .. } => "config",
            Self::Unit(_) => "unit",
            Self::Preflight(_) => "preflight",
            Self::Io { .. } => "io",
        }
    }

    /// Replaces the prefix `temporary` with `folder` in the error's path. Each attempt uses a new temporary folder, and
    /// a changed message would be reported again.
    pub(super) fn with_final_path(self, temporary: &Path, folder: &Path) -> Self {
        let final_path = |path: PathBuf| match path.strip_prefix(temporary) {
            Ok(rest) if rest.as_os_str().is_empty() => folder.to_owned(),
            Ok(rest) => folder.join(rest),
            Err(_) => path,
        };
        match self {
            Self::Io { path, source } => Self::Io { path: final_path(path), source },
            Self::NoRoom { ident, bytes, place } => Self::NoRoom { ident, bytes, place: final_path(place) },
            other => other,
        }
    }

    /// Returns a closure for `map_err` that names the release in an error from reading or unpacking it.
    pub(super) fn unpacking(ident: &ReleaseIdent) -> impl FnOnce(UnpackError) -> Self {
        move |error| match error {
            UnpackError::Damaged(problem) => Self::Damaged { ident: ident.clone(), problem },
            UnpackError::NoRoom { bytes, place } => Self::NoRoom { ident: ident.clone(), bytes, place },
            UnpackError::Disk(error) => error.into(),
        }
    }

    /// Returns a closure for `map_err`.
    pub(crate) fn io(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { path: path.to_owned(), source }
    }
}
