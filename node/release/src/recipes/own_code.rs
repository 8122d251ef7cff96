//! The shell code that a release's author has added to a pack.

use std::fs;
use std::path::Path;

use crate::{EntryKind, walk};
use rollcall_toml::variable_for;

use super::catalog::{Pack, SCRIPT};
use super::error::RecipeError;
use super::settings::Settings;

/// Every hook sources this file, if the release has it.
const LOCAL_SCRIPT: &str = "local.sh";

/// BOUND: a larger file is no script.
const MAX_SCRIPT_BYTES: u64 = 1 << 20;

/// The files and functions with which the hooks of the old form install packages.
const PACKAGE_CODE: [&str; 7] = [
    "common/packages.sh",
    "common/apt",
    "common/dnf",
    "prepare_packages",
    "install_packages",
    "load_package_manager",
    "report_no_way_back",
];

/// Further functions of those files. An author may have own ones with these names.
const PACKAGE_HELPERS: [&str; 3] = ["output_lines", "print_lines", "write_file"];

/// The added scripts, each with its name and its text.
#[derive(Debug, Clone, Default)]
pub struct OwnCode(Vec<(String, String)>);

impl OwnCode {
    /// Reads the scripts in `folder` that are no files of the pack.
    pub fn read(folder: &Path, pack: &Pack) -> Result<Self, RecipeError> {
        let mut scripts = Vec::new();
        for entry in walk(folder).map_err(RecipeError::failed)? {
            let name = entry.path.to_string_lossy().into_owned();
            if matches!(entry.kind, EntryKind::File { bytes, .. } if bytes <= MAX_SCRIPT_BYTES) && !pack.has_file(&name)
            {
                let text = fs::read_to_string(folder.join(&entry.path)).unwrap_or_default();
                scripts.extend((name.ends_with(".sh") || text.starts_with("#!")).then_some((name, text)));
            }
        }
        Ok(Self(scripts))
    }

    /// The first script that uses the package code of the old form or sets a version, with the word that does so.
    pub fn package_code<'a>(&'a self, settings: &'a Settings) -> Option<(&'a str, String)> {
        let is_own = |helper: &&str| {
            let definition = format!("{helper}()");
            self.lines(settings).any(|(_, line)| line.replace(' ', "").starts_with(&definition))
        };
        let helpers = PACKAGE_HELPERS.into_iter().filter(|helper| !is_own(helper));
        let words: Vec<&str> = PACKAGE_CODE.into_iter().chain(helpers).collect();
        let assignments: Vec<_> = settings.pin_keys().into_iter().map(|key| format!("{key}=")).collect();
        let assignment_in = |line: &str| {
            let mut commands =
                line.split([';', '&', '|', ')', '{']).map(|command| command.trim().trim_start_matches("then "));
            commands.find_map(|command| assignments.iter().find(|assignment| command.starts_with(*assignment)).cloned())
        };
        self.lines(settings).find_map(|(name, line)| {
            let is_sourced = name == LOCAL_SCRIPT || name == SCRIPT;
            let used = words.iter().find(|word| line.contains(**word)).map(|word| (*word).to_owned());
            Some((name, used.or_else(|| assignment_in(line).filter(|_| is_sourced))?))
        })
    }

    /// Whether it may read this key of the service configuration.
    pub fn may_read(&self, key: &str, settings: &Settings) -> bool {
        let variable = variable_for(key);
        self.0.iter().any(|(name, _)| name == LOCAL_SCRIPT)
            || self.lines(settings).any(|(_, line)| line.contains(&variable))
    }

    /// The lines that are no comments, each with the name of its file.
    fn lines<'a>(&'a self, settings: &'a Settings) -> impl Iterator<Item = (&'a str, &'a str)> {
        let scripts = self.0.iter().map(|(name, text)| (name.as_str(), text));
        let texts = scripts.chain(settings.shell.iter().map(|statement| (SCRIPT, statement)));
        let lines = texts.flat_map(|(name, text)| text.lines().map(move |line| (name, line)));
        lines.filter(|(_, line)| !line.trim_start().starts_with('#'))
    }
}
