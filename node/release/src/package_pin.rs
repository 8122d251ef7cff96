//! `[[packages]]` in a manifest: an exact version of a system package.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A system package that a release installs. No name or version in it can be taken for an option or a pattern.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "Written", into = "Written")]
pub struct PackagePin {
    names: Vec<String>,
    version: String,
    platforms: BTreeMap<String, String>,
}

/// A table `[[packages]]` of a manifest. It also applies to the installed packages of the same source package.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    /// The system package. If distributions name it differently, write a list, such as `["redis-server", "redis"]`.
    name: Names,
    /// The exact version, as `apt-cache madison` shows it. For dnf, write `VERSION-RELEASE`.
    version: String,
    /// Other versions for some platforms, such as `{ "debian-13/amd64" = "1.26.3-3" }`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    platforms: BTreeMap<String, String>,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged, expecting = "a package's name, or a list of names")]
enum Names {
    One(String),
    Several(Vec<String>),
}

impl PackagePin {
    /// `platforms` has other versions for some machines, under names like `debian-12/amd64`.
    ///
    /// # Errors
    /// Names the text that is no package name or no exact version.
    pub fn new(names: Vec<String>, version: String, platforms: BTreeMap<String, String>) -> Result<Self, String> {
        let is_plain = |text: &str| text.chars().all(|it| it.is_ascii_alphanumeric() || ".+:~^_-".contains(it));
        let is_name = |name: &&String| name.starts_with(|it: char| it.is_ascii_alphanumeric()) && is_plain(name);
        let is_version = |version: &&String| version.starts_with(|it: char| it.is_ascii_digit()) && is_plain(version);
        if names.is_empty() {
            return Err("a package needs a name".to_owned());
        }
        if let Some(name) = names.iter().find(|name| !is_name(name)) {
            return Err(format!("{name:?} is not the name of a package"));
        }
        if let Some(version) = platforms.values().chain([&version]).find(|version| !is_version(version)) {
            return Err(format!("{version:?} is not an exact version, such as 5:7.0.15-1"));
        }
        Ok(Self { names, version, platforms })
    }

    /// The names that the package has in different distributions. There is at least one.
    #[must_use]
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// The version for machines that [`Self::platforms`] does not name.
    #[must_use]
    pub fn version(&self) -> &str {
        &self.version
    }

    /// The other versions, by platform.
    #[must_use]
    pub fn platforms(&self) -> &BTreeMap<String, String> {
        &self.platforms
    }

    /// The version for machines of this platform.
    #[must_use]
    pub fn version_on(&self, platform: &str) -> &str {
        self.platforms.get(platform).unwrap_or(&self.version)
    }
}

impl TryFrom<Written> for PackagePin {
    type Error = String;

    fn try_from(written: Written) -> Result<Self, String> {
        let names = match written.name {
            Names::One(name) => vec![name],
            Names::Several(names) => names,
        };
        Self::new(names, written.version, written.platforms)
    }
}

impl From<PackagePin> for Written {
    fn from(mut pin: PackagePin) -> Self {
        let name = if pin.names.len() == 1 { Names::One(pin.names.remove(0)) } else { Names::Several(pin.names) };
        Self { name, version: pin.version, platforms: pin.platforms }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_platform_can_have_its_own_version() {
        let text =
            "name = [\"etcd-server\", \"etcd\"]\nversion = \"3.4-1\"\n\n[platforms]\n\"debian-13/arm64\" = \"3.5-2\"\n";
        let pin: PackagePin = toml::from_str(text).unwrap();
        assert_eq!([pin.version_on("debian-12/amd64"), pin.version_on("debian-13/arm64")], ["3.4-1", "3.5-2"]);
        assert_eq!(toml::to_string(&pin).unwrap(), text);
    }

    #[test]
    fn options_and_patterns_are_refused() {
        for (name, version) in [("--purge", "1"), ("a*", "1"), ("a b", "1"), ("a", "1:*"), ("a", ""), ("a", "newest")] {
            assert!(PackagePin::new(vec![name.into()], version.into(), BTreeMap::new()).is_err(), "{name} {version}");
        }
    }
}
