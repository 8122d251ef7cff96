//! Inspects a release before any service is stopped. Finds hooks that would fail to start or would never run.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use rollcall_ident::ReleaseIdent;
use rollcall_steps::Hook;

use crate::FileError;
use crate::finding::{Finding, Problem};
use crate::hook_file::{HookInspector, MAX_TEXT_BYTES, read_head};

/// Extensions that a misnamed hook may have. Files with any other, such as `run.md` or `run.bak`, are not hooks.
const PROGRAM_EXTENSIONS: [&str; 16] =
    ["sh", "bash", "dash", "ksh", "zsh", "py", "py3", "pl", "rb", "js", "lua", "php", "exe", "bat", "ps1", "txt"];

/// BOUND: shorter names are not checked for typos, because too many ordinary words differ from them by one letter.
const MIN_TYPO_LENGTH: usize = 5;

/// Reads the `install` hook, which may install what the other hooks need.
pub fn install_text(folder: &Path) -> Vec<u8> {
    read_head(&folder.join("hooks").join(Hook::Install.name()), MAX_TEXT_BYTES).unwrap_or_default()
}

/// Returns all problems with the hooks in `folder`, sorted by name. `install` is the text of the `install` hook if it
/// has yet to run.
///
/// # Errors
/// [`FileError`] if the release cannot be read.
pub fn inspect(folder: &Path, ident: Option<&ReleaseIdent>, install: &[u8]) -> Result<Vec<Finding>, FileError> {
    let hooks = folder.join("hooks");
    let mut findings = Vec::new();
    let mut add = |place: String, problem| findings.push(Finding { place, problem });
    if !hooks.is_dir() {
        let misnamed = names_in(folder)?
            .into_iter()
            .find(|name| folder.join(name).is_dir() && ["hook", "hooks"].contains(&letters_of(name).as_str()));
        match misnamed {
            Some(name) => add(name, Problem::MisnamedFolder),
            None => add("hooks/run".to_owned(), Problem::NoRun),
        }
        return Ok(findings);
    }
    let inspector = HookInspector { folder, ident, install };
    let names = names_in(&hooks)?;
    let mut has_run = false;
    for name in &names {
        let path = hooks.join(name);
        let place = format!("hooks/{name}");
        let hook = Hook::from_name(name).filter(|hook| !hook.needs_run_bit_to_count() || is_runnable(&path));
        let meant = hook.or_else(|| meant_hook(name, &path).filter(|hook| !names.iter().any(|n| n == hook.name())));
        has_run |= meant == Some(Hook::Run);
        if !name.starts_with('.') && !path.exists() {
            let target = fs::read_link(&path).map_err(FileError::at(&path))?;
            add(place, Problem::DanglingLink(target));
        } else if let Some(hook) = hook {
            for (line, problem) in inspector.inspect(hook, &path).map_err(FileError::at(&path))? {
                add(line.map_or_else(|| place.clone(), |line| format!("{place}:{line}")), problem);
            }
        } else if let Some(hook) = meant {
            add(place, Problem::MisnamedHook(hook));
        }
    }
    if !has_run {
        add("hooks/run".to_owned(), Problem::NoRun);
    }
    Ok(findings)
}

fn names_in(folder: &Path) -> Result<Vec<String>, FileError> {
    let read = || -> io::Result<Vec<String>> {
        let names: io::Result<Vec<_>> = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name())).collect();
        // A name that is not UTF-8 cannot be a hook.
        Ok(names?.into_iter().filter_map(|name| name.into_string().ok()).collect())
    };
    let mut names = read().map_err(FileError::at(folder))?;
    names.sort_unstable();
    Ok(names)
}

/// Returns the hook that a misnamed file was meant to be, as for `health_check`, `Run`, `pre-stop.sh` or
/// `heatlh-check`.
fn meant_hook(name: &str, path: &Path) -> Option<Hook> {
    if name.starts_with('.') || path.is_dir() {
        return None;
    }
    let (stem, ending) = match name.rsplit_once('.') {
        Some((stem, ending)) if PROGRAM_EXTENSIONS.contains(&ending.to_ascii_lowercase().as_str()) => (stem, ending),
        Some(_) => return None,
        None => (name, ""),
    };
    let letters = letters_of(stem);
    // Releases from before this hook existed may have a helper such as `preflight.sh`.
    if letters == Hook::Preflight.name() && !ending.is_empty() {
        return None;
    }
    let is_same = |hook: &Hook| letters_of(hook.name()) == letters;
    let hooks = || Hook::ALL.into_iter().filter(|hook| !hook.needs_run_bit_to_count());
    if let Some(hook) = hooks().find(is_same).filter(|_| ending != "txt" || is_runnable(path)) {
        return Some(hook);
    }
    let is_near = |hook: &Hook| {
        let meant = letters_of(hook.name());
        meant.len() >= MIN_TYPO_LENGTH && is_one_typo(meant.as_bytes(), letters.as_bytes())
    };
    hooks().find(is_near).filter(|_| is_runnable(path))
}

/// Keeps only letters and digits, in lower case.
fn letters_of(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

fn is_runnable(path: &Path) -> bool {
    path.metadata().is_ok_and(|metadata| metadata.permissions().mode() & 0o100 != 0)
        || read_head(path, 2).is_ok_and(|head| head == b"#!")
}

/// Whether two names differ by one insertion, deletion, substitution or swap of adjacent letters.
fn is_one_typo(a: &[u8], b: &[u8]) -> bool {
    let same_front = a.iter().zip(b).take_while(|(a, b)| a == b).count();
    let (a, b) = (&a[same_front..], &b[same_front..]);
    let same_back = a.iter().rev().zip(b.iter().rev()).take_while(|(a, b)| a == b).count();
    match (&a[..a.len() - same_back], &b[..b.len() - same_back]) {
        ([], [_]) | ([_], [] | [_]) => true,
        ([a, b], [c, d]) => a == d && b == c,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    const SCRIPT: &str = "#!/bin/sh\nexec sleep 1000\n";

    /// Inspects a release with these hooks. A name that ends in a slash is a folder.
    fn findings(names: &[&str]) -> Vec<String> {
        let dir = tempfile::tempdir().unwrap();
        let hooks = dir.path().join("hooks");
        fs::create_dir(&hooks).unwrap();
        for name in names {
            if name.ends_with('/') {
                fs::create_dir(hooks.join(name)).unwrap();
            } else {
                fs::write(hooks.join(name), SCRIPT).unwrap();
                fs::set_permissions(hooks.join(name), fs::Permissions::from_mode(0o755)).unwrap();
            }
        }
        inspect(dir.path(), None, &[]).unwrap().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn misnamed_hook_is_reported_with_the_correct_name() {
        for (name, meant) in [
            ("health_check", "health-check"),
            ("healthcheck", "health-check"),
            ("health-check.sh", "health-check"),
            ("Health-Check.PY", "health-check"),
            ("heatlh-check", "health-check"),
            ("health\u{2011}check", "health-check"),
            ("post_stop", "post-stop"),
            ("instal", "install"),
            ("drain\r", "drain"),
        ] {
            let found = findings(&["run", name]);
            let expected = format!("hooks/{name}: it would never run, as this hook has to be called {meant};");
            assert!(found.len() == 1 && found[0].starts_with(&expected), "{expected}: {found:?}");
        }
        let found = findings(&["Run"]);
        assert!(found.len() == 1 && found[0].contains("has to be called run"), "{found:?}");
    }

    #[test]
    fn files_that_cannot_be_meant_as_hooks_are_allowed() {
        let names = [
            "run",
            "README",
            "lib.sh",
            "common",
            "install.d/",
            "health_check/",
            "run.bak",
            "run.md",
            ".run.swp",
            "._run",
            "reload",
            "unit",
            "train.conf",
        ];
        assert_eq!(findings(&names), [""; 0]);
        assert_eq!(findings(&["run", "run.sh", "drain", "drain.py"]), [""; 0], "a hook may have helpers");
    }

    #[test]
    fn dangling_link_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let hooks = dir.path().join("hooks");
        fs::create_dir(&hooks).unwrap();
        fs::write(dir.path().join("server"), SCRIPT).unwrap();
        fs::set_permissions(dir.path().join("server"), fs::Permissions::from_mode(0o755)).unwrap();
        symlink("../server", hooks.join("run")).unwrap();
        symlink("../gone", hooks.join("health-check")).unwrap();
        let found = inspect(dir.path(), None, &[]).unwrap();
        assert_eq!(found.len(), 1, "{found:?}");
        assert_eq!(found[0].to_string(), "hooks/health-check: it is a link to ../gone, which isn't there");
    }

    #[test]
    fn run_hook_is_required() {
        assert_eq!(findings(&["init"]), ["hooks/run: it is missing, and driver = \"supervise\" needs it"]);
        assert_eq!(findings(&["run/"]), ["hooks/run: it has a hook's name, but isn't a file"]);
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("Hooks")).unwrap();
        let found = inspect(dir.path(), None, &[]).unwrap();
        assert_eq!(found[0].to_string(), "Hooks: this folder has to be called hooks");
    }
}
