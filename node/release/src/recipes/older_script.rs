//! Recovers the settings from a `settings.sh`. Releases before version 0.4 have no other record of them, and an author
//! may edit that script.

use super::catalog::{Pack, SCRIPT};
use super::setting::{Setting, shell_quoted};
use super::settings::{PLATFORM_CASE, Settings};

/// The pack whose service the README's heading names.
pub fn pack_of(readme: &str) -> Option<Pack> {
    Pack::all().find(|pack| readme.lines().next() == Some(&format!("# {}", pack.service())))
}

/// Each plain assignment of a setting becomes a value. Any other code is kept as it is.
pub fn settings_in(script: &str, pack: &Pack) -> Settings {
    let known: Vec<Setting<'_>> = Setting::all_in(pack.text(SCRIPT)).collect();
    let mut settings = Settings::of(pack);
    for statement in statements(script).into_iter().filter(|statement| !statement.starts_with(PLATFORM_CASE)) {
        match known.iter().find_map(|setting| Some((setting.key, value_in(statement, setting)?))) {
            Some((key, value)) => drop(settings.values.insert(key.to_owned(), value)),
            None => settings.shell.push(statement.to_owned()),
        }
    }
    settings
}

/// The value in an assignment that [`Setting::line_with`] could have written.
fn value_in(statement: &str, setting: &Setting<'_>) -> Option<String> {
    let (before, after) = setting.line.split_once(&shell_quoted(setting.default))?;
    let quoted = statement.strip_prefix(before)?.strip_suffix(after)?;
    let value = quoted.strip_prefix('\'')?.strip_suffix('\'')?.replace(r"'\''", "'");
    (shell_quoted(&value) == quoted).then_some(value)
}

/// The pieces of a shell script that are not comments.
fn statements(script: &str) -> Vec<&str> {
    let mut found = pieces(script);
    found.retain(|statement| !statement.trim().is_empty() && !statement.trim_start().starts_with('#'));
    found
}

/// The lines of a shell script. A quoted text may span several.
pub(super) fn pieces(script: &str) -> Vec<&str> {
    let (mut found, mut start, mut quote) = (Vec::new(), 0, None);
    let mut characters = script.char_indices();
    while let Some((index, character)) = characters.next() {
        let begins_word = || script[..index].chars().next_back().is_none_or(char::is_whitespace);
        match (quote, character) {
            (None | Some('#'), '\n') => {
                found.push(&script[start..index]);
                (start, quote) = (index + 1, None);
            }
            (None | Some('"'), '\\') => drop(characters.next()),
            (None, '\'' | '"') => quote = Some(character),
            (None, '#') if begins_word() => quote = Some(character),
            (Some(open @ ('\'' | '"')), _) if open == character => quote = None,
            _ => {}
        }
    }
    found.extend(Some(&script[start..]).filter(|rest| !rest.is_empty()));
    found
}
