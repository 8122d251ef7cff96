//! Tells dnf 4 from dnf5, and has the words in which their command lines differ.

use std::path::PathBuf;
use std::sync::OnceLock;

use crate::tool::find_program;

/// Fedora has dnf5. RHEL 8 to 10 and Amazon Linux 2023 have dnf 4.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Generation {
    Four,
    Five,
}

/// The machine's dnf. Where both are installed, it is the one that people get with `dnf`.
pub(crate) fn find_dnf() -> Option<PathBuf> {
    find_program("dnf").or_else(|| find_program("dnf5"))
}

impl Generation {
    pub fn installed() -> Self {
        static INSTALLED: OnceLock<Generation> = OnceLock::new();
        *INSTALLED.get_or_init(|| {
            let program = find_dnf().and_then(|link| link.canonicalize().ok());
            if program.is_some_and(|program| program.ends_with("dnf5")) { Self::Five } else { Self::Four }
        })
    }

    pub fn program(self) -> &'static str {
        match self {
            Self::Four => "dnf",
            Self::Five => "dnf5",
        }
    }

    /// The folder with a folder of lists and packages for each repository.
    pub fn cache(self) -> &'static str {
        match self {
            Self::Four => "/var/cache/dnf",
            Self::Five => "/var/cache/libdnf5",
        }
    }

    /// The options with which a transaction downloads and checks its packages, and installs none.
    ///
    /// The `--downloadonly` of dnf5 checks no signature, and neither does its later installation of the files. A test of the
    /// transaction applies each repository's own rules.
    pub fn download_options(self) -> &'static [&'static str] {
        match self {
            Self::Four => &["--downloadonly"],
            // A patch may remove old kernels before it needs the room.
            Self::Five => &["--setopt=tsflags=test", "--setopt=keepcache=True", "--setopt=diskspacecheck=False"],
        }
    }

    /// The option that takes the folder for downloads.
    pub fn folder_option(self) -> &'static str {
        match self {
            Self::Four => "--destdir=",
            Self::Five => "--setopt=destdir=",
        }
    }

    /// The option that shows what `exclude` and the version locks hide.
    pub fn without_excludes(self) -> &'static str {
        match self {
            Self::Four => "--setopt=disable_excludes=all",
            Self::Five => "--setopt=disable_excludes=*",
        }
    }

    /// The word for `dnf mark` that makes a package a dependency.
    pub fn dependency_mark(self) -> &'static str {
        match self {
            Self::Four => "remove",
            Self::Five => "dependency",
        }
    }
}
