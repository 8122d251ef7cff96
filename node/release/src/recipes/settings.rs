//! A release's settings. They are data in one file, from which its `settings.sh` is generated.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::catalog::{Pack, SCRIPT};
use super::error::RecipeError;
use super::setting::{Setting, shell_quoted};

/// The file with the pack's name and the settings. It is no part of the manifest, in which older agents refuse new keys.
pub const SETTINGS_FILE: &str = "rollcall-pack.toml";

/// The beginning of each line of `settings.sh` that gives a platform its versions.
pub const PLATFORM_CASE: &str = "case ${ROLLCALL_PLATFORM:-} in";

const HEADING: &str =
    "# The settings of this release. `rollcall pack --renew` and `rollcall upgrade` write settings.sh from them.\n";

/// The settings that say how a service is checked and drained. A swap brings a change of them, without a restart.
const GUARD_SETTINGS: [&str; 7] =
    ["check_url", "check_host", "check_port", "listen_port", "check_command", "drain_command", "undrain_command"];

/// Settings by name.
pub type Values = BTreeMap<String, String>;

/// The settings that a release's hooks read.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The pack that declares them.
    pub pack: Pack,
    /// A missing setting has the pack's default.
    pub values: Values,
    /// The values of `version` and `extra_packages` for single platforms.
    pub platforms: BTreeMap<String, Values>,
    /// The statements that the release's author has added to `settings.sh`.
    pub shell: Vec<String>,
}

/// The contents of [`SETTINGS_FILE`].
#[derive(Serialize, Deserialize)]
pub(super) struct Stored {
    pack: String,
    /// Agents swap the hooks of two releases that differ in this, and not in their packages.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    revision: String,
    /// The BLAKE3 of the generated `settings.sh`. It shows whether somebody has edited that.
    pub script_digest: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    shell: Vec<String>,
    #[serde(default)]
    pub settings: BTreeMap<String, toml::Value>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub platforms: BTreeMap<String, Values>,
}

impl Settings {
    /// The pack's defaults.
    pub fn of(pack: &Pack) -> Self {
        Self { pack: pack.clone(), values: Values::new(), platforms: BTreeMap::new(), shell: Vec::new() }
    }

    /// Reads `SETTINGS_FILE` of the release in `folder`. Also returns whether `script` was generated from it.
    pub fn parse(folder: &Path, file: &str, script: &str) -> Result<(Self, bool), String> {
        let stored: Stored = toml::from_str(file).map_err(|error| error.message().to_owned())?;
        let pack = Pack::of_release(folder, &stored.pack)?;
        let text_of = |value: toml::Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let values = stored.settings.into_iter().map(|(key, value)| (key, text_of(value))).collect();
        let settings = Self { pack, values, platforms: stored.platforms, shell: stored.shell };
        Ok((settings, stored.script_digest == digest_of(script)))
    }

    /// The value of a setting, or an empty one.
    pub fn get(&self, key: &str) -> &str {
        let default =
            || self.pack.settings().iter().find(|setting| setting.key == key).map_or("", |found| found.default);
        self.values.get(key).map_or_else(|| default(), String::as_str)
    }

    /// Sets a value that has been checked. It replaces the author's own assignment and those for platforms.
    pub fn set(&mut self, key: &str, value: String) {
        self.shell.retain(|statement| !statement.starts_with(&format!("{key}=")));
        self.platforms.retain(|_, values| {
            values.remove(key);
            !values.is_empty()
        });
        self.values.insert(key.to_owned(), value);
    }

    /// The texts of `SETTINGS_FILE` and of `settings.sh`. Refuses an old value that today's pack does not take.
    pub fn to_files(&self) -> Result<(String, String), RecipeError> {
        let template = self.pack.text(SCRIPT);
        let mut lines: Vec<String> = template.lines().map(str::to_owned).collect();
        let mut settings = BTreeMap::new();
        for setting in Setting::all_in(template) {
            let key = setting.key;
            let expected = self.pack.type_of(&setting);
            let value = setting.check(self.get(key), expected);
            let value = value
                .map_err(|kind| RecipeError::Failed(format!("{key} must now be {kind}; pass --set {key}=VALUE")))?;
            settings.extend(expected.value_of(&value).map(|typed| (key.to_owned(), typed)));
            let index = template.lines().position(|line| line == setting.line).expect("the template has this line");
            lines[index] = setting.line_with(&value);
        }
        lines.extend(self.platform_lines(|key| settings.contains_key(key)));
        let script: String = lines.iter().chain(&self.shell).flat_map(|line| [line.as_str(), "\n"]).collect();
        let stored = Stored {
            pack: self.pack.name.clone(),
            revision: self.state_of_hooks(),
            script_digest: digest_of(&script),
            shell: self.shell.clone(),
            settings,
            platforms: self.platforms.clone(),
        };
        Ok((format!("{HEADING}{}", toml::to_string(&stored).map_err(RecipeError::failed)?), script))
    }

    /// The check and the drain of a built-in pack, as far as they are set.
    pub fn guards(&self) -> Vec<(&'static str, &str)> {
        let values = GUARD_SETTINGS.into_iter().map(|key| (key, self.get(key)));
        values.filter(|(_, value)| self.pack.is_built_in() && !value.is_empty()).collect()
    }

    /// Differs between two releases whose hooks have other code, another check or another drain.
    fn state_of_hooks(&self) -> String {
        let guards: String = self.guards().into_iter().flat_map(|(key, value)| [key, "=", value, "\0"]).collect();
        let code = self.pack.state_of_code();
        if guards.is_empty() { code } else { format!("{code} {}", &digest_of(&guards)[..16]) }
    }

    /// The lines of `settings.sh` that give each platform its versions.
    pub(super) fn platform_lines(&self, is_known: impl Fn(&String) -> bool) -> Vec<String> {
        let line = |(platform, values): (&String, &Values)| {
            let known = values.iter().filter(|(key, _)| is_known(key));
            let assignments: Vec<_> = known.map(|(key, value)| format!("{key}={}", shell_quoted(value))).collect();
            format!("{PLATFORM_CASE} {}) {} ;; esac", shell_quoted(platform), assignments.join(" "))
        };
        self.platforms.iter().map(line).collect()
    }
}

pub(super) fn digest_of(script: &str) -> String {
    blake3::hash(script.as_bytes()).to_hex().to_string()
}

/// Reads the values of `--set`, each `KEY=VALUE`.
pub fn parse_assignments(assignments: &[String]) -> Result<Values, RecipeError> {
    let mut values = Values::new();
    for assignment in assignments {
        let (key, value) =
            assignment.split_once('=').ok_or_else(|| RecipeError::Usage("--set takes KEY=VALUE".to_owned()))?;
        let key = key.trim().to_ascii_lowercase().replace('-', "_");
        let value = value.trim_start_matches('\u{feff}').replace("\r\n", "\n");
        match values.get_mut(&key) {
            // Indentation matters in YAML.
            Some(lines) if key == "options" => lines.extend(["\n", value.trim_end()]),
            Some(_) => return Err(RecipeError::Usage(format!("{key} is set twice"))),
            None => drop(values.insert(key, value.trim().to_owned())),
        }
    }
    Ok(values)
}
