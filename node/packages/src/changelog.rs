//! What packages say about one vulnerability, in their changelogs and in their repositories' advisories.

use std::collections::BTreeMap;
use std::path::Path;

use rollcall_ident::CveId;

use crate::error::Result;
use crate::manager::Installed;
use crate::plan::Pin;
use crate::shelf::Shelf;

/// The part of a package manager that reads those.
pub trait Changelogs {
    /// The changelog of each installed package that has one. One package may stand for those that were built with it.
    fn of_installed(&self, id: &CveId, installed: &Installed) -> Result<BTreeMap<String, Changelog>>;

    /// The changelog in a package's file, unless the package has none or links to that of another.
    fn in_file(&self, id: &CveId, file: &Path) -> Result<Option<Changelog>>;

    /// The advisories that name the id, for the installed packages.
    fn advisories(&self, id: &CveId, installed: &Installed) -> Result<Vec<Advisory>>;

    /// The size of each installed package, in any unit.
    fn sizes(&self) -> Result<BTreeMap<String, u64>>;

    /// Puts these packages on the shelf, also held ones. After an error, the shelf may have some.
    fn fetch_files(&self, pins: &[Pin], shelf: &Shelf) -> Result<()>;
}

/// An advisory for one installed package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Advisory {
    pub package: String,
    /// The version with the fix.
    pub version: String,
    /// The package has that version, or a later one.
    pub is_installed: bool,
}

/// The lines of a package's changelogs that name an id, newest first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Changelog {
    mentions: Vec<Mention>,
    /// The versions of the entries in Debian's format, newest first.
    versions: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Mention {
    line: String,
    /// Its place in `versions`.
    entry: Option<usize>,
    /// It is in the changelog that Debian ships beside its own.
    is_upstream: bool,
}

impl Changelog {
    /// Adds one file. The first in Debian's format gives the versions.
    pub fn read(&mut self, id: &CveId, text: &str) {
        let has_entries =
            self.versions.is_empty() && text.trim_start().lines().next().and_then(version_in_header).is_some();
        let is_upstream = !self.versions.is_empty();
        for line in text.lines() {
            if let Some(version) = version_in_header(line).filter(|_| has_entries) {
                self.versions.push(version.to_owned());
            } else if id.is_named_in(line) {
                let entry = self.versions.len().checked_sub(1).filter(|_| has_entries);
                self.mentions.push(Mention { line: line.trim().to_owned(), entry, is_upstream });
            }
        }
    }

    /// Adds a line of its own, once.
    pub fn add(&mut self, line: String) {
        if self.count_of(&line) == 0 {
            self.mentions.push(Mention { line, entry: None, is_upstream: false });
        }
    }

    pub fn mention_count(&self) -> usize {
        self.mentions.len()
    }

    fn count_of(&self, line: &str) -> usize {
        self.mentions.iter().filter(|mention| mention.line == line).count()
    }

    /// The newest line that `earlier` lacks. A first fix may have been incomplete, so a further mention counts too. One by
    /// upstream does not: it names the fix that the distribution has backported.
    ///
    /// It compares lines, because distributions cut off old entries, and a package's version need not be that of its source package.
    pub fn news_since(&self, earlier: &Self) -> Option<&str> {
        let counted = self.mentions.iter().filter(|mention| !mention.is_upstream || earlier.mentions.is_empty());
        let mut lines = counted.map(|mention| mention.line.as_str());
        lines.find(|line| self.count_of(line) > earlier.count_of(line))
    }

    pub fn newest_mention(&self) -> Option<&str> {
        self.mentions.first().map(|mention| mention.line.as_str())
    }

    /// Ubuntu links a package's changelog to that of another, which may have been updated alone.
    pub fn without_entries_after(self, version: &str) -> Self {
        let is_ahead = self.versions.first().is_some_and(|top| source_version(top) != source_version(version));
        self.as_of(version).filter(|_| is_ahead).unwrap_or(self)
    }

    /// The changelog of an earlier version, if this one has its entry.
    pub fn as_of(&self, version: &str) -> Option<Self> {
        let place = self.versions.iter().position(|known| source_version(known) == source_version(version))?;
        let kept = self.mentions.iter().filter(|mention| mention.entry.is_some_and(|entry| entry >= place));
        Some(Self { mentions: kept.cloned().collect(), versions: self.versions.clone() })
    }
}

/// An entry begins with `SOURCE (VERSION) SUITE; urgency=…`.
fn version_in_header(line: &str) -> Option<&str> {
    if !line.starts_with(|first: char| first.is_ascii_alphanumeric()) {
        return None;
    }
    let (source, rest) = line.split_once(" (")?;
    let (version, rest) = rest.split_once(") ")?;
    (!source.contains(' ') && rest.contains("urgency=")).then_some(version)
}

/// Without the epoch, and without the `+b1` of a rebuild.
fn source_version(version: &str) -> &str {
    let version = version.split_once(':').map_or(version, |(_, rest)| rest);
    let rebuilt = version.rsplit_once("+b").filter(|(_, number)| number.parse::<u32>().is_ok());
    rebuilt.map_or(version, |(source, _)| source)
}
