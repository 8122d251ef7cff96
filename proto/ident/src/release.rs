//! Package names and release idents.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

use bincode::de::{BorrowDecoder, Decoder};
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{BorrowDecode, Decode, Encode};

use crate::text::Text;
use crate::{ConfigId, ParseError};

/// BOUND: idents appear in paths and tables.
const MAX_PART_BYTES: usize = 100;

/// A package: `origin/name`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct PackageName {
    origin: Text,
    name: Text,
}

impl PackageName {
    /// The publisher, `acme`.
    #[must_use]
    pub fn origin(&self) -> &str {
        &self.origin
    }

    /// The name, `redis`.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }
}

impl fmt::Display for PackageName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.origin, self.name)
    }
}

impl FromStr for PackageName {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        text.split_once('/')
            .filter(|(origin, name)| is_origin(origin) && is_package(name))
            .map(|(origin, name)| Self { origin: origin.into(), name: name.into() })
            .ok_or_else(|| ParseError::new("package", text, "origin/name, like acme/redis"))
    }
}

/// A fully qualified release, `origin/name/version/release`, optionally with its group's configuration:
/// `origin/name/version/release@c42`. One step moves a node to both.
///
/// [`Ord`] is the order of stored keys and never changes: the leading dotted numbers, then the suffix as a string (none is
/// highest), then the release stamp, then the configuration. To find the newer release, use [`Self::cmp_by_version`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ReleaseIdent {
    package: PackageName,
    version: Text,
    release: Text,
    config: Option<ConfigId>,
}

impl ReleaseIdent {
    /// The release of a unit that was adopted without one. It has no files.
    pub const PLACEHOLDER: &str = "adopted/unit/unknown/19700101000000";

    /// The version of a release for an adopted unit that no package ships.
    pub const UNPACKAGED: &str = "unpackaged";

    /// Whether it has that version. Its group only guards the unit.
    #[must_use]
    pub fn is_unpackaged(&self) -> bool {
        self.version() == Self::UNPACKAGED
    }

    /// Whether this is [`Self::PLACEHOLDER`], with any configuration.
    #[must_use]
    pub fn is_placeholder(&self) -> bool {
        self.version() == "unknown" && self.bare().to_string() == Self::PLACEHOLDER
    }

    /// The package it is a release of.
    #[must_use]
    pub fn package(&self) -> &PackageName {
        &self.package
    }

    /// The version, `7.2.1-rc1`.
    #[must_use]
    pub fn version(&self) -> &str {
        &self.version
    }

    /// The release, `20261130101500`.
    #[must_use]
    pub fn release(&self) -> &str {
        &self.release
    }

    /// The group configuration that the release runs with, if any.
    #[must_use]
    pub fn config(&self) -> Option<ConfigId> {
        self.config
    }

    /// The same release with that configuration, or without any.
    #[must_use]
    pub fn with_config(&self, config: Option<ConfigId>) -> Self {
        Self { config, ..self.clone() }
    }

    /// The release without a configuration, as a depot names it.
    #[must_use]
    pub fn bare(&self) -> Self {
        self.with_config(None)
    }

    /// Whether both are the same release, whatever their configurations.
    #[must_use]
    pub fn is_same_release(&self, other: &Self) -> bool {
        self.release == other.release && self.version == other.version && self.package == other.package
    }

    /// Compares releases to choose the newer one: by version, then by release stamp.
    ///
    /// Digits anywhere in a version are numbers, a missing part counts as 0, and a leading `v` is ignored. A version without a
    /// suffix is above the same one with a suffix. A version that starts with a word is below all that start with a number.
    /// [`Ord`] breaks ties, so different idents are never equal.
    #[must_use]
    pub fn cmp_by_version(&self, other: &Self) -> Ordering {
        self.package
            .cmp(&other.package)
            .then_with(|| crate::order::compare_versions(&self.version, &other.version))
            .then_with(|| self.release.cmp(&other.release))
            .then_with(|| self.cmp(other))
    }
}

/// Stores the configuration as a suffix of the release stamp: `20261130101500@c42`.
impl Encode for ReleaseIdent {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.package.encode(encoder)?;
        self.version.encode(encoder)?;
        match self.config {
            None => self.release.encode(encoder),
            Some(config) => format!("{}@{config}", self.release).encode(encoder),
        }
    }
}

impl ReleaseIdent {
    fn from_stored(package: PackageName, version: Text, release: Text) -> Result<Self, DecodeError> {
        let Some((alone, config)) = release.split_once('@') else {
            return Ok(Self { package, version, release, config: None });
        };
        let config = config.parse().map_err(|_| DecodeError::Other("what is behind the @ is no configuration"))?;
        Ok(Self { package, version, release: alone.into(), config: Some(config) })
    }
}

impl<C> Decode<C> for ReleaseIdent {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Self::from_stored(Decode::decode(decoder)?, Decode::decode(decoder)?, Decode::decode(decoder)?)
    }
}

impl<'de, C> BorrowDecode<'de, C> for ReleaseIdent {
    fn borrow_decode<D: BorrowDecoder<'de, Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Self::decode(decoder)
    }
}

impl fmt::Display for ReleaseIdent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.package, self.version, self.release)?;
        self.config.iter().try_for_each(|config| write!(f, "@{config}"))
    }
}

impl FromStr for ReleaseIdent {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let (ident, config) = match text.split_once('@') {
            Some((ident, config)) => (ident, Some(config.parse()?)),
            None => (text, None),
        };
        let parts: Vec<&str> = ident.split('/').collect();
        match parts[..] {
            [origin, name, version, release]
                if is_origin(origin) && is_package(name) && is_version(version) && is_release(release) =>
            {
                Ok(Self {
                    package: PackageName { origin: origin.into(), name: name.into() },
                    version: version.into(),
                    release: release.into(),
                    config,
                })
            }
            _ => Err(ParseError::new(
                "fully qualified release",
                text,
                "origin/name/version/release, like acme/redis/7.2.1/20261130101500",
            )),
        }
    }
}

impl Ord for ReleaseIdent {
    fn cmp(&self, other: &Self) -> Ordering {
        self.package
            .cmp(&other.package)
            .then_with(|| compare_versions(&self.version, &other.version))
            .then_with(|| self.release.cmp(&other.release))
            // Versions that differ only in leading zeros are still different keys.
            .then_with(|| self.version.cmp(&other.version))
            .then_with(|| self.config.cmp(&other.config))
    }
}

impl PartialOrd for ReleaseIdent {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

fn compare_versions(a: &str, b: &str) -> Ordering {
    // Most comparisons are lookups in a map.
    if a == b {
        return Ordering::Equal;
    }
    let ((a_numbers, a_suffix), (b_numbers, b_suffix)) = (split_version(a), split_version(b));
    compare_numbers(a_numbers, b_numbers).then_with(|| match (a_suffix.is_empty(), b_suffix.is_empty()) {
        (true, false) => Ordering::Greater,
        (false, true) => Ordering::Less,
        _ => a_suffix.cmp(b_suffix),
    })
}

/// The dotted numbers at the front, and whatever follows them.
fn split_version(version: &str) -> (&str, &str) {
    let end = version.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(version.len());
    version.split_at(end)
}

/// Dotted numbers, numerically, whatever their length; a missing part is below any part.
fn compare_numbers(a: &str, b: &str) -> Ordering {
    fn parts(text: &str) -> impl Iterator<Item = (usize, &str)> {
        let numbers = text.split('.').filter(|part| !part.is_empty()).map(|part| part.trim_start_matches('0'));
        numbers.map(|digits| (digits.len(), digits))
    }
    parts(a).cmp(parts(b))
}

fn is_part(text: &str, allowed: impl Fn(char) -> bool) -> bool {
    !text.is_empty() && text.len() <= MAX_PART_BYTES && text.chars().all(allowed)
}

fn is_origin(text: &str) -> bool {
    is_part(text, |c| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '_' | '-'))
        && text.starts_with(|c: char| c.is_ascii_lowercase() || c.is_ascii_digit())
}

fn is_package(text: &str) -> bool {
    is_part(text, |c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'))
}

/// A version is also a path component, so it must begin with a digit or letter. That excludes `..`.
fn is_version(text: &str) -> bool {
    is_part(text, |c| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-' | '+' | '~'))
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
}

fn is_release(text: &str) -> bool {
    text.len() == 14 && text.bytes().all(|b| b.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ident(version: &str, release: &str) -> ReleaseIdent {
        format!("acme/redis/{version}/{release}").parse().unwrap()
    }

    #[test]
    fn stored_keys_keep_their_order() {
        let ascending = [
            ident("1.2.3", "20250101000000"),
            ident("1.9.0", "20250101000000"),
            ident("1.10.0-alpha", "20260101000000"),
            ident("1.10.0-beta", "20250101000000"),
            ident("1.10.0", "20250101000000"),
            ident("1.10.0", "20250101000001"),
            ident("1.10.0.1", "20240101000000"),
            ident("2", "20240101000000"),
        ];
        assert!(ascending.is_sorted());
        assert_ne!(ident("1.0", "20250101000000").cmp(&ident("1.00", "20250101000000")), Ordering::Equal);
    }

    #[test]
    fn later_stamp_wins_between_equal_versions() {
        let (earlier, later) = (ident("1.0.0", "20250101000000"), ident("1.0", "20250102000000"));
        assert!(later.cmp_by_version(&earlier).is_gt() && later < earlier);
        assert!(earlier.cmp_by_version(&ident("1.0", "20250101000000")).is_ne());
    }

    #[test]
    fn configuration_is_part_of_the_ident() {
        let configured: ReleaseIdent = "acme/redis/1.0/20250101000000@c42".parse().unwrap();
        assert_eq!(configured.to_string(), "acme/redis/1.0/20250101000000@c42");
        assert_eq!(configured.config(), Some(ConfigId(42)));
        assert_eq!(configured.bare(), ident("1.0", "20250101000000"));
        assert!(configured > configured.bare() && configured < configured.with_config(Some(ConfigId(100))));
        assert!(configured < ident("1.1", "20250101000000"));
        for release in [configured.bare(), configured] {
            let bytes = bincode::encode_to_vec(&release, bincode::config::standard()).unwrap();
            let (again, _): (ReleaseIdent, _) =
                bincode::decode_from_slice(&bytes, bincode::config::standard()).unwrap();
            assert_eq!(again, release);
        }
    }

    #[test]
    fn only_fully_qualified_idents_parse() {
        for bad in [
            "acme/redis",
            "acme/redis/1.0",
            "acme/redis/1.0/2025",
            "Acme/redis/1.0/20250101000000",
            "acme/redis/../20250101000000",
            "/redis/1/20250101000000",
            "acme/redis/1.0/20250101000000/x",
            "acme/redis/1.0/2025010100000a",
            "acme/redis/1.0/20250101000000@",
            "acme/redis/1.0/20250101000000@42",
            "acme/redis/1.0/20250101000000@c4@c5",
            "",
        ] {
            assert!(bad.parse::<ReleaseIdent>().is_err(), "{bad}");
        }
    }
}
