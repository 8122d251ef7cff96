//! A pack that its user keeps in a folder. Each release has a copy, so later commands need no folder.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use rollcall_toml::{ConfigTypes, TomlSource, variable_for};

use super::catalog::{AdoptionRules, MANIFEST, README, RULES, SCRIPT, TRIAL};
use super::constant_default::{with_quoted_default, with_quoted_defaults};
use super::manifest::ManifestText;
use super::pinning::VERSION;
use super::recipe::PACK_KEY;
use super::setting::Setting;
use super::settings::SETTINGS_FILE;
use crate::built_in_text;

/// The folder of a release that holds the copy.
pub const COPY: &str = "pack";

/// The names of the manifest's settings, and of the shared functions' own variables.
const RESERVED_NAMES: [&str; 13] = [
    PACK_KEY,
    "user",
    "stop_timeout",
    "install_timeout",
    "check_timeout",
    "data",
    "unit",
    "output",
    "value",
    "program",
    "setting",
    "pin",
    "now",
];

/// BOUND: the files and the bytes of a pack. The largest built-in one has a tenth of each.
const MAX_FILES: usize = 300;
const MAX_BYTES: u64 = 1 << 20;

/// The settings and the manifest that a pack gets unless it has its own.
const STANDARD_SETTINGS: &str = "standard/settings.sh";
const STANDARD_MANIFEST: &str = "standard/manifest.toml";

/// The checked files of a pack, by their paths.
#[derive(Debug, PartialEq, Eq)]
pub struct Folder(BTreeMap<String, String>);

impl Folder {
    /// The error names the file and the cause.
    pub fn read(path: &Path) -> Result<Self, String> {
        if !path.join(RULES).is_file() {
            return Err(format!("it has no {RULES}; `rollcall pack new NAME` writes a pack"));
        }
        let mut files = read_texts(path)?;
        let script = with_quoted_defaults(&files.remove(SCRIPT).unwrap_or_default());
        files.insert(SCRIPT.to_owned(), with_standard_settings(&script));
        let manifest = files.remove(MANIFEST).unwrap_or_default();
        // ORDER: before the additions, which move its lines.
        parse_toml::<toml::Table>(MANIFEST, &manifest)?;
        files.insert(MANIFEST.to_owned(), with_manifest_settings(&manifest));
        // ORDER: after the additions, so that the copy in a release is within the limits too.
        check_size(files.len(), files.values().map(|text| text.len() as u64).sum())?;
        let folder = Self(files);
        folder.check_paths()?;
        folder.check_rules(&keys_in(&script)?)?;
        folder.check_types()?;
        Ok(folder)
    }

    pub fn files(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(path, text)| (path.as_str(), text.as_str()))
    }

    /// Empty for a file that it lacks.
    pub fn text(&self, file: &str) -> &str {
        self.0.get(file).map_or("", String::as_str)
    }

    /// Tells two states of the pack apart. The README, the trial and the policy change no hook, and so do not count.
    pub fn short_digest(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        let mut rules: toml::Table = self.text(RULES).parse().unwrap_or_default();
        rules.remove("policy");
        hasher.update(rules.to_string().as_bytes());
        for (path, text) in self.files().filter(|(path, _)| ![README, RULES, TRIAL].contains(path)) {
            hasher.update(format!("{path:?} {text:?}\n").as_bytes());
        }
        hasher.finalize().to_hex()[..8].to_owned()
    }

    fn check_paths(&self) -> Result<(), String> {
        for (path, text) in self.files() {
            let top = path.split('/').next().unwrap_or_default();
            if [COPY, "common", SETTINGS_FILE].contains(&top) {
                return Err(format!("{top} is reserved, because Rollcall adds it to each release"));
            }
            if path.ends_with(SETTINGS_FILE) {
                return Err(format!("{top} holds a release; keep the depot outside the pack"));
            }
            if top == "hooks" && !text.starts_with("#!") {
                return Err(format!("{path} must begin with a line such as #!/bin/sh"));
            }
        }
        if !self.0.contains_key("hooks/health-check") {
            return Err("it has no hooks/health-check, so every running member would count as healthy".to_owned());
        }
        Ok(())
    }

    fn check_rules(&self, own_keys: &BTreeSet<String>) -> Result<(), String> {
        let in_file = |file: &str, error: toml::de::Error| format!("{file}: {}", error.message());
        let manifest: toml::Table = self.text(MANIFEST).parse().map_err(|error| in_file(MANIFEST, error))?;
        if let Some(key) = ["ident", "packages"].into_iter().find(|key| manifest.contains_key(*key)) {
            return Err(format!("{MANIFEST}: leave out {key}, which Rollcall adds to each release"));
        }
        ManifestText::of_pack(self.text(MANIFEST)).map_err(|error| in_file(MANIFEST, error))?;
        let rules: AdoptionRules = parse_toml(RULES, self.text(RULES))?;
        if rules.pins.first().is_none_or(|pin| pin.version_setting != VERSION) {
            return Err(format!("{RULES}: the first of the pins needs version_setting = \"{VERSION}\""));
        }
        if rules.hops.iter().any(|hop| hop.needs_finalize) && !self.0.contains_key("hooks/finalize") {
            return Err(format!("{RULES}: a hop needs finalize, but there is no hooks/finalize"));
        }
        let standard = keys_in(built_in_text(STANDARD_SETTINGS))?;
        let mut named = rules.pins.iter().flat_map(|pin| pin.package_setting.iter().chain([&pin.version_setting]));
        match named.find(|key| !own_keys.contains(*key) && !standard.contains(*key)) {
            Some(key) => Err(format!("{RULES} names the setting {key}, which {SCRIPT} lacks")),
            None => Ok(()),
        }
    }

    /// A type with a misspelled name would leave its setting without one.
    fn check_types(&self) -> Result<(), String> {
        let (file, text) = (ConfigTypes::FILE, self.text(ConfigTypes::FILE));
        ConfigTypes::parse(text).map_err(|error| format!("{file}: {error}"))?;
        let is_used = |key: &&String| {
            Setting::all_in(self.text(SCRIPT)).any(|setting| setting.key == *key)
                || self.files().any(|(_, text)| text.contains(&variable_for(key)))
        };
        let types: toml::Table = text.parse().unwrap_or_default();
        types.keys().find(|key| !is_used(key)).map_or(Ok(()), |key| Err(format!("{file}: {key} is no setting")))
    }
}

fn parse_toml<T: serde::de::DeserializeOwned>(file: &str, text: &str) -> Result<T, String> {
    TomlSource::new(Path::new(file), text).parse().map_err(|mistake| mistake.to_string())
}

fn check_size(file_count: usize, byte_count: u64) -> Result<(), String> {
    if file_count > MAX_FILES || byte_count > MAX_BYTES {
        return Err(format!("a pack may have {MAX_FILES} files and {} MiB", MAX_BYTES >> 20));
    }
    Ok(())
}

/// Gives each of the manifest's settings the comment that marks it as one, and adds the time limits that it lacks.
fn with_manifest_settings(manifest: &str) -> String {
    let (mut text, mut previous) = (String::new(), "");
    for line in manifest.lines() {
        let key = line.split('=').next().unwrap_or_default().trim();
        if ["user", "stop_timeout", "timeout"].contains(&key) && !previous.starts_with("# ") {
            text.extend(["# The manifest's ", key, "\n"]);
        }
        text.extend([line, "\n"]);
        previous = line;
    }
    // A table that the manifest has already makes the text invalid.
    built_in_text(STANDARD_MANIFEST).split("\n\n").fold(text, |text, table| {
        let extended = format!("{text}\n{}\n", table.trim());
        if extended.parse::<toml::Table>().is_ok() { extended } else { text }
    })
}

/// Follows links, skips hidden files and editors' backups, and cleans what was saved on Windows.
fn read_texts(root: &Path) -> Result<BTreeMap<String, String>, String> {
    let (mut files, mut open, mut entry_count, mut byte_count) = (BTreeMap::new(), vec![String::new()], 0, 0);
    let readers_of = |metadata: &fs::Metadata| metadata.permissions().mode() & 0o044;
    let usual_readers = root.join(RULES).metadata().map_or(0, |metadata| readers_of(&metadata));
    while let Some(prefix) = open.pop() {
        for entry in fs::read_dir(root.join(&prefix)).map_err(|error| format!("can't read ./{prefix}: {error}"))? {
            let name = entry.map_err(|error| format!("can't read ./{prefix}: {error}"))?.file_name();
            let name = name.to_string_lossy();
            if name.starts_with('.') || name.ends_with('~') || name == "__pycache__" || name == "trial.bash" {
                continue;
            }
            let path = format!("{prefix}{name}");
            let metadata = root.join(&path).metadata().map_err(|error| format!("can't read {path}: {error}"))?;
            entry_count += 1;
            byte_count += if metadata.is_file() { metadata.len() } else { 0 };
            // This only ends the walk early. It also counts folders, and the bytes that cleaning removes.
            check_size(entry_count / 2, byte_count / 2)?;
            if usual_readers & !readers_of(&metadata) != 0 {
                return Err(format!(
                    "{path} is private, but everybody could read it in a release; keep it on the nodes"
                ));
            }
            if metadata.is_dir() {
                open.push(format!("{path}/"));
                continue;
            }
            let bytes = metadata.is_file().then(|| fs::read(root.join(&path))).transpose();
            let bytes = bytes.map_err(|error| format!("can't read {path}: {error}"))?;
            let text = bytes.and_then(|bytes| plain_text(&bytes));
            let text =
                text.ok_or_else(|| format!("{path} is no UTF-8 text; a pack holds only scripts and settings"))?;
            files.insert(path, text);
        }
    }
    Ok(files)
}

/// The text without the byte order mark and the line ends of a Windows editor. `None` if it is not UTF-8.
pub(super) fn plain_text(bytes: &[u8]) -> Option<String> {
    let (text, is_malformed) = encoding_rs::UTF_8.decode_with_bom_removal(bytes);
    (!is_malformed).then(|| text.replace("\r\n", "\n"))
}

/// The script, after those of the standard settings that it lacks.
fn with_standard_settings(script: &str) -> String {
    let is_own = |key: &str| Setting::all_in(script).any(|own| own.key == key);
    let missing = Setting::all_in(built_in_text(STANDARD_SETTINGS)).filter(|setting| !is_own(setting.key));
    missing.map(|setting| format!("# {}\n{}\n", setting.meaning, setting.line)).chain([script.to_owned()]).collect()
}

/// The names of the settings. `--set` could not change an assignment of another form, so that is refused.
fn keys_in(script: &str) -> Result<BTreeSet<String>, String> {
    let mut keys = BTreeSet::new();
    for (index, line) in script.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
        if line.trim_start().starts_with('#') {
            continue;
        }
        let setting = Setting::all_in(script).find(|setting| setting.line == line);
        let Some(Setting { key, .. }) = setting.filter(|_| with_quoted_default(line).is_some()) else {
            return Err(format!(
                "{SCRIPT}, line {}: expected name='default' or name=${{ROLLCALL_CONFIG_NAME-'default'}}, below a comment; \
                 the default is a constant without quotes in it",
                index + 1
            ));
        };
        if RESERVED_NAMES.contains(&key) || !keys.insert(key.to_owned()) {
            return Err(format!("{SCRIPT}, line {}: the name {key} is taken", index + 1));
        }
    }
    Ok(keys)
}
