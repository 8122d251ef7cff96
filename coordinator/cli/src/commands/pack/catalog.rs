//! The packs in this program. Each folder of `node/packs` with a manifest is one.

use std::collections::BTreeMap;

use rollcall_toml::{ConfigTypes, ValueType};
use serde::Deserialize;

use super::setting::Setting;
use super::settings::SETTINGS_FILE;

/// Each file's path below `node/packs` and its text, sorted by path.
const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/packs.rs"));

pub const MANIFEST: &str = "rollcall.toml";
pub const SCRIPT: &str = "settings.sh";
pub const README: &str = "README.md";

/// The pack for any package.
pub const GENERIC: &str = "generic";

/// The folder whose files replace and extend `common` in a release of the old form.
const OLD_FORM: &str = "old-form";

/// The types of the settings that belong to the release alone.
const RELEASE_TYPES: &str = "common/release-types.toml";

/// A built-in pack.
#[derive(Debug, Clone, Copy)]
pub struct Pack {
    pub name: &'static str,
}

/// What `rollcall adopt` looks for on a node, and the policy that it gives the group.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdoptionRules {
    /// Shell patterns. The first that is installed is the service's package.
    pub packages: Vec<String>,
    /// Shell patterns.
    pub units: Vec<String>,
    /// The settings that pin a package. The first pins the service's own.
    pub pins: Vec<PinRule>,
    pub policy: toml::Table,
}

/// How the settings pin one package.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PinRule {
    pub version_setting: String,
    /// The setting that gets the package's name.
    pub package_setting: Option<String>,
    /// Its names if that setting is empty. `MAJOR` stands for the first number of the version.
    pub names: Vec<String>,
}

impl Pack {
    pub fn all() -> impl Iterator<Item = Self> {
        FILES.iter().filter_map(|(path, _)| Some(Self { name: path.strip_suffix(MANIFEST)?.strip_suffix('/')? }))
    }

    pub fn find(name: &str) -> Result<Self, String> {
        Self::all().find(|pack| pack.name.eq_ignore_ascii_case(name.trim())).ok_or_else(|| {
            format!("the packs are {}", Self::all().map(|pack| pack.name).collect::<Vec<_>>().join(", "))
        })
    }

    /// The pack's own files and the common ones, by their paths in a release.
    pub fn files(self, is_old_form: bool) -> impl Iterator<Item = (String, &'static str)> {
        let own = FILES.iter().filter_map(move |&(path, text)| match path.split_once('/')? {
            ("common", _) => Some((path.to_owned(), text)),
            (_, "adopt.toml") => None,
            (folder, own_path) => (folder == self.name).then(|| (own_path.to_owned(), text)),
        });
        let old = FILES.iter().filter(move |_| is_old_form);
        let old = old.filter_map(|&(path, text)| Some((format!("common{}", path.strip_prefix(OLD_FORM)?), text)));
        own.chain(old).collect::<BTreeMap<_, _>>().into_iter()
    }

    /// Whether a release of either form gets a file with this path from the pack.
    pub fn has_file(self, path: &str) -> bool {
        path == SETTINGS_FILE || self.files(true).any(|(own, _)| own == path)
    }

    /// The setting with the name of the service's own package.
    pub fn package_setting(self) -> Option<String> {
        self.adoption_rules().pins.into_iter().next()?.package_setting
    }

    /// The keys of the service configuration that its hooks read.
    pub fn config_keys(self) -> Vec<&'static str> {
        self.settings().into_iter().filter(Setting::is_configurable).map(|setting| setting.key).collect()
    }

    pub fn adoption_rules(self) -> AdoptionRules {
        let file = FILES.iter().find(|(path, _)| path.strip_prefix(self.name) == Some("/adopt.toml"));
        toml::from_str(file.expect("every pack has this file").1).expect("a pack has valid rules")
    }

    /// The heading of the pack's README.
    pub fn service(self) -> &'static str {
        self.text(README).lines().next().unwrap_or_default().trim_start_matches("# ")
    }

    pub fn settings(self) -> Vec<Setting> {
        [SCRIPT, MANIFEST].into_iter().flat_map(|file| Setting::all_in(self.text(file))).collect()
    }

    pub fn type_of(self, setting: &Setting) -> ValueType {
        let file = if setting.is_configurable() { ConfigTypes::FILE } else { RELEASE_TYPES };
        let types = ConfigTypes::parse(self.text(file)).expect("a pack declares valid types");
        types.of(setting.key).expect("every setting of a pack has a type")
    }

    pub fn text(self, file: &str) -> &'static str {
        self.files(false).find(|(path, _)| path == file).expect("every pack has this file").1
    }
}
