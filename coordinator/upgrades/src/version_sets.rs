//! The versions that a patch installs: one set for each platform.

use std::collections::{BTreeMap, BTreeSet};

use crate::Manager;

/// The highest version of each package that a machine of each platform would install.
#[derive(Debug, Default)]
pub struct VersionSets {
    by_platform: BTreeMap<String, BTreeMap<String, String>>,
    disputed: BTreeSet<String>,
}

impl VersionSets {
    /// Adds one machine's packages and versions. A platform without updates gets an empty set, which allows none.
    pub fn add<'a>(&mut self, platform: &str, versions: impl IntoIterator<Item = (&'a str, &'a str)>) {
        let manager = Manager::of_platform(platform);
        let set = self.by_platform.entry(platform.to_owned()).or_default();
        for (package, version) in versions {
            let chosen = set.entry(package.to_owned()).or_insert_with(|| version.to_owned());
            if chosen != version {
                self.disputed.insert(package.to_owned());
            }
            if manager.compare(version, chosen).is_gt() {
                version.clone_into(chosen);
            }
        }
    }

    /// Each platform with its versions by package.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &BTreeMap<String, String>)> {
        self.by_platform.iter().map(|(platform, versions)| (platform.as_str(), versions))
    }

    /// The packages of which two machines of one platform would install different versions.
    #[must_use]
    pub fn disputed(&self) -> Vec<String> {
        self.disputed.iter().cloned().collect()
    }
}
