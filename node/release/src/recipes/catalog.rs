//! The packs. Each folder of `node/packs` with a manifest is built in, and users keep others in folders of their own.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use crate::{built_in_folder, built_in_text};
use rollcall_ident::{Hop, pack_revision};
use rollcall_toml::{ConfigTypes, ValueType};
use serde::Deserialize;

use super::folder::{COPY, Folder};
use super::pinning::VERSION;
use super::setting::Setting;
use super::settings::SETTINGS_FILE;

pub const MANIFEST: &str = "rollcall.toml";
pub const SCRIPT: &str = "settings.sh";
/// The file with a pack's [`AdoptionRules`].
pub const RULES: &str = "adopt.toml";
pub const README: &str = "README.md";

/// What `scripts/trial` reads. No hook does.
pub const TRIAL: &str = "trial.bash";

/// The file of a release with the pack's revision, as agents of every version read it.
pub const REVISION_FILE: &str = "common/revision";

/// The pack for any package.
pub const GENERIC: &str = "generic";

/// The code with which the hooks of a release of the old form install its packages. No new release gets it.
const OLD_FORM_FILES: [&str; 6] = [
    "common/apt-kept.sh",
    "common/apt-marks.sh",
    "common/apt-rebuild.sh",
    "common/apt-way-back.sh",
    "common/apt.sh",
    "common/dnf.sh",
];

/// The types of the settings that belong to the release alone.
const RELEASE_TYPES: &str = "common/release-types.toml";

/// The name of a user's pack begins with this. An older CLI thus can't mistake it for a built-in pack of the same name.
pub const OWN_PREFIX: &str = "./";

/// A pack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pack {
    /// Such as `nginx`, or `./zookeeper` for a user's pack.
    pub name: String,
    /// `None` for a built-in pack.
    folder: Option<Arc<Folder>>,
}

/// A pack's `adopt.toml`: what `rollcall adopt` looks for on a node, and the policy that it gives the group.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdoptionRules {
    /// Shell patterns. The first that is installed is the service's package.
    pub packages: Vec<String>,
    /// Shell patterns. Without any, the unit is the one that the package ships.
    #[serde(default)]
    pub units: Vec<String>,
    /// The settings that pin a package. The first pins the service's own.
    #[serde(default = "standard_pins")]
    pub pins: Vec<PinRule>,
    /// The policy of a new group.
    #[serde(default)]
    pub policy: toml::Table,
    /// The tables `[[hops]]`. Without any, every upgrade is allowed. With any, only those that they list.
    #[serde(default)]
    pub hops: Vec<HopRule>,
    /// The series on which the pack has passed a trial. `upgrade` warns before a one-way hop to any other.
    #[serde(default)]
    pub tried_series: Vec<String>,
    /// The agents leave these units out of a discovery.
    #[serde(default, rename = "helper_units")]
    _helper_units: Vec<String>,
    /// Other packs for the same unit. The agents ask this pack only if all of those have said no.
    #[serde(default)]
    pub yields_to: Vec<String>,
    /// The service is a database or a broker, which a restart without hooks can harm.
    #[serde(default)]
    pub holds_data: bool,
}

/// A table `[[hops]]` of `adopt.toml` says which versions may follow which. The first that matches applies.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HopRule {
    /// The beginning of the version that runs, without an epoch. `"*"` stands for every series.
    from: String,
    /// The beginnings of the versions that may follow it.
    to: Vec<String>,
    /// The earlier version can't run afterwards.
    #[serde(default)]
    one_way: bool,
    /// The hop waits until the version that runs is finalized.
    #[serde(default)]
    pub needs_finalize: bool,
}

impl From<HopRule> for Hop {
    fn from(HopRule { from, to, one_way, needs_finalize }: HopRule) -> Self {
        Self { from, to, is_one_way: one_way, needs_finalize }
    }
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

fn standard_pins() -> Vec<PinRule> {
    vec![PinRule {
        version_setting: VERSION.to_owned(),
        package_setting: Some("package".to_owned()),
        names: Vec::new(),
    }]
}

/// The last part of the path, if it can name a pack.
pub fn name_of_folder(path: &Path) -> Result<&str, String> {
    let is_name = |name: &&str| {
        name.starts_with(|it: char| it.is_ascii_alphanumeric())
            && name.chars().all(|it| it.is_ascii_alphanumeric() || "-_.+".contains(it))
    };
    let name = path.file_name().and_then(|name| name.to_str()).filter(is_name);
    name.ok_or_else(|| "the name of a pack's folder may have only letters, digits and -_.+".to_owned())
}

impl Pack {
    /// The built-in packs.
    pub fn all() -> impl Iterator<Item = Self> {
        crate::built_in_packs().map(|name| Self { name: name.to_owned(), folder: None })
    }

    /// The pack for any package.
    pub fn generic() -> Self {
        Self { name: GENERIC.to_owned(), folder: None }
    }

    /// A built-in pack.
    pub fn find(name: &str) -> Result<Self, String> {
        Self::all().find(|pack| pack.name.eq_ignore_ascii_case(name.trim())).ok_or_else(|| {
            format!("the packs are {}", Self::all().map(|pack| pack.name).collect::<Vec<_>>().join(", "))
        })
    }

    /// Reads an argument: the name of a built-in pack, or a path with a slash.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.contains('/') || text == "." {
            let path = Path::new(text).canonicalize().map_err(|error| error.to_string())?;
            return Self::read(&path, &format!("{OWN_PREFIX}{}", name_of_folder(&path)?));
        }
        let hint =
            |error| if Path::new(text).is_dir() { format!("{error}; for the folder, write ./{text}") } else { error };
        Self::find(text).map_err(hint)
    }

    /// The pack of this name that the release in `release` was made from.
    pub fn of_release(release: &Path, name: &str) -> Result<Self, String> {
        if name.starts_with(OWN_PREFIX) { Self::read(&release.join(COPY), name) } else { Self::find(name) }
    }

    fn read(path: &Path, name: &str) -> Result<Self, String> {
        Ok(Self { name: name.to_owned(), folder: Some(Arc::new(Folder::read(path)?)) })
    }

    /// Whether this program embeds it.
    pub fn is_built_in(&self) -> bool {
        self.folder.is_none()
    }

    /// Its name. That of a user's pack also tells the states of its files apart.
    pub fn label(&self) -> String {
        self.folder
            .as_ref()
            .map_or_else(|| self.name.clone(), |folder| format!("{} {}", self.name, folder.short_digest()))
    }

    /// Rises with each fix of its code. That of a user's pack is the revision of the shared functions.
    pub fn revision(&self) -> u32 {
        pack_revision(&self.name)
    }

    /// Differs between any two states of its code.
    pub fn state_of_code(&self) -> String {
        let digest = self.folder.as_ref().map(|folder| format!(" {}", folder.short_digest()));
        format!("{}{}", self.revision(), digest.unwrap_or_default())
    }

    fn own_files(&self) -> Vec<(&str, &str)> {
        self.folder.as_ref().map_or_else(|| built_in_folder(&self.name).collect(), |folder| folder.files().collect())
    }

    /// The pack's own files and the common ones, by their paths in a release.
    pub fn files(&self) -> impl Iterator<Item = (String, &str)> {
        let own = self.own_files().into_iter().filter(|(path, _)| ![RULES, TRIAL].contains(path));
        let copy = self.folder.as_deref().into_iter().flat_map(Folder::files);
        let mut files: BTreeMap<String, &str> = own.map(|(path, text)| (path.to_owned(), text)).collect();
        for (path, text) in built_in_folder("common") {
            files.insert(format!("common/{path}"), text);
        }
        files.extend(copy.map(|(path, text)| (format!("{COPY}/{path}"), text)));
        files.into_iter()
    }

    /// Whether a release of either form has a file with this path from the pack.
    pub fn has_file(&self, path: &str) -> bool {
        [SETTINGS_FILE, REVISION_FILE].contains(&path)
            || OLD_FORM_FILES.contains(&path)
            || self.files().any(|(own, _)| own == path)
    }

    /// The setting with the name of the service's own package.
    pub fn package_setting(&self) -> Option<String> {
        self.adoption_rules().pins.into_iter().next()?.package_setting
    }

    /// The keys of the service configuration that its hooks read.
    pub fn config_keys(&self) -> Vec<&str> {
        self.settings().into_iter().filter(Setting::is_configurable).map(|setting| setting.key).collect()
    }

    /// The contents of its `adopt.toml`.
    pub fn adoption_rules(&self) -> AdoptionRules {
        toml::from_str(self.text(RULES)).expect("a pack has valid rules")
    }

    /// Which versions of its service may follow which.
    pub fn hops(&self) -> Vec<Hop> {
        self.adoption_rules().hops.into_iter().map(Hop::from).collect()
    }

    /// The heading of the pack's README.
    pub fn service(&self) -> &str {
        self.text(README).lines().next().unwrap_or_default().trim_start_matches("# ")
    }

    /// Those of its script, and those of its manifest that Rollcall knows.
    pub fn settings(&self) -> Vec<Setting<'_>> {
        let known = types_in(built_in_text(RELEASE_TYPES));
        let is_known = |setting: &Setting<'_>| setting.in_manifest.is_some() && known.of(setting.key).is_some();
        Setting::all_in(self.text(SCRIPT)).chain(Setting::all_in(self.text(MANIFEST)).filter(is_known)).collect()
    }

    pub(super) fn type_of(&self, setting: &Setting<'_>) -> ValueType {
        let of_release =
            || types_in(built_in_text(RELEASE_TYPES)).of(setting.key).filter(|_| !setting.is_configurable());
        let declared = types_in(self.text(ConfigTypes::FILE)).of(setting.key).or_else(of_release);
        assert!(declared.is_some() || !self.is_built_in(), "every setting of a built-in pack has a type");
        declared.unwrap_or_else(|| "optional text".parse().expect("this is a type"))
    }

    /// Empty for a file that the pack lacks.
    pub fn text(&self, file: &str) -> &str {
        self.own_files().into_iter().find(|(path, _)| *path == file).map_or("", |(_, text)| text)
    }
}

fn types_in(text: &str) -> ConfigTypes {
    ConfigTypes::parse(text).expect("a pack declares valid types")
}
