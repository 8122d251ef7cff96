//! Decides whether a path belongs to the packages that go back: they own it, or their scripts name it.

use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::state::{ENABLED_UNITS, Kind, PathState, is_within};

/// dpkg, ucf and rpm add these, and a word such as `old`, to the name of a file that they set aside.
const SIDE_SUFFIXES: [&str; 4] = [".dpkg-", ".ucf-", ".rpm", ".dsh-"];

/// The folders whose files have the names of the units that they enable or mask.
const UNIT_FOLDERS: [&str; 2] = ["/etc/systemd", ENABLED_UNITS];

/// What some packages own, and what their scripts name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Claim {
    owned: BTreeSet<String>,
    /// Files and folders in `/etc`.
    named: BTreeSet<String>,
    units: BTreeSet<String>,
}

/// The claims of the packages that go back, and of those of the same installation that stay.
pub(super) struct Claims<'a> {
    pub going: &'a Claim,
    pub staying: &'a Claim,
}

impl Claim {
    pub fn new(owned: BTreeSet<String>, scripts: &str) -> Self {
        let is_in_path = |character: char| character.is_alphanumeric() || "/._+@:-".contains(character);
        let words = scripts.split(|character| !is_in_path(character));
        let named = words.filter_map(|word| Some(word[word.find("/etc/")?..].trim_end_matches(['/', '.', ':'])));
        let units = owned.iter().filter_map(|path| path.split_once("/systemd/")?.1.split_once('/'));
        let units = units.map(|(_, name)| name.to_owned()).filter(|name| !name.contains('/')).collect();
        Self { named: named.filter(|path| *path != "/etc").map(str::to_owned).collect(), units, owned }
    }

    pub fn add(&mut self, other: Self) {
        self.owned.extend(other.owned);
        self.named.extend(other.named);
        self.units.extend(other.units);
    }

    pub fn owned(&self) -> &BTreeSet<String> {
        &self.owned
    }

    pub fn owns(&self, path: &str) -> bool {
        self.owned.contains(path)
    }

    /// Higher for a more exact claim, and 0 for none. `states` are those that the path has had.
    fn strength(&self, path: &str, states: &[Option<&PathState>]) -> usize {
        let main_file = without_side_suffix(path);
        let name = main_file.rsplit('/').next().unwrap_or_default();
        let is_unit = UNIT_FOLDERS.iter().any(|folder| is_within(path, folder)) && self.units.contains(name);
        let leads_here = |state: &&PathState| matches!(&state.kind, Kind::Link(to) if self.owns(&target_of(path, to)));
        if self.owns(path) || self.owns(main_file) || is_unit {
            return usize::MAX;
        }
        if states.iter().flatten().any(leads_here) {
            return usize::MAX - 1;
        }
        let mut folders = Path::new(main_file).ancestors().filter_map(Path::to_str);
        folders.find(|folder| self.named.contains(*folder)).map_or(0, str::len)
    }
}

impl Claims<'_> {
    /// A path that both sides claim alike stays as it is.
    pub fn is_going(&self, path: &str, states: &[Option<&PathState>]) -> bool {
        self.going.strength(path, states) > self.staying.strength(path, states)
    }

    pub fn is_staying(&self, path: &str, states: &[Option<&PathState>]) -> bool {
        self.going.strength(path, states) < self.staying.strength(path, states)
    }
}

fn without_side_suffix(path: &str) -> &str {
    let is_side =
        |dot: &usize| !path[*dot..].contains('/') && SIDE_SUFFIXES.iter().any(|it| path[*dot..].starts_with(it));
    path.rfind('.').filter(is_side).map_or(path, |dot| &path[..dot])
}

/// Where a link leads, if no further link is on the way.
fn target_of(link: &str, target: &str) -> String {
    let mut resolved = PathBuf::new();
    for component in Path::new(link).with_file_name(target).components() {
        match component {
            Component::ParentDir => _ = resolved.pop(),
            other => resolved.push(other),
        }
    }
    resolved.to_string_lossy().into_owned()
}
