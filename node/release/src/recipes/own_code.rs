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

/// Files and functions that install packages only in the old form, or that only it has.
const PACKAGE_CODE: [&str; 10] = [
    "common/packages.sh",
    "common/apt",
    "common/dnf",
    "prepare_packages",
    "install_packages",
    "load_package_manager",
    "report_no_way_back",
    "output_lines",
    "print_lines",
    "write_file",
];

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

    /// The script that needs the hooks to install the packages: it uses their code, or sets a version.
    pub fn that_needs_old_form(&self, settings: &Settings) -> Option<String> {
        let assignments: Vec<_> = settings.pin_keys().into_iter().map(|key| format!("{key}=")).collect();
        let sets_pin = |line: &str| {
            let mut commands =
                line.split([';', '&', '|', ')', '{']).map(|command| command.trim().trim_start_matches("then "));
            commands.any(|command| assignments.iter().any(|assignment| command.starts_with(assignment)))
        };
        let is_sourced = |name: &str| name == LOCAL_SCRIPT || name == SCRIPT;
        let mut lines = self.lines(settings);
        let found = lines.find(|(name, line)| {
            PACKAGE_CODE.iter().any(|code| line.contains(code)) || (is_sourced(name) && sets_pin(line))
        });
        found.map(|(name, _)| name.to_owned())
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
