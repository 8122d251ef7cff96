//! The exact versions that a release installs.

use std::collections::BTreeMap;
use std::iter;

/// The exact versions of a service's system packages.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pins {
    /// The service's own package. Its version names the release.
    pub own: Pin,
    /// Further packages.
    pub extra: Vec<Pin>,
}

/// The exact version of one package.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pin {
    /// The package's name.
    pub package: String,
    /// The version for the platforms that have none of their own.
    pub version: String,
    /// The version for each platform, such as `debian-12/amd64`. Empty if all have the same.
    pub platforms: BTreeMap<String, String>,
}

impl Pins {
    /// The service's own pin, and then the others.
    pub fn all(&self) -> impl Iterator<Item = &Pin> {
        iter::once(&self.own).chain(&self.extra)
    }

    /// The pin of this package.
    #[must_use]
    pub fn get(&self, package: &str) -> Option<&Pin> {
        self.all().find(|pin| pin.package == package)
    }
}

impl Pin {
    /// One version for all platforms.
    #[must_use]
    pub fn new(package: &str, version: &str) -> Self {
        Self { package: package.to_owned(), version: version.to_owned(), platforms: BTreeMap::new() }
    }

    /// The version for machines of this platform.
    #[must_use]
    pub fn version_on(&self, platform: &str) -> &str {
        self.platforms.get(platform).unwrap_or(&self.version)
    }

    /// The version for people, with the platforms if they differ.
    #[must_use]
    pub fn versions_text(&self) -> String {
        let each: Vec<_> =
            self.platforms.iter().map(|(platform, version)| format!("{version} on {platform}")).collect();
        if each.is_empty() { self.version.clone() } else { each.join(", ") }
    }
}
