//! What the author of a release has chosen: a pack, its settings, the manifest and added files.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use rollcall_ident::{ReleaseIdent, setting_has_secret};
use rollcall_upgrades::SettingChange;

use super::catalog::{MANIFEST, Pack, README, REVISION_FILE, SCRIPT};
use super::error::RecipeError;
use super::folder::plain_text;
use super::manifest::ManifestText;
use super::older_script;
use super::own_code::OwnCode;
use super::pinning::{EXTRA_PACKAGES, VERSION};
use super::release::Release;
use super::settings::{SETTINGS_FILE, Settings, Values};

/// The entry with the pack's name among a release's settings.
pub const PACK_KEY: &str = "pack";

/// BOUND: the values that the peers keep of one release. With the names, they stay below the API's limit.
const MAX_PUBLIC_BYTES: usize = 3000;

/// All that is needed to write a release with today's pack.
#[derive(Debug, Clone)]
pub struct Recipe {
    /// What the hooks read.
    pub settings: Settings,
    pub(super) manifest: ManifestText,
    own_code: OwnCode,
    /// The folder and the pack of an earlier release, whose added files a new one also gets.
    pub(super) base: Option<(PathBuf, Pack)>,
}

impl Recipe {
    /// The pack's defaults.
    pub fn of(pack: &Pack) -> Self {
        let manifest = ManifestText::of_pack(pack.text(MANIFEST)).expect("a pack has a valid manifest");
        Self { settings: Settings::of(pack), manifest, own_code: OwnCode::default(), base: None }
    }

    /// Reads the release in `folder`, which `name` stands for in errors.
    pub fn read(folder: &Path, name: &str) -> Result<Self, RecipeError> {
        let read = |file: &str| {
            let unreadable =
                |why: &str| RecipeError::Failed(format!("{name} was not made from a pack: can't read {file}: {why}"));
            let bytes = fs::read(folder.join(file)).map_err(|error| unreadable(&error.to_string()))?;
            plain_text(&bytes).ok_or_else(|| unreadable("it is not UTF-8"))
        };
        let script = read(SCRIPT)?;
        let settings = if folder.join(SETTINGS_FILE).exists() {
            let parsed = Settings::parse(folder, &read(SETTINGS_FILE)?, &script);
            let (stored, is_generated) =
                parsed.map_err(|error| RecipeError::Failed(format!("{SETTINGS_FILE} of {name}: {error}")))?;
            if is_generated { stored } else { with_edits(stored, &script) }
        } else {
            let pack = older_script::pack_of(&read(README)?);
            let pack =
                pack.ok_or_else(|| RecipeError::Failed(format!("the first line of {README} in {name} names no pack")))?;
            older_script::settings_in(&script, &pack)
        };
        let manifest = ManifestText::parse(read(MANIFEST)?);
        let manifest = manifest.map_err(|error| RecipeError::Failed(format!("{MANIFEST} of {name}: {error}")))?;
        let base = Some((folder.to_owned(), settings.pack.clone()));
        Ok(Self { own_code: OwnCode::read(folder, &settings.pack)?, settings, manifest, base })
    }

    /// With the code of another pack. It keeps each setting that the author has changed and the new pack has.
    pub fn with_pack(&self, pack: &Pack) -> Result<Self, RecipeError> {
        if pack == self.pack() {
            return Ok(self.clone());
        }
        let (values, defaults) = (self.values(), Self::of(self.pack()).values());
        let keys = pack.settings().into_iter().map(|setting| setting.key);
        let changed = keys.filter(|key| values.get(*key) != defaults.get(*key));
        let mut recipe = Self { own_code: self.own_code.clone(), base: self.base.clone(), ..Self::of(pack) };
        recipe.set(&changed.map(|key| (key.to_owned(), values.get(key).cloned().unwrap_or_default())).collect())?;
        recipe.settings.platforms.clone_from(&self.settings.platforms);
        recipe.settings.shell.clone_from(&self.settings.shell);
        Ok(recipe)
    }

    /// The pack that gives the hooks.
    pub fn pack(&self) -> &Pack {
        &self.settings.pack
    }

    /// Changes settings. Errors never repeat a value, which may be a misplaced password.
    pub fn set(&mut self, values: &Values) -> Result<(), RecipeError> {
        let pack = self.pack().clone();
        let settings = pack.settings();
        for (key, value) in values {
            let Some(setting) = settings.iter().find(|setting| setting.key == key) else {
                let keys: Vec<_> = settings.iter().map(|setting| setting.key).collect();
                return Err(RecipeError::Usage(format!(
                    "{} has no setting {key:?}; it has {}",
                    pack.name,
                    keys.join(", ")
                )));
            };
            let value = setting.check(value, pack.type_of(setting));
            let value = value.map_err(|kind| RecipeError::Usage(format!("{key} must be {kind}")))?;
            match setting.in_manifest {
                Some((table, name)) => self.manifest.set(table, name, &value),
                None => self.settings.set(key, value),
            }
        }
        Ok(())
    }

    /// The pack's name, and each setting that is not empty.
    pub fn values(&self) -> Values {
        let mut values = Values::from([(PACK_KEY.to_owned(), self.pack().label())]);
        for setting in self.pack().settings() {
            let in_manifest = setting.in_manifest.map(|(table, name)| self.manifest.get(table, name));
            let value = in_manifest.unwrap_or_else(|| self.settings.get(setting.key));
            values.extend((!value.is_empty()).then(|| (setting.key.to_owned(), value.to_owned())));
        }
        values
    }

    /// [`Self::values`] for every viewer. Those that are code or may hold a password are empty.
    pub fn public_values(&self) -> Values {
        let mut values = self.values();
        let mut byte_count = 0;
        for (key, value) in &mut values {
            let has_credentials = setting_has_secret(key, value) || (key == "check_url" && value.contains(['@', '?']));
            let is_code = key.ends_with("_command") || key == "options";
            if is_code || has_credentials || byte_count + value.len() > MAX_PUBLIC_BYTES {
                value.clear();
            }
            byte_count += value.len();
        }
        values
    }

    /// What `new` changes, beside the versions that `upgrade` chooses.
    pub fn changes_in(&self, new: &Self) -> Vec<SettingChange> {
        let [old, new] = [self, new].map(|recipe| {
            let mut values = recipe.values();
            values.remove(VERSION);
            values.insert(EXTRA_PACKAGES.to_owned(), recipe.settings.extra_packages().join(" "));
            values
        });
        SettingChange::between(&old, &new)
    }

    /// Whether a hook may read this key of the service configuration.
    pub fn reads_config(&self, key: &str) -> bool {
        let is_setting = |other: &str| rollcall_toml::variable_for(other) == rollcall_toml::variable_for(key);
        let variable = rollcall_toml::variable_for(key);
        let is_in_code = || !self.pack().is_built_in() && self.pack().files().any(|(_, text)| text.contains(&variable));
        self.pack().config_keys().into_iter().any(is_setting)
            || self.own_code.may_read(key, &self.settings)
            || is_in_code()
    }

    /// Whether the release that was read has an earlier revision of its pack than a new one would.
    pub fn has_older_hooks(&self) -> bool {
        self.base.as_ref().is_some_and(|(folder, pack)| revision_in(folder) < pack.revision())
    }

    /// Whether the two releases that were read have different code of their packs.
    pub fn has_other_hooks_than(&self, other: &Self) -> bool {
        let code_of = |recipe: &Self| recipe.base.as_ref().map(|(folder, pack)| (pack.label(), revision_in(folder)));
        code_of(self) != code_of(other)
    }

    /// Whether the two differ in a setting that pins no package.
    pub fn has_other_settings_than(&self, other: &Self) -> bool {
        let pin_keys = self.settings.pin_keys();
        self.changes_in(other).iter().any(|change| !pin_keys.contains(&change.key))
    }

    /// Says in the manifest whether the hop to this release is one-way, if the pack leaves that open.
    ///
    /// Without hops in the pack, an author's own `rollback = false` stays.
    pub fn set_one_way(&mut self, is_one_way: bool) {
        if Self::of(self.pack()).manifest.names_rollback() {
            return;
        }
        let has_hops = !self.pack().hops().is_empty();
        if has_hops || self.manifest.is_limited_to_this_release() || (is_one_way && !self.manifest.is_one_way()) {
            self.manifest.set_one_way(is_one_way);
            if is_one_way && !has_hops {
                self.manifest.limit_to_this_release();
            }
        }
    }

    /// Whether the release that was read pins packages in its manifest. One of the old form does not.
    pub fn has_manifest_pins(&self) -> bool {
        self.manifest.has_packages()
    }

    /// The release. Its manifest names it `name`, which may lack the timestamp.
    pub fn release(&self, ident: &ReleaseIdent, name: &str) -> Result<Release, RecipeError> {
        self.check_own_code()?;
        let (settings_file, script) = self.settings.to_files()?;
        let packages = self.settings.manifest_pins()?;
        let mut files: BTreeMap<_, _> = self.pack().files().map(|(path, text)| (path, text.to_owned())).collect();
        files.insert(MANIFEST.to_owned(), self.manifest.clone().render(name, &packages));
        files.insert(SCRIPT.to_owned(), script);
        files.insert(REVISION_FILE.to_owned(), format!("{}\n", self.pack().revision()));
        files.insert(SETTINGS_FILE.to_owned(), settings_file);
        Ok(Release { ident: ident.clone(), files, base: self.base.clone() })
    }

    /// Refuses an author's code that chooses or installs packages, because the agent installs those of the manifest.
    pub(super) fn check_own_code(&self) -> Result<(), RecipeError> {
        let Some((file, code)) = self.own_code.package_code(&self.settings) else { return Ok(()) };
        Err(RecipeError::Failed(format!(
            "the release's {file} chooses or installs packages itself, with `{code}`; only the agent does that\n  \
             remove that code in a copy of the release, and pin the packages with \
             `rollcall pack --renew IDENT --depot DIR --set KEY=VALUE`"
        )))
    }
}

/// The hooks run the edited script, so it counts. The platforms keep their versions unless it changes a version.
fn with_edits(stored: Settings, script: &str) -> Settings {
    let mut edited = older_script::settings_in(script, &stored.pack);
    if [VERSION, EXTRA_PACKAGES].into_iter().all(|key| edited.get(key) == stored.get(key)) {
        edited.platforms = stored.platforms;
    }
    edited
}

fn revision_in(folder: &Path) -> u32 {
    fs::read_to_string(folder.join(REVISION_FILE)).ok().and_then(|text| text.trim().parse().ok()).unwrap_or(1)
}

/// The recipe of the release at `path`, if that is a folder from today's packs.
pub fn recipe_at(path: &Path) -> Option<Recipe> {
    path.join(SETTINGS_FILE).exists().then(|| Recipe::read(path, "").ok()).flatten()
}
